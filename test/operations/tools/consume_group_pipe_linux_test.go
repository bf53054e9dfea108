//go:build interop

package tools

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// jobPipe is a run of consume --group whose reader is the test.
type jobPipe struct {
	*real.Process
	t      *testing.T
	reader *os.File
	size   int // of a job, in bytes
	next   int // the job that the reader expects
}

// The sizes of jobs. A large one does not fit into a pipe, so its write blocks.
const (
	smallJob = 40
	largeJob = 100_000
)

func job(n, size int) string { return fmt.Sprintf("%0*d", size, n) }

// startJobPipe fills a topic with numbered jobs, and consumes it in the group of the same name.
func startJobPipe(t *testing.T, u fixture.User, name string, jobs, size int, options string) *jobPipe {
	u.CreateTopic(name, 1)
	var records []*kgo.Record
	for n := range jobs {
		records = append(records, &kgo.Record{Topic: name, Value: []byte(job(n, size))})
	}
	u.SendRecords(u.Client(), records...)
	return consumeIntoJobPipe(t, u, name, size, options)
}

func consumeIntoJobPipe(t *testing.T, u fixture.User, name string, size int, options string) *jobPipe {
	reader, writer, err := os.Pipe()
	fixture.Check(t, err)
	defer writer.Close()
	t.Cleanup(func() { _ = reader.Close() }) // a test may have closed it

	cmd := u.Command("consume " + name + " -g " + name + options)
	cmd.Stdout = writer
	return &jobPipe{Process: real.Start(t, "consume", cmd), t: t, reader: reader, size: size}
}

// takeUpTo reads the jobs before a number. Like a shell's read, it takes no byte beyond them.
func (p *jobPipe) takeUpTo(end int) {
	p.t.Helper()
	fixture.Check(p.t, p.reader.SetReadDeadline(time.Now().Add(time.Minute)))
	line := make([]byte, p.size+1)
	for ; p.next < end; p.next++ {
		_, err := io.ReadFull(p.reader, line)
		if want := job(p.next, p.size) + "\n"; err != nil || string(line) != want {
			p.t.Fatalf("read job %q (%v), want job %d", strings.TrimLeft(string(line), "0"), err, p.next)
		}
	}
}

func (p *jobPipe) checkExit(want int) {
	p.t.Helper()
	if status := p.Wait(time.Minute); status != want {
		p.t.Fatalf("exit status = %d, want %d:\n%s", status, want, p.Output())
	}
}

func awaitOffset(t *testing.T, u fixture.User, name string, want int64) {
	t.Helper()
	real.Until(t, time.Minute, "a commit", func() bool { return u.Committed(name, name, 0) >= want })
	checkCommitted(t, u, name, want)
}

// consumeIntoALoop ends at job 5 of 1,000, all of which would fit into the pipe.
func consumeIntoALoop(t *testing.T, u fixture.User) {
	const name = "loop"
	p := startJobPipe(t, u, name, 1000, smallJob, "")
	p.takeUpTo(5)
	awaitOffset(t, u, name, 5)

	fixture.Check(t, p.reader.Close())
	p.checkExit(0)
	fixture.Contains(t, p.Output(), "Group loop resumes loop-0 at offset 5,", "use -n")
	fixture.Equal(t, strings.Fields(u.Run("consume "+name+" -g "+name+" -n 1")), job(5, smallJob))

	// A signal leaves the pipe's records to the group too.
	p = startJobPipe(t, u, "signaled", 1000, smallJob, " -f")
	p.takeUpTo(7)
	p.Stop()
	checkCommitted(t, u, "signaled", 7)
}

// consumeIntoAFullPipe lets members of another topic come and go, so that the partition always returns.
func consumeIntoAFullPipe(t *testing.T, u fixture.User) {
	const name, jobs = "full", 20
	p := startJobPipe(t, u, name, jobs, largeJob, "")
	u.CreateTopic("visited", 1)
	u.Produce("visited", "k=1", "k=2")

	for _, balancer := range []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()} {
		p.takeUpTo(p.next + 3)
		joinAndCommit(u, name, "visited", kgo.Balancers(balancer)).Close()
		awaitOffset(t, u, name, int64(p.next))
	}

	p.takeUpTo(jobs)
	p.checkExit(0)
	checkCommitted(t, u, name, jobs)
	if rest, _ := io.ReadAll(p.reader); len(rest) > 0 {
		t.Errorf("%d bytes follow the last job, want none", len(rest))
	}
}

// consumeWhatAMemberLeaves gets another partition while the last record of its own is in the pipe.
func consumeWhatAMemberLeaves(t *testing.T, u fixture.User) {
	const name = "inherited"
	u.CreateTopic(name, 2)
	k := u.Client()

	// The range assignor gives partition 0 to the member whose id sorts first.
	u.Send(k, name, 0, "k=committed")
	other := joinAndCommit(u, name, name, kgo.ClientID("a"), kgo.Balancers(kgo.RangeBalancer()), kgo.HeartbeatInterval(200*time.Millisecond))
	u.Send(k, name, 1, "k="+job(0, smallJob), "k="+job(1, smallJob))
	u.Send(k, name, 0, "k="+job(2, smallJob))
	p := consumeIntoJobPipe(t, u, name, smallJob, "")
	p.takeUpTo(1)

	other.Close()
	p.UntilRunning(time.Minute, "the rebalance", func() bool {
		groups, _ := u.SharedAdmin().DescribeGroups(u.Context(), name)
		return groups[name].State == "Stable" && len(groups[name].Members) == 1
	})
	p.takeUpTo(3)
	p.checkExit(0)
	checkCommitted(t, u, name, 2)
}

// consumeIntoASharedPipe prints although another writer's bytes keep the pipe from ever being empty.
func consumeIntoASharedPipe(t *testing.T, u fixture.User) {
	const name, foreign = "shared-pipe", 8192
	u.CreateTopic(name, 1)
	u.Produce(name, "k=1", "k=2", "k=3")

	reader, writer, err := os.Pipe()
	fixture.Check(t, err)
	defer reader.Close()
	defer writer.Close()
	_, err = writer.Write(make([]byte, foreign))
	fixture.Check(t, err)

	cmd := u.Command("consume " + name + " -g " + name)
	cmd.Stdout = writer
	p := jobPipe{Process: real.Start(t, "consume", cmd), t: t}
	all := make([]byte, foreign+len("1\n2\n3\n"))
	p.UntilRunning(time.Minute, "all records in the pipe", func() bool {
		unread, _ := unix.IoctlGetInt(int(reader.Fd()), unix.TIOCINQ)
		return unread == len(all)
	})

	_, err = io.ReadFull(reader, all)
	fixture.Check(t, err)
	p.checkExit(0)
	checkCommitted(t, u, name, 3)
}

//tier:release waits for five minutes
func TestConsumeInAGroupGivesUpOnAStalledReader(t *testing.T) {
	t.Parallel()
	const jobs = 10_000
	c := fixture.Start(t, 1)
	once := startJobPipe(t, c.User, "once", jobs, smallJob, "")
	follower := startJobPipe(t, c.User, "follower", jobs, smallJob, " -f")
	worker := startJobPipe(t, c.User, "worker", jobs, smallJob, "")
	counted := startJobPipe(t, c.User, "counted", jobs, smallJob, " -n 4")
	worker.takeUpTo(3)
	counted.takeUpTo(3)
	follower.takeUpTo(3)

	if status := once.Wait(7 * time.Minute); status != 1 {
		t.Fatalf("exit status for a reader that never reads = %d, want 1", status)
	}
	fixture.Contains(t, once.Output(), "taken nothing for five minutes")
	fixture.Equal(t, strings.Fields(c.Run("consume once -g once -n 1")), job(0, smallJob))

	for name, p := range map[string]*jobPipe{"follower": follower, "worker": worker, "counted": counted} {
		p.UntilRunning(time.Minute, "the note", func() bool { return strings.Contains(p.Output(), "Left group "+name) })
		c.Succeeds("groups describe "+name+" --state", "Empty")
		checkCommitted(t, c.User, name, 3)
	}

	follower.takeUpTo(jobs)
	awaitOffset(t, c.User, "follower", jobs)

	worker.takeUpTo(jobs)
	worker.checkExit(0)
	checkCommitted(t, c.User, "worker", jobs)

	counted.takeUpTo(4)
	counted.checkExit(0)
	checkCommitted(t, c.User, "counted", 4)
}

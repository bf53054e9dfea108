package scenarios

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ending is what cuts a command short.
type ending string

const (
	ctrlC       ending = "Ctrl-C"
	hangup      ending = "SIGHUP"
	timeLimit   ending = "the SIGTERMs of timeout"
	closedPipe  ending = "a closed pipe"
	stalledPipe ending = "SIGTERM with a full pipe"
	fullDisk    ending = "a full disk"
	rejection   ending = "a rejected record"
	lostBroker  ending = "a lost broker"
)

// Each command must leave the cluster as it reports, so that a second run finishes its job.
//
//tier:interop interrupts many commands
func TestCommandsThatEndEarlySayHowFarTheyGot(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	ofWriters := []ending{ctrlC, hangup, timeLimit, rejection, lostBroker}
	ofReaders := []ending{ctrlC, hangup, timeLimit, closedPipe, stalledPipe, fullDisk, lostBroker}
	for _, row := range []struct {
		command string
		check   func(*job, string)
		endings []ending
	}{
		{"produce", (*job).sendLines, ofWriters},
		{"console-producer", (*job).sendLines, ofWriters},
		{"restore-records", (*job).restore, []ending{ctrlC, fullDisk, rejection, lostBroker}},
		{"producer-perf-test", (*job).sendTransaction, []ending{ctrlC}},
		{"console-consumer", (*job).print, ofReaders},
		{"console-consumer --zookeeper", (*job).print, []ending{hangup, closedPipe, fullDisk, lostBroker}},
		{"console-share-consumer", (*job).print, []ending{hangup, closedPipe, fullDisk}},
		{"consumer-groups", (*job).reset, []ending{closedPipe, fullDisk}},
	} {
		t.Run(row.command, func(t *testing.T) {
			t.Parallel()
			c := fixture.Single(t, "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
			for i, e := range row.endings { // a lost broker comes last, since its next process ends with the subtest
				t.Run(string(e), func(t *testing.T) {
					random := rand.New(rand.NewPCG(seed, uint64(i)))
					row.check(&job{User: c.In(t), t: t, cluster: c, ending: e, name: fmt.Sprint("job", i), random: random}, row.command)
				})
			}
		})
	}
}

// job is a command in a process group of its own, as a shell starts it.
type job struct {
	fixture.User
	t       *testing.T
	cluster *fixture.Cluster
	ending  ending
	name    string // of its topic and its group
	random  *rand.Rand

	cmd    *exec.Cmd
	exited chan struct{}
	stdout string // a file
	stderr strings.Builder
}

func (j *job) pipe() (r, w *os.File) {
	r, w, err := os.Pipe()
	fixture.Check(j.t, err)
	j.t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, w
}

// spawn starts a process in a group, or in a new one for 0.
func (j *job) spawn(cmd *exec.Cmd, group int) (exited chan struct{}) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group, Pdeathsig: syscall.SIGKILL}
	fixture.Check(j.t, cmd.Start())
	exited = make(chan struct{})
	go func() {
		_ = cmd.Wait() // ProcessState has the result
		close(exited)
	}()
	j.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it has usually exited
		<-exited
	})
	return exited
}

func (j *job) start(cmd *exec.Cmd) {
	j.stdout = filepath.Join(j.t.TempDir(), "stdout")
	file, err := os.Create(j.stdout)
	fixture.Check(j.t, err)
	defer file.Close()
	reader, writer := j.pipe()
	switch j.ending {
	case fullDisk:
		full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
		fixture.Check(j.t, err)
		defer full.Close()
		cmd.Stdout = full
	case closedPipe:
		reader.Close()
		cmd.Stdout = writer
	case stalledPipe:
		cmd.Stdout = writer
	default:
		cmd.Stdout = file
	}
	cmd.Stderr = &j.stderr
	j.cmd = cmd
	j.exited = j.spawn(cmd, 0)
	if j.ending == stalledPipe {
		writer.Close()
		_, err := reader.Read(make([]byte, 1))
		fixture.Check(j.t, err)
	}
}

func (j *job) printed() string {
	text, err := os.ReadFile(j.stdout)
	fixture.Check(j.t, err)
	return string(text)
}

// signal ignores a group that has ended.
func (j *job) signal(s syscall.Signal) { _ = syscall.Kill(-j.cmd.Process.Pid, s) }

// end sends the ending's signals, if it has any, and returns the exit status and standard error.
func (j *job) end() (status int, said string) {
	switch j.ending {
	case ctrlC:
		j.signal(syscall.SIGINT)
	case hangup:
		j.signal(syscall.SIGHUP)
	case timeLimit, stalledPipe:
		fixture.Check(j.t, j.cmd.Process.Signal(syscall.SIGTERM))
		j.signal(syscall.SIGTERM)
	}
	select {
	case <-j.exited:
	case <-time.After(2 * time.Minute):
		j.t.Fatal("the command does not end")
	}
	j.t.Logf("%v\n%.2000s", j.cmd.ProcessState, j.stderr.String())
	if j.ending == lostBroker {
		j.cluster.Node(1).Restart(j.t)
	}
	return j.cmd.ProcessState.ExitCode(), j.stderr.String()
}

func (j *job) awaitRecords() {
	real.Until(j.t, time.Minute, "the first records", func() bool {
		_, end, err := j.Bounds(j.name, 0)
		return err == nil && end > 0
	})
}

// stored returns the values in the job's topic, as another client reads them.
func (j *job) stored(partitions int32) (values []string) {
	for p := range partitions {
		for _, record := range j.Read(j.name, p) {
			_, value, _ := strings.Cut(record, "=")
			values = append(values, value)
		}
	}
	return values
}

// reported returns the number or the ranges that follow a label, or "".
func reported(said, label string) string {
	if match := regexp.MustCompile(label + ` ([-,\d]+)`).FindStringSubmatch(said); match != nil {
		return match[1]
	}
	return ""
}

func inRanges(ranges string, n int) bool {
	return slices.ContainsFunc(strings.Split(ranges, ","), func(r string) bool {
		from, to, _ := strings.Cut(r, "-")
		first, _ := strconv.Atoi(from) // "" has no line
		last, _ := strconv.Atoi(cmp.Or(to, from))
		return first <= n && n <= last
	})
}

func numbered(count, width int) (values []string) {
	for i := range count {
		values = append(values, fmt.Sprintf("%0*d", width, i+1))
	}
	return values
}

func (j *job) fill(topic string, values []string, options ...kgo.Opt) {
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	j.SendRecords(j.Client(options...), records...)
}

func (j *job) sendLines(command string) {
	j.CreateTopic(j.name, 2, "cleanup.policy=compact")
	values := numbered(1000, 8)
	var lines []string
	for _, value := range values {
		lines = append(lines, value+"\t"+value+"\n")
	}
	line := command + " --property parse.key=true --property ignore.error=true " + j.name
	cmd := j.Command(line)
	if j.ending == lostBroker {
		cmd = j.As([]string{"delivery.timeout.ms=8000"}).Command(line)
	}
	// The writer is in the same process group, so a signal also ends the pipe.
	source, feed := j.pipe()
	stdin, piping := j.pipe()
	cmd.Stdin = stdin
	j.start(cmd)
	writer := exec.Command("cat")
	writer.Stdin = source
	writer.Stdout = piping
	j.spawn(writer, cmd.Process.Pid)
	piping.Close()

	cut := 100 + j.random.IntN(400)
	fmt.Fprint(feed, strings.Join(lines[:cut], "")+lines[cut][:12])
	real.Until(j.t, time.Minute, "the whole lines", func() bool { return len(j.stored(2)) == cut })
	rest := slices.Clone(lines[cut+1:])
	switch j.ending {
	case rejection:
		rest[j.random.IntN(len(rest))] = "no key\n"
		fmt.Fprint(feed, lines[cut][12:]+strings.Join(rest, ""))
	case lostBroker:
		j.cluster.Node(1).Kill()
		fmt.Fprint(feed, lines[cut][12:]+strings.Join(rest[:100], ""))
	}
	status, said := j.end()
	if want := cmp.Or(map[ending]int{ctrlC: 130, hangup: 129, timeLimit: 143}[j.ending], 1); status != want {
		j.t.Errorf("status %d, want %d", status, want)
	}

	found := j.stored(2)
	stored := reported(said, "Stored lines:")
	unknown := reported(said, "Unknown lines:")
	remaining := reported(said, "--lines")
	for i, value := range values {
		isStored := slices.Contains(found, value)
		isUnknown := inRanges(unknown, i+1)
		if isUnknown && !isStored {
			remaining += fmt.Sprint(",", i+1)
		}
		if !isUnknown && isStored != inRanges(stored, i+1) {
			j.t.Fatalf("line %d is stored: %v", i+1, isStored)
		}
	}
	piped(j.t, j.User, line+" --lines "+remaining, strings.Join(lines, ""), 0)
	fixture.Equal(j.t, slices.Sorted(slices.Values(j.stored(2))), values...)
}

func (j *job) restore(command string) {
	values := numbered(3000, 8)
	values[5] = strings.Repeat("fits only with a strong codec ", 300)
	if j.ending == rejection {
		values[10+j.random.IntN(100)] = fmt.Sprint(j.random.Perm(1000))
	}
	// A set-aside file has the format of a segment.
	j.CreateTopic("lost"+j.name, 1)
	j.fill("lost"+j.name, values)
	segment, err := os.ReadFile(filepath.Join(j.cluster.Node(1).Dir, "lost"+j.name+"-0", "00000000000000000000.log"))
	fixture.Check(j.t, err)
	file := filepath.Join(j.t.TempDir(), "set-aside.lost-0.1700000000000.0-2999.records")
	fixture.Check(j.t, os.WriteFile(file, segment, 0o600))

	j.CreateTopic(j.name, 1, "max.message.bytes=200")
	line := command + " --files " + file + " --topic " + j.name
	j.start(j.Command(line))
	j.awaitRecords()
	if j.ending == lostBroker {
		j.cluster.Node(1).Kill()
		j.signal(syscall.SIGTERM) // it would wait for two minutes
	}
	_, said := j.end()
	switch j.ending {
	case fullDisk:
		fixture.Contains(j.t, said, "All 3000 records were restored", "no space left")
	case rejection:
		fixture.Contains(j.t, said, "has 3891 bytes", "max.message.bytes")
	}
	// A fast run may have finished before the signal.
	if from := reported(said, "--from-offset"); from != "" {
		if after := reported(said, "resume from"); after == fmt.Sprint(len(j.stored(1))) {
			from = after
		}
		j.CreateTopic("rest"+j.name, 1)
		j.Run(command + " --files " + file + " --topic rest" + j.name + " --from-offset " + from)
		_, resumed, err := j.Bounds("rest"+j.name, 0)
		fixture.Check(j.t, err)
		values = values[:len(values)-int(resumed)]
	}
	fixture.Equal(j.t, j.stored(1), values...)
}

func (j *job) sendTransaction(command string) {
	j.CreateTopic(j.name, 1)
	j.start(j.Command(command + " --num-records 100000 --throughput 100 --payload-monotonic --transaction-duration-ms 50000 --topic " + j.name))
	j.awaitRecords()
	j.end()
	fixture.Contains(j.t, "\n"+j.printed(), fmt.Sprintf("\n%d records sent", len(j.stored(1))))
}

func (j *job) print(command string) {
	j.CreateTopic(j.name, 1)
	values := numbered(1+j.random.IntN(20), 8)
	if j.ending == stalledPipe {
		values[0] = strings.Repeat("x", 200<<10)
	}
	j.fill(j.name, values)
	names := " --commit-on-write --topic " + j.name + " --group " + j.name
	switch command {
	case "console-consumer":
		command += " --from-beginning"
	case "console-share-consumer":
		j.Run("configs --alter --add-config share.auto.offset.reset=earliest,share.redelivery.backoff.ms=0 --group " + j.name)
	default:
		command += " " + j.cluster.ZooKeeper + " --consumer-property auto.offset.reset=smallest"
	}
	j.start(j.Command(command + names))
	next := values[0]
	if !slices.Contains([]ending{closedPipe, stalledPipe, fullDisk}, j.ending) {
		real.Until(j.t, time.Minute, "the records", func() bool { return slices.Equal(strings.Fields(j.printed()), values) })
		next = "later"
	}
	if j.ending == lostBroker {
		j.cluster.Node(1).Kill()
		j.signal(syscall.SIGTERM)
	}
	status, said := j.end()
	if j.ending == fullDisk && status != 1 {
		j.t.Errorf("exit status on a full disk = %d, want 1", status)
	}
	if j.ending == lostBroker && strings.Contains(said, "Offsets were not committed") {
		return // otherwise a periodic commit must have preceded the loss
	}
	if strings.HasSuffix(command, "--from-beginning") && j.ending != lostBroker && j.ending != closedPipe {
		groups, err := j.Admin().DescribeGroups(j.Context(), j.name)
		fixture.Check(j.t, err)
		fixture.Equal(j.t, []string{groups[j.name].State}, "Empty")
		if committed := j.Committed(j.name, j.name, 0); committed != int64(len(strings.Fields(j.printed()))) {
			j.t.Errorf("committed offset %d after printing %q", committed, j.printed())
		}
	}
	j.fill(j.name, []string{"later"})
	fixture.Equal(j.t, strings.Fields(j.Run(command+names+" --max-messages 1")), next)
}

func (j *job) reset(command string) {
	j.CreateTopic(j.name, 1)
	j.fill(j.name, numbered(3, 1))
	j.Commit(j.name, j.name, 0, 1)
	j.start(j.Command(command + " reset-offsets --all-topics --shift-by 1 --execute --export --group " + j.name))
	status, said := j.end()
	if (status == 1) != (j.ending == fullDisk) {
		j.t.Errorf("exit status = %d, want 1 if and only if the disk is full", status)
	}
	fixture.Contains(j.t, said, "The offsets were reset")
	j.AwaitCommitted(j.name, j.name, 2)
}

//go:build interop

package tools

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestConsumeInAGroup(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With("log.cleaner.backoff.ms=100"))
	for name, test := range map[string]func(*testing.T, fixture.User){
		"any ending commits only what is written": consumeWithRandomEndings,
		"beside an application":                   consumeBesideAnApplication,
		"transactions at the end":                 consumeAroundTransactions,
		"a compacted end":                         consumeACompactedEnd,
		"several members":                         consumeWithSeveralMembers,
		"a record that cannot be decoded":         consumeWithoutRegistry,
		"offsets outside the log":                 consumeOutsideTheLog,
		"mistakes":                                consumeByMistake,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c.In(t))
		})
	}
}

// begin starts a transaction with some records in partition 0, and returns what ends it.
func begin(u fixture.User, id, topic string, pairs ...string) (end func(kgo.TransactionEndTry)) {
	k := u.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	fixture.Check(u.T(), k.BeginTransaction())
	u.Send(k, topic, 0, pairs...)
	return func(how kgo.TransactionEndTry) { fixture.Check(u.T(), k.EndTransaction(u.Context(), how)) }
}

// awaitStable waits until the markers have arrived, with which partition 0 is stable up to an offset.
func awaitStable(u fixture.User, topic string, offset int64) {
	real.Until(u.T(), time.Minute, "the markers", func() bool {
		ends, _ := u.SharedAdmin().ListCommittedOffsets(u.Context(), topic)
		return ends[topic][0].Offset == offset
	})
}

func checkCommitted(t *testing.T, u fixture.User, name string, want int64) {
	t.Helper()
	if got := u.Committed(name, name, 0); got != want {
		t.Fatalf("committed offset = %d, want %d", got, want)
	}
}

// consumeWithRandomEndings compares the commits after each run with a ledger of what the runs have shown.
func consumeWithRandomEndings(t *testing.T, u fixture.User) {
	const name, partitions = "endings", 3
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	u.CreateTopic(name, partitions)
	k := u.Client()

	// Each value names its partition and offset.
	ends := make([]int64, partitions)
	produce := func() {
		for p := range int32(partitions) {
			for range 1 + random.IntN(4) {
				u.Send(k, name, p, fmt.Sprintf("k=%d/%d", p, ends[p]))
				ends[p]++
			}
		}
	}
	unseen := make([]int64, partitions) // the first offset that no reader has got
	see := func(output string) {
		for value := range strings.FieldsSeq(output) {
			var p, offset int64
			_, err := fmt.Sscanf(value, "%d/%d", &p, &offset)
			if err != nil || offset != unseen[p] {
				t.Fatalf("printed %q, want the offsets %v next", value, unseen)
			}
			unseen[p]++
		}
	}

	const line = "consume " + name + " -g " + name
	endings := []func(){
		func() { // at the end
			see(u.Run(line))
			if again := u.Run(line); again != "" || !slices.Equal(unseen, ends) {
				t.Fatalf("read up to %v and then %q, want %v and nothing", unseen, again, ends)
			}
		},
		func() {
			count := 1 + random.IntN(partitions)
			output := u.Run(fmt.Sprint(line, " -n ", count, []string{"", " -f"}[random.IntN(2)]))
			if got := len(strings.Fields(output)); got != count {
				t.Fatalf("-n %d printed %d records", count, got)
			}
			see(output)
		},
		func() { // Ctrl-C
			file, err := os.Create(t.TempDir() + "/out")
			fixture.Check(t, err)
			defer file.Close()
			written := func() string {
				text, _ := os.ReadFile(file.Name())
				return string(text)
			}

			cmd := u.Command(line + " -f")
			cmd.Stdout = file
			p := real.Start(t, "consume", cmd)
			p.UntilRunning(time.Minute, "a record", func() bool { return written() != "" })
			p.Signal(syscall.SIGINT)
			p.Wait(time.Minute)
			see(written())
		},
		func() { // a full disk
			full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
			fixture.Check(t, err)
			defer full.Close()
			cmd := u.Command(line)
			cmd.Stdout = full
			if status := real.Start(t, "consume", cmd).Wait(time.Minute); status != 1 {
				t.Fatalf("exit status after a failed write = %d, want 1", status)
			}
		},
		func() { // a reader that exits without a record
			reader, writer, err := os.Pipe()
			fixture.Check(t, err)
			defer writer.Close()
			fixture.Check(t, reader.Close())
			cmd := u.Command(line + " --commit-on-write")
			cmd.Stdout = writer
			real.Start(t, "consume", cmd).Wait(time.Minute)
		},
	}

	for _, i := range append(random.Perm(len(endings)), 0) {
		produce()
		endings[i]()
		for p, want := range unseen {
			if got := max(0, u.Committed(name, name, int32(p))); got != want {
				t.Fatalf("after ending %d, partition %d is committed at %d, want %d", i, p, got, want)
			}
		}
	}
}

func consumeAroundTransactions(t *testing.T, u fixture.User) {
	const name = "transactions"
	const line = "consume " + name + " -g " + name
	u.CreateTopic(name, 1)

	begin(u, "a", name, "k=1", "k=2")(kgo.TryCommit)
	awaitStable(u, name, 3)
	begin(u, "b", name, "k=aborted")(kgo.TryAbort)
	awaitStable(u, name, 5)
	fixture.Equal(t, strings.Fields(u.Run(line+" -n 2")), "1", "2")
	checkCommitted(t, u, name, 5)

	// The stable part ends with an aborted record whose marker lies beyond it.
	endFirst := begin(u, "c", name, "k=aborted")
	endSecond := begin(u, "d", name, "k=3")
	endFirst(kgo.TryAbort)
	awaitStable(u, name, 6)
	fixture.Lacks(t, u.Succeeds(line, "open transaction"), "aborted")
	checkCommitted(t, u, name, 6)

	// A group that is already within the open transaction stays there.
	u.Commit("ahead", name, 0, 7)
	fixture.Equal(t, strings.Fields(u.Run("consume "+name+" -g ahead")))
	if got := u.Committed("ahead", name, 0); got != 7 {
		t.Errorf("committed offset within an open transaction = %d, want 7", got)
	}

	endSecond(kgo.TryCommit)
	awaitStable(u, name, 9)
	fixture.Equal(t, strings.Fields(u.Run(line)), "3")
	u.Succeeds("groups describe "+name, name+" 0 9 9 0")
}

// consumeACompactedEnd reads up to an open transaction, before which compaction has removed the last records.
func consumeACompactedEnd(t *testing.T, u fixture.User) {
	const name = "compacted"
	const all = "consume " + name + " --verbose --isolation-level read_uncommitted"
	u.CreateTopic(name, 1, "cleanup.policy=compact", "segment.ms=1", "delete.retention.ms=0", "min.cleanable.dirty.ratio=0")
	old := time.Now().Add(-time.Hour) // so that the next record starts a segment
	u.SendRecords(u.Client(),
		&kgo.Record{Topic: name, Timestamp: old, Key: []byte("kept"), Value: []byte("1")},
		&kgo.Record{Topic: name, Timestamp: old, Key: []byte("gone"), Value: []byte("replaced")},
		&kgo.Record{Topic: name, Timestamp: old, Key: []byte("gone")})

	// A tombstone goes in the second cleaning, and each needs a new segment.
	end := begin(u, "first", name, "gone=aborted")
	u.AwaitGone(all, "replaced")
	end(kgo.TryAbort)
	awaitStable(u, name, 5)
	begin(u, "second", name, "open=2")
	u.AwaitGone(all, "gone")

	fixture.Equal(t, strings.Fields(u.Run("consume "+name+" -g "+name)), "1")
	checkCommitted(t, u, name, 5)
}

func consumeWithSeveralMembers(t *testing.T, u fixture.User) {
	const name = "members"
	const line = "consume " + name + " -g " + name
	u.CreateTopic(name, 2)
	k := u.Client()
	sent := 0
	produce := func() {
		for p := range int32(2) {
			u.Send(k, name, p, fmt.Sprint("k=record", sent))
			sent++
		}
	}

	var members []*real.Process
	printed := func() (all []string) {
		for _, p := range members {
			all = append(all, slices.DeleteFunc(strings.Fields(p.Output()), func(word string) bool { return !strings.HasPrefix(word, "record") })...)
		}
		return slices.Sorted(slices.Values(all))
	}
	// Records keep arriving through each rebalance.
	produceUntil := func(what string, ok func() bool) {
		real.Until(t, time.Minute, what, func() bool {
			produce()
			return ok()
		})
	}
	for range 2 {
		p := real.Start(t, "member", u.Command(line+" -f --commit-on-write"))
		members = append(members, p)
		produceUntil("a record for the new member", func() bool { return strings.Contains(p.Output(), "record") })
	}
	members[0].Stop()
	produce()
	members[1].UntilRunning(time.Minute, "all records", func() bool { return len(printed()) >= sent })
	members[1].Stop()
	if all := printed(); len(all) != sent || len(slices.Compact(all)) != sent {
		t.Fatalf("the members printed %q, want each of %d records once", printed(), sent)
	}
	checkCommitted(t, u, name, int64(sent/2))

	// The range assignor gives the only partition to the member whose id sorts first.
	u.CreateTopic("single", 1)
	u.Produce("single", "k=1", "k=2")
	joinAndCommit(u, "single", "single", kgo.ClientID("a"), kgo.Balancers(kgo.RangeBalancer()), kgo.HeartbeatInterval(200*time.Millisecond))
	u.Succeeds("consume single -g single", "Other members of group single have all partitions")
	checkCommitted(t, u, "single", 1)
}

func consumeBesideAnApplication(t *testing.T, u fixture.User) {
	for name, options := range map[string][]kgo.Opt{
		"beside-classic": {kgo.HeartbeatInterval(200 * time.Millisecond)},
		"beside-modern":  {kgo.ServerSideBalancer()},
	} {
		line := "consume " + name + " -g " + name
		u.CreateTopic(name, 1)
		u.Produce(name, "k=one", "k=two", "k=three")
		joinAndCommit(u, name, name, append(options, kgo.ClientID("invoicer"))...)

		// A dry run gets the records of a partition that the application holds.
		fixture.Equal(t, strings.Fields(u.Run(line+" --dry-run")), "two", "three")
		fixture.Lacks(t, u.Succeeds(line+" --dry-run -n 1", "two"), "three", "Warning")
		checkCommitted(t, u, name, 1)

		p := real.Start(t, "consume", u.Command(line+" -f --commit-on-write"))
		p.UntilRunning(time.Minute, "the warning", func() bool { return strings.Contains(p.Output(), "add --dry-run") })
		fixture.Contains(t, p.Output(), `Warning: group `+name+` has running members: client "invoicer"`)
		p.Stop()
	}

	fixture.Equal(t, strings.Fields(u.Run("consume beside-classic -g previewed --dry-run")), "one", "two", "three")
	fixture.Lacks(t, u.Run("groups list"), "previewed")
}

//tier:release runs a cluster for a rarer case of a command
func TestConsumeInAGroupStopsWhileTheRegistrysBrokerIsDown(t *testing.T) {
	t.Parallel()
	const name = "encoded"
	const line = "consume " + name + " -g " + name
	c := fixture.StartOn(t, fixture.Standalone, 1, fixture.With("offsets.topic.replication.factor=1"))
	u := c.Via(c.Node(1))
	u.CreateTopic(name, 1)
	u.Produce(name, "k=first", "k=\x00\x00\x00\x00\x01\x0cframed")
	u.Commit("plain", name, 0, 0) // so that broker 1 coordinates all groups

	// Without a registry, a value that only resembles a schema's is printed, even while a broker is down.
	other := c.Add(2)
	u.AwaitLiveBrokers(2)
	u.CreateTopicOn("elsewhere", []int32{2})
	other.Stop()
	u.AwaitLiveBrokers(1)
	u.Succeeds("consume "+name+" -g plain", "first", "framed")

	fixture.WithRegistry()(t, other)
	c.Start(other)
	schema := filepath.Join(t.TempDir(), "s.avsc")
	fixture.Check(t, os.WriteFile(schema, []byte(`"string"`), 0o600))
	u.Await("schemas register "+name+"-value -f "+schema, "has id 1")
	other.Stop()
	u.AwaitLiveBrokers(1)

	fixture.Lacks(t, u.Exits(1, line, "first", "stays at offset 1", "a broker that is down: 2"), "framed")
	checkCommitted(t, u, name, 1)

	c.Start(other)
	u.Await(line, `"framed"`)
	checkCommitted(t, u, name, 2)
}

func consumeWithoutRegistry(t *testing.T, u fixture.User) {
	const name = "framed"
	const line = "consume " + name + " -g " + name
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer registry.Close()
	u.CreateTopic(name, 1)
	u.Produce(name, "k=first", "k=\x00\x00\x00\x00\x01encoded", "k=last")

	output := u.Exits(1, line+" --property schema.registry.url="+registry.URL, "first", "stays at offset 1")
	fixture.Lacks(t, output, "encoded", "last")
	checkCommitted(t, u, name, 1)
	u.Succeeds(line+" --raw", "encoded", "last")
	checkCommitted(t, u, name, 3)
}

func consumeOutsideTheLog(t *testing.T, u fixture.User) {
	const name = "outside"
	const line = "consume " + name + " -g " + name
	u.CreateTopic(name, 1)
	u.Produce(name, "k=one", "k=two", "k=three")
	fixture.Equal(t, strings.Fields(u.Run("consume "+name+" -n 2 -f")), "one", "two")

	u.Commit(name, name, 0, 9)
	u.Exits(1, line, "ends at 3, before 9", "groups reset-offsets")
	checkCommitted(t, u, name, 9)

	u.Commit(name, name, 0, 0)
	u.DeleteRecords(name, 0, 2)
	u.Succeeds(line, "three", "below offset 2 were deleted")
	checkCommitted(t, u, name, 3)
}

func consumeByMistake(t *testing.T, u fixture.User) {
	u.CreateTopic("mistakes", 1)
	for options, want := range map[string]string{
		"--where a": "--where does not go", "--last 1": "--last does not go", "-p 0": "--partition does not go", "--offset 0": "--offset does not go",
		"--since 1h": "--since does not go", "--until now": "--until does not go", "-n 0": "from 1 on", "-g other": "one value",
		"--from-beginning": "Leave it out",
	} {
		u.Exits(1, "consume mistakes -g unborn "+options, want)
	}
	u.Exits(1, "consume mistakes --group=", "--group is empty")
	u.Exits(1, "consume mistaks -g unborn", "Did you mean mistakes?")
	fixture.Lacks(t, u.Run("topics list")+u.Run("groups list"), "mistaks", "unborn")
}

//go:build interop

package safeguards

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestReplicasRecoverFromRandomFileFaults(t *testing.T) {
	t.Parallel()
	runFileFaults(t, 6)
}

// faultyTopics have one partition on faultyBrokers. Broker 1 hosts only ZooKeeper and
// the transaction coordinator.
var (
	faultyTopics  = []string{"orders", "payments", "table", "trimmed", "__consumer_offsets"}
	faultyBrokers = []int32{2, 3, 4}
)

const trimmedStart = 15

// fileFaults corrupts or removes the files of one broker at a time.
type fileFaults struct {
	*fixture.Cluster
	rng  *rand.Rand
	keys atomic.Int64 // acknowledged in the compacted topic
}

func runFileFaults(t *testing.T, faults int) {
	f := &fileFaults{rng: rand.New(rand.NewPCG(testseed.New(t), 0))}
	f.Cluster = startCluster(t, 4, "log.scrub.interval.ms=300", "log.scrub.bytes.per.second=100000000", "min.insync.replicas=2")
	f.CreateTopicOn("orders", faultyBrokers, "segment.bytes=131072")
	f.CreateTopicOn("payments", faultyBrokers, "segment.bytes=65536")
	f.CreateTopicOn("table", faultyBrokers, "segment.bytes=8192", "cleanup.policy=compact", "delete.retention.ms=100", "min.cleanable.dirty.ratio=0.2")
	f.CreateTopicOn("__consumer_offsets", faultyBrokers, "segment.bytes=65536", "cleanup.policy=compact", "min.compaction.lag.ms=3600000")
	fill(f.Cluster, "trimmed", faultyBrokers)
	admin := f.Admin()
	var trim kadm.Offsets
	trim.AddOffset("trimmed", 0, trimmedStart, -1)
	deleted, err := admin.DeleteRecords(f.Context(), trim)
	fixture.Check(t, err)
	fixture.Check(t, deleted.Error())

	seeds, retry := []string{f.Bootstrap}, kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })
	orders := load.Start(t, "orders", 1, seeds, retry)
	group := load.StartGroup(t, "orders", 1, seeds, retry, kgo.HeartbeatInterval(300*time.Millisecond))
	payments := load.StartTransactions(t, "payments", 1, 1, seeds)
	stopTable := f.writeTable()
	payments.More(10)
	for i := range faults {
		group.More(300)
		f.inject(i)
	}
	stopTable()
	orders.Finish()
	committed := group.Finish(orders)
	payments.Finish()

	// Each replica must serve everything by itself, from what its files hold.
	for _, id := range faultyBrokers {
		f.Node(int(id)).Stop()
		f.Node(int(id)).Restart(t)
		f.untilWhole(int(id), faultyTopics...)
		f.lead(admin, id)
		if report := orders.Check(); !report.Clean() {
			t.Errorf("check of the records with leader %d = %+v, want it clean", id, report)
		}
		payments.Finish()
		f.checkTable()
		if records := readCommitted(f.Cluster, "trimmed"); records[0].Offset != trimmedStart {
			t.Errorf("broker %d serves trimmed from offset %d, want %d", id, records[0].Offset, trimmedStart)
		}
		var offsets kadm.OffsetResponses
		real.Until(t, time.Minute, "OffsetFetch succeeds", func() bool { // the client does not retry FindCoordinator on a closed connection
			offsets, err = admin.FetchOffsets(f.Context(), "group")
			return err == nil
		})
		if o, _ := offsets.Lookup("orders", 0); o.At != committed[0] {
			t.Errorf("broker %d has the committed offset %+v, want %d", id, o, committed[0])
		}
	}
}

// lead makes a broker the leader of all faulty topics.
func (f *fileFaults) lead(admin *kadm.Client, id int32) {
	order := append([]int32{id}, slices.DeleteFunc(slices.Clone(faultyBrokers), func(other int32) bool { return other == id })...)
	for _, topic := range faultyTopics {
		f.Reassign(topic, order...)
		real.Until(f.T(), time.Minute, fmt.Sprintf("broker %d leads %s", id, topic), func() bool {
			_, _ = admin.ElectLeaders(f.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
			return load.Describe(f.T(), f.SharedAdmin(), topic)[0].Leader == id
		})
	}
}

// writeTable writes keys that stay, each with another that is deleted in the next batch.
func (f *fileFaults) writeTable() (stop func()) {
	client := f.Client(kgo.DefaultProduceTopic("table"))
	ctx, cancel := context.WithCancel(f.T().Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			err := client.ProduceSync(f.T().Context(), kgo.KeyStringRecord(fmt.Sprint("kept ", n), "v"),
				kgo.KeyStringRecord(fmt.Sprint("deleted ", n), strings.Repeat("v", 200)), &kgo.Record{Key: fmt.Append(nil, "deleted ", n-1)}).FirstErr()
			if err != nil {
				return // checkTable finds what is missing
			}
			f.keys.Add(1)
			<-tick.C
		}
	})
	return func() { cancel(); wg.Wait() }
}

func (f *fileFaults) checkTable() {
	table := map[string]bool{}
	for _, r := range readCommitted(f.Cluster, "table") {
		table[string(r.Key)] = r.Value != nil
	}
	for n := range f.keys.Load() {
		if kept, revived := table[fmt.Sprint("kept ", n)], table[fmt.Sprint("deleted ", n-1)]; !kept || revived {
			f.T().Fatalf("key %d of the compacted topic: kept is %v, revived is %v", n, kept, revived)
		}
	}
}

// inject applies one fault to a running, stopped or killed broker, and waits for the repair.
func (f *fileFaults) inject(n int) {
	id := int(faultyBrokers[f.rng.IntN(len(faultyBrokers))])
	b, state := f.Node(id), []string{"running", "stopped", "killed"}[f.rng.IntN(3)]
	switch state {
	case "stopped":
		b.Stop()
	case "killed":
		b.Kill()
	}
	path, fault := "", ""
	for fault == "" {
		path = f.pickFile(b.Dir)
		fault = f.corrupt(path)
	}
	f.T().Logf("fault %d: broker %d, %s: %s %s", n, id, state, fault, strings.TrimPrefix(path, b.Dir))
	if state != "running" {
		b.Restart(f.T())
	}
	if topic, ok := strings.CutSuffix(filepath.Base(filepath.Dir(path)), "-0"); ok {
		f.untilWhole(id, topic)
	}
	for _, topic := range faultyTopics {
		load.UntilInSync(f.T(), f.SharedAdmin(), topic, 1, len(faultyBrokers))
	}
}

// pickFile returns a segment in half of the cases. Otherwise each kind of file is equally likely.
func (f *fileFaults) pickFile(dir string) string {
	kinds := map[string][]string{}
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error { // files come and go
		kind := strings.TrimLeft(filepath.Base(path), "0123456789")
		if err == nil && !e.IsDir() && strings.LastIndex(kind, ".") <= 0 || kind == "partition.metadata" || kind == "meta.properties" || kind == "barnabas.manifest" {
			kinds[kind] = append(kinds[kind], path) // not the temporary and deleted ones
		}
		return nil
	})
	files := kinds[".log"]
	if names := slices.Sorted(maps.Keys(kinds)); f.rng.IntN(2) == 0 {
		files = kinds[names[f.rng.IntN(len(names))]]
	}
	// The directory comes first, so that small logs are picked as often as large ones.
	dirs := map[string][]string{}
	for _, path := range files {
		dirs[filepath.Dir(path)] = append(dirs[filepath.Dir(path)], path)
	}
	files = dirs[slices.Sorted(maps.Keys(dirs))[f.rng.IntN(len(dirs))]]
	return files[f.rng.IntN(len(files))]
}

// corrupt removes a file or flips one of its bits, and says which. It returns "" if the
// file is empty or gone.
func (f *fileFaults) corrupt(path string) string {
	if f.rng.IntN(3) == 0 {
		if os.Remove(path) != nil {
			return ""
		}
		return "removed"
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return ""
	}
	defer file.Close()
	info, err := file.Stat()
	fixture.Check(f.T(), err)
	b, pos, bit := []byte{0}, f.rng.Int64N(max(info.Size(), 1)), f.rng.IntN(8)
	if _, err := file.ReadAt(b, pos); err != nil {
		return ""
	}
	b[0] ^= 1 << bit
	_, err = file.WriteAt(b, pos)
	fixture.Check(f.T(), err)
	return fmt.Sprintf("flipped bit %d of byte %d in", bit, pos)
}

// untilWhole waits until a broker's files hold what another replica's hold now.
func (f *fileFaults) untilWhole(id int, topics ...string) {
	for _, topic := range topics {
		switch topic {
		case "table":
			keys := f.keys.Load()
			real.Until(f.T(), time.Minute, fmt.Sprintf("broker %d has all keys", id), func() bool { return keptKeys(logBytes(f.Cluster, id, topic)) >= keys })
		case "trimmed":
			want := logBytes(f.Cluster, 2+(id-1)%3, topic)
			want = want[bytes.Index(want, fmt.Appendf(nil, "value-%03d", trimmedStart-1))+91:] // after that batch
			real.Until(f.T(), time.Minute, fmt.Sprintf("broker %d has all of trimmed", id), func() bool { return bytes.Contains(logBytes(f.Cluster, id, topic), want) })
		default:
			size := len(logBytes(f.Cluster, 2+(id-1)%3, topic))
			real.Until(f.T(), time.Minute, fmt.Sprintf("broker %d has all of %s", id, topic), func() bool {
				want := logBytes(f.Cluster, 2+(id-1)%3, topic) // again, because its end may have been truncated
				return bytes.HasPrefix(logBytes(f.Cluster, id, topic), want[:min(size, len(want))])
			})
		}
	}
}

// keptKeys counts the consecutive kept keys of a log, up to its first corrupt batch.
func keptKeys(log []byte) (n int64) {
	next := int64(0)
	for s := record.Split(log); s.Next() && s.Batch().Check() == nil && s.Batch().BaseOffset() >= next; next = s.Batch().NextOffset() {
		_ = s.Batch().Each(0, func(r *record.Record) error {
			if string(r.Key) == fmt.Sprint("kept ", n) {
				n++
			}
			return nil
		})
	}
	return n
}

package replica

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// stalledFollower follows partition 0 and others. While it is stalled, one kind of call hangs in
// the others' directories.
type stalledFollower struct {
	*Manager
	leader   *scripted
	stalled  atomic.Bool
	hung     atomic.Int32 // calls
	release  chan struct{}
	reported map[int32]int64 // the last fetch offsets; guarded by leader.mu
}

func newStalledFollower(t *testing.T, hangs vfs.Op, suffix string, properties ...string) *stalledFollower {
	f := &stalledFollower{leader: newScripted(t), release: make(chan struct{}), reported: map[int32]int64{}}
	f.leader.look = func(r *kmsg.FetchRequest) {
		for _, topic := range r.Topics {
			for _, p := range topic.Partitions {
				f.reported[p.Partition] = p.FetchOffset
			}
		}
	}
	disk := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if f.stalled.Load() && op == hangs && strings.HasSuffix(name, suffix) && !strings.HasPrefix(name, "/d/t-0/") {
			f.hung.Add(1)
			select {
			case <-f.release:
			case <-t.Context().Done():
			}
		}
		return nil
	})
	f.Manager = followingOn(t, disk, "/d", f.leader, config.LatestIBP, properties...)
	return f
}

// append gives all partitions a record, and lets a tenth of a second pass.
func (f *stalledFollower) append() {
	f.leader.append(1, strings.Repeat("v", 600))
	f.leader.change(func() { f.leader.lose = true }) // the scripted leader serves only what a request lists
	elapse(100 * time.Millisecond)
}

func (f *stalledFollower) wantReported(t *testing.T, partition int32, want int64) {
	t.Helper()
	f.leader.mu.Lock()
	defer f.leader.mu.Unlock()
	if got := f.reported[partition]; got != want {
		t.Fatalf("partition %d has reported offset %d, want %d", partition, got, want)
	}
}

func (f *stalledFollower) configure(t *testing.T, partition int32, key, value string) {
	c, err := f.cluster.Config.Load().Topic(map[string]string{key: value})
	if err != nil {
		t.Fatal(err)
	}
	f.Partition(wire.TopicPartition{Topic: "t", Partition: partition}).Log().SetConfig(c)
}

func TestAnAcknowledgementWaitsForNoCallOfAnotherPartition(t *testing.T) {
	const others = maxSyncedAppends + 2
	for _, c := range []struct {
		name, suffix string
		hangs        vfs.Op
		first        bool // the others have no record yet
		idle         bool // responses without records come first
		key, value   string
	}{
		{name: "the fsync of a topic id", hangs: vfs.OpSync, suffix: "partition.metadata", first: true},
		{name: "the creation of the first segment", hangs: vfs.OpOpen, suffix: ".log", first: true},
		{name: "the creation of a later segment", hangs: vfs.OpOpen, suffix: ".log", key: "segment.bytes", value: "1024"},
		{name: "the fsync before an early roll", hangs: vfs.OpSync, suffix: ".log", key: "segment.bytes", value: "1024"},
		{name: "the fsync of flush.messages", hangs: vfs.OpSync, suffix: ".log", key: "flush.messages", value: "1"},
		{name: "the fsync of records that precede flush.messages", hangs: vfs.OpSync, suffix: ".log", key: "flush.messages", value: "1", idle: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newStalledFollower(t, c.hangs, c.suffix)
				f.leader.lead(f.Manager, 0)
				f.append()
				f.stalled.Store(c.first)
				for partition := int32(1); partition <= others; partition++ {
					f.leader.lead(f.Manager, partition)
				}
				elapse(100 * time.Millisecond)
				before := int64(0)
				if !c.first {
					before = 1
					for partition := int32(1); partition <= others; partition++ {
						f.configure(t, partition, c.key, c.value)
					}
				}
				f.stalled.Store(true)
				if c.idle {
					elapse(100 * time.Millisecond)
				}
				for end := int64(2); end <= 3; end++ {
					f.append()
					f.wantReported(t, 0, end)
					f.wantReported(t, 1, before)
				}
				if f.hung.Load() == 0 {
					t.Fatal("no call has hung")
				}
				close(f.release)
				elapse(200 * time.Millisecond)
				for partition := int32(1); partition <= others; partition++ {
					f.wantReported(t, partition, 3)
				}
			})
		})
	}
}

func TestAPartitionThatSteppedOutIsFollowedInItsNextEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// With all slots taken, the last append has not begun, and so does not hold up the role change.
		f := newStalledFollower(t, vfs.OpOpen, ".log")
		f.stalled.Store(true)
		f.append()
		const last = maxSyncedAppends + 1
		for partition := int32(1); partition <= last; partition++ {
			f.leader.lead(f.Manager, partition)
			elapse(20 * time.Millisecond)
		}
		f.leader.change(func() { f.leader.epoch++ })
		f.leader.lead(f.Manager, last)
		elapse(100 * time.Millisecond)
		close(f.release)
		f.leader.untilCopied(f.Manager, last)
		elapse(100 * time.Millisecond)
		f.wantReported(t, last, 1)
	})
}

func TestRecordsThatWaitForADiskAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, budget = 6, 1000
		f := newStalledFollower(t, vfs.OpOpen, ".log", "replica.fetch.response.max.bytes", fmt.Sprint(budget))
		f.stalled.Store(true)
		f.append()
		for partition := int32(1); partition <= partitions; partition++ {
			f.leader.lead(f.Manager, partition)
			elapse(20 * time.Millisecond)
		}
		if hung := f.hung.Load(); hung != 2 {
			t.Errorf("%d sets of over 600 bytes wait, within a budget of %d", hung, budget)
		}
		close(f.release)
		for partition := int32(1); partition <= partitions; partition++ {
			f.leader.untilCopied(f.Manager, partition)
		}
	})
}

func TestAFollowerReportsPlainRecordsDuringTheFsyncOfATransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newStalledFollower(t, vfs.OpSync, ".log", "log.flush.transactions", "true")
		f.leader.lead(f.Manager, 0, 1)
		f.append()
		f.stalled.Store(true)
		f.leader.change(func() {
			paid := transactionalBatch(t)
			record.AssignOffsets(paid, 1, 1)
			f.leader.instead = map[int32]record.Batch{1: paid}
			f.leader.lose = true // the next request lists both partitions
		})
		synctest.Wait()
		f.leader.append(1, "plain")
		synctest.Wait() // no time passes
		f.wantReported(t, 0, 2)
		f.wantReported(t, 1, 1)
		if f.hung.Load() != 1 {
			t.Errorf("%d fsyncs have hung, want that of the transaction", f.hung.Load())
		}
	})
}

func TestALaterResponseDoesNotOverwriteRecordsThatWaitForADisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newStalledFollower(t, vfs.OpWrite, ".log", "log.flush.interval.messages", "1")
		f.leader.lead(f.Manager, 0, 1)
		f.append()
		f.append()
		f.stalled.Store(true)
		f.append()
		f.leader.append(1, strings.Repeat("w", 3000)) // covers both sets of the previous response
		f.leader.change(func() { f.leader.lose = true })
		elapse(100 * time.Millisecond)
		f.wantReported(t, 0, 4)
		f.wantReported(t, 1, 2)
		close(f.release)
		f.leader.untilCopied(f.Manager, 1)
	})
}

package replica

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// syncedPartitions is more than a fetcher fsyncs at once.
const syncedPartitions = maxSyncedAppends + 3

// syncingFollower has received the second record of each partition in one response. Each fsync
// blocks until the test finishes it. The test fails if the leader is told of a record before that.
type syncingFollower struct {
	*Manager
	t *testing.T

	mu struct {
		sync.Mutex
		blocking     bool
		blocked      map[int32]chan error
		synced       map[int32]bool
		acknowledged map[int32]bool
	}
}

func newSyncingFollower(t *testing.T) *syncingFollower {
	f, s := &syncingFollower{t: t}, newScripted(t)
	f.mu.blocked, f.mu.synced, f.mu.acknowledged = map[int32]chan error{}, map[int32]bool{}, map[int32]bool{}
	s.look = f.onFetch
	disk := vfs.NewFaulty(vfs.NewMem(), f.onDiskCall)
	f.Manager = followingOn(t, disk, "/d", s, config.LatestIBP, "log.flush.interval.messages", "1")
	// The first record creates the files, so that no background work waits for a blocked fsync.
	s.append(1, "a")
	for partition := range int32(syncedPartitions) {
		s.lead(f.Manager, partition)
	}
	elapse(5 * time.Second)
	s.change(func() { s.lose = true }) // the next request lists every partition
	synctest.Wait()
	f.mu.Lock()
	f.mu.blocking = true
	f.mu.Unlock()
	s.append(1, "b")
	if got := f.blocked(); len(got) != maxSyncedAppends {
		t.Fatalf("partitions %v are in an fsync, want %d at once", got, maxSyncedAppends)
	}
	return f
}

func (f *syncingFollower) onDiskCall(op vfs.Op, name string, _ int) error {
	if op != vfs.OpSync || filepath.Ext(name) != ".log" {
		return nil
	}
	var partition int32
	if _, err := fmt.Sscanf(name, "/d/t-%d/", &partition); err != nil {
		return err
	}
	result := make(chan error)
	f.mu.Lock()
	if !f.mu.blocking {
		f.mu.Unlock()
		return nil
	}
	f.mu.blocked[partition] = result
	f.mu.Unlock()
	select {
	case err := <-result:
		return err
	case <-f.t.Context().Done():
		return nil
	}
}

func (f *syncingFollower) onFetch(r *kmsg.FetchRequest) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			if p.FetchOffset < 2 {
				continue
			}
			f.mu.acknowledged[p.Partition] = true
			if !f.mu.synced[p.Partition] {
				f.t.Errorf("partition %d was acknowledged without a successful fsync", p.Partition)
			}
		}
	}
}

// blocked returns the partitions that are in an fsync once the follower can do nothing more.
func (f *syncingFollower) blocked() []int32 {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.mu.blocked))
}

// finishOne ends a blocked fsync with err, and returns its partition.
func (f *syncingFollower) finishOne(err error) int32 {
	partition := f.blocked()[0]
	f.mu.Lock()
	result := f.mu.blocked[partition]
	delete(f.mu.blocked, partition)
	f.mu.synced[partition] = err == nil
	f.mu.Unlock()
	result <- err
	return partition
}

// acknowledged returns the partitions whose second record the leader was told of, after time for retries.
func (f *syncingFollower) acknowledged() []int32 {
	elapse(5 * time.Second)
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.mu.acknowledged))
}

func TestFollowerFsyncsConcurrentlyAndAcknowledgesAfterwards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newSyncingFollower(t)
		for len(f.blocked()) > 0 {
			f.finishOne(nil)
		}
		if got := f.acknowledged(); len(got) != syncedPartitions {
			t.Errorf("partitions %v were acknowledged, want all %d", got, syncedPartitions)
		}
	})
}

func TestFollowerAcknowledgesNoFsyncThatEndsAfterAFailedOne(t *testing.T) {
	for successes := range syncedPartitions {
		t.Run(fmt.Sprint("after ", successes), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newSyncingFollower(t)
				var durable []int32
				for range successes {
					durable = append(durable, f.finishOne(nil))
				}
				others := len(f.blocked()) - 1
				failed := f.finishOne(syscall.EIO)
				for range others {
					f.finishOne(nil)
				}
				if got := f.blocked(); len(got) > 0 {
					t.Fatalf("partitions %v began an fsync after the failure", got)
				}
				for _, partition := range f.acknowledged() {
					if !slices.Contains(durable, partition) {
						t.Errorf("partition %d was acknowledged, but only %v preceded the failure", partition, durable)
					}
				}
				if p := f.Partition(wire.TopicPartition{Topic: "t", Partition: failed}); p != nil && p.Log().Err() == nil {
					t.Errorf("partition %d is online after its fsync failed", failed)
				}
			})
		})
	}
}

package replica

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"
)

// syncingLeader leads partitions whose fsyncs each wait for a result from the test.
type syncingLeader struct {
	t          *testing.T
	partitions []*Partition
	blocking   atomic.Bool
	fsyncs     atomic.Int32 // begun while blocking
	results    chan error
}

func newSyncingLeader(t *testing.T, partitions int32, replicas []int32, properties ...string) *syncingLeader {
	l := &syncingLeader{t: t, results: make(chan error)}
	disk := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if !l.blocking.Load() || op != vfs.OpSync || filepath.Ext(name) != ".log" {
			return nil
		}
		l.fsyncs.Add(1)
		select {
		case err := <-l.results:
			return err
		case <-t.Context().Done():
			return nil
		}
	})
	s := newScripted(t)
	m := followingOn(t, disk, "/d", s, config.LatestIBP, properties...)
	for i := range partitions {
		leads := state(i, 1, 0, replicas...)
		leads.IsNew = true
		apply(t, m, 7, 1, s.id, leads)
		l.partitions = append(l.partitions, m.Partition(wire.TopicPartition{Topic: "t", Partition: i}))
		// The first record creates the files, so that no background work waits for a blocked fsync.
		l.append(i, batch(t, 0, 0, "first"))
	}
	elapse(comparisonWait)
	l.blocking.Store(true)
	return l
}

func (l *syncingLeader) append(partition int32, b record.Batch) {
	l.t.Helper()
	if _, err := l.partitions[partition].Append(storage.AppendRequest{Records: b, LogAppendTime: -1}, true); err != nil {
		l.t.Fatal(err)
	}
	synctest.Wait()
}

func (l *syncingLeader) finishFsync(err error) {
	l.results <- err
	synctest.Wait()
}

func (l *syncingLeader) want(fsyncs int32, highWatermarks ...int64) {
	l.t.Helper()
	if got := l.fsyncs.Load(); got != fsyncs {
		l.t.Fatalf("%d fsyncs have begun, want %d", got, fsyncs)
	}
	for i, want := range highWatermarks {
		if got := l.partitions[i].HighWatermark(); got != want {
			l.t.Fatalf("partition %d has the high watermark %d, want %d", i, got, want)
		}
	}
}

func transactionalBatch(t *testing.T) record.Batch {
	b := record.NewBuilder(record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 7}})
	b.Append(1, nil, []byte("paid"))
	made, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return made
}

func TestAppendsDuringAnFsyncShareTheNextOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSyncingLeader(t, 1, []int32{1}, "log.flush.visible.topics", ".*")
		for range 5 {
			l.append(0, batch(t, 0, 0, "v"))
		}
		l.want(1, 1)
		l.finishFsync(nil)
		l.want(2, 2)
		l.finishFsync(nil)
		l.want(2, 6)
	})
}

func TestALeaderFsyncsItsPartitionsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = maxLeaderSyncs + 2
		l := newSyncingLeader(t, partitions, []int32{1}, "log.flush.interval.messages", "1")
		var acknowledged []int64
		for i := range int32(partitions) {
			l.append(i, batch(t, 0, 0, "v"))
			acknowledged = append(acknowledged, 2)
		}
		l.want(maxLeaderSyncs)
		for range partitions {
			l.finishFsync(nil)
		}
		l.want(partitions, acknowledged...)
	})
}

func TestASenderThatAwaitsNothingCannotOutrunTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSyncingLeader(t, 1, []int32{1}, "log.flush.visible.topics", ".*")
		p := l.partitions[0]
		write := func(size int) {
			request := storage.AppendRequest{Records: batch(t, 0, 0, strings.Repeat("v", size)), LogAppendTime: -1, DeferSync: true}
			if _, err := p.log.Append(request); err != nil {
				t.Error(err)
			}
			if err := p.KeepPaceWithDisk(); err != nil {
				t.Error(err)
			}
		}
		write(maxUnawaited / 2)
		l.want(0)

		go write(maxUnawaited / 2)
		synctest.Wait()
		l.want(1)
		l.finishFsync(nil)
		write(1)
		l.want(1)
	})
}

type wakeCounter struct{ atomic.Int32 }

func (w *wakeCounter) Changed(*Subscription, int) { w.Add(1) }

func TestFollowersFetchDuringTheLeadersFsync(t *testing.T) {
	for _, c := range []struct {
		result error
		want   int64
	}{{nil, 2}, {syscall.EIO, 1}} {
		synctest.Test(t, func(t *testing.T) {
			l := newSyncingLeader(t, 1, []int32{1, 2}, "log.flush.visible.topics", ".*")
			p := l.partitions[0]
			var woken wakeCounter
			p.Subscribe(&Subscription{Owner: &woken, Follower: true})
			l.append(0, batch(t, 0, 0, "v"))
			if woken.Load() == 0 {
				t.Fatal("the follower was not woken")
			}
			p.Fetched(&FollowerFetch{Replica: 2, BrokerEpoch: -1, Offset: 2}, 2)
			l.want(1, 1)
			l.finishFsync(c.result)
			l.want(1, c.want)
		})
	}
}

func TestOnlyItsOwnPartitionWaitsForTheFsyncOfATransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSyncingLeader(t, 2, []int32{1}, "log.flush.transactions", "true")
		l.append(0, transactionalBatch(t))
		l.append(0, transactionalBatch(t)) // a retry
		l.append(0, batch(t, 0, 0, "behind the transaction"))
		l.append(1, batch(t, 0, 0, "elsewhere"))
		l.want(1, 1, 2)
		l.finishFsync(nil)
		l.want(1, 3, 2)
	})
}

func TestAFetchAfterTheLeadersFailedFsyncAcknowledgesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSyncingLeader(t, 1, []int32{1, 2}, "log.flush.visible.topics", ".*")
		l.append(0, batch(t, 0, 0, "v"))
		l.finishFsync(syscall.EIO)
		l.partitions[0].Fetched(&FollowerFetch{Replica: 2, BrokerEpoch: -1, Offset: 2}, 2)
		l.want(1, 1)
	})
}

type ackResults chan wire.Code

func (r ackResults) Acked(_ int, code wire.Code) { r <- code }

func TestAcksOneWaitsForTheLeadersFsyncAlone(t *testing.T) {
	for _, result := range []error{nil, syscall.EIO} {
		synctest.Test(t, func(t *testing.T) {
			l := newSyncingLeader(t, 1, []int32{1, 2}, "log.flush.visible.topics", ".*")
			p := l.partitions[0]
			request := storage.AppendRequest{Records: batch(t, 0, 0, "v"), LogAppendTime: -1, DeferSync: true}
			if _, err := p.Append(request, false); err != nil {
				t.Fatal(err)
			}
			results := make(ackResults, 1)
			if _, done := p.AwaitSync(2, results, 0); done || len(results) > 0 {
				t.Fatal("acknowledged before the fsync")
			}
			l.finishFsync(result)
			if result != nil {
				p.completeAcks()
				p.end(Offline)
			}
			if code := <-results; (code == wire.None) != (result == nil) {
				t.Errorf("an fsync that returned %v gave %v", result, code)
			}
		})
	}
}

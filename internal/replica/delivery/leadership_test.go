package delivery

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/admission"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// leader is a broker with a share partition of one record. The test is its controller.
type leader struct {
	mode     atomic.Int32 // a replica.WriteMode
	t        *testing.T
	replicas *replica.Manager
	p        *Partition
	stored   atomic.Int32 // the share coordinator's leader epoch, which fences lower ones
}

func newLeader(t *testing.T) *leader {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "log.dirs": dir, "zookeeper.connect": "unused:1"})
	check(err)
	logs, err := storage.Open(storage.Options{Dirs: []string{dir}, Manual: true, Config: c, BrokerID: 1, ClusterID: "c", Logger: log})
	check(err)
	t.Cleanup(func() { check(logs.Close()) })
	l := &leader{t: t}
	mode := func(*replica.Partition) replica.WriteMode { return replica.WriteMode(l.mode.Load()) }
	l.replicas = replica.NewManager(replica.Options{BrokerID: 1, Storage: logs, Logger: log, WriteMode: mode})
	t.Cleanup(func() { l.replicas.Close() })

	r := l.lead(0)
	l.appendJob(r)

	group := &config.Group{LockDuration: time.Hour, DeliveryLimit: 5, MaxLocks: 100}
	m := NewManager(Options{
		Logger: log, Memory: admission.New(log).Memory("share_memory", 1<<20),
		Config:      func(string) *config.Group { return group },
		CheckConfig: func(string) error { return nil },
		Read:        func(context.Context, Key, Stored) (Stored, wire.Code) { return Stored{}, wire.None },
		Write: func(_ context.Context, _ Key, change Stored) wire.Code {
			if change.LeaderEpoch < l.stored.Load() {
				return wire.FencedLeaderEpoch
			}
			l.stored.Store(change.LeaderEpoch)
			return wire.None
		},
	})
	t.Cleanup(m.Close)

	m.mu.Lock()
	l.p = m.openLocked(Key{Group: "g"}, r)
	l.p.users++
	m.mu.Unlock()
	<-l.p.loadEnded
	return l
}

func (l *leader) appendJob(r *replica.Partition) {
	b := record.NewBuilder(record.BatchOptions{})
	b.Append(time.Now().UnixMilli(), nil, []byte("job"))
	batch, err := b.Build()
	if err == nil {
		_, err = r.Append(storage.AppendRequest{Records: batch, LogAppendTime: -1}, false)
	}
	if err != nil {
		l.t.Fatal(err)
	}
}

// lead tells the broker that it leads in an epoch.
func (l *leader) lead(epoch int32) *replica.Partition {
	r := kmsg.NewPtrLeaderAndISRRequest()
	r.BrokerEpoch = -1
	r.PartitionStates = []kmsg.LeaderAndISRRequestTopicPartition{
		{Topic: "jobs", Leader: 1, LeaderEpoch: epoch, ISR: []int32{1}, Replicas: []int32{1}},
	}
	l.replicas.ApplyLeaderAndISR(r)
	return l.replicas.Partition(wire.TopicPartition{Topic: "jobs"})
}

// fetch returns the records that a member acquires.
func (l *leader) fetch() []Range {
	at := Arrival{Time: time.Now(), LogEnd: 1}
	if commit := l.p.RenewLease(at); commit != nil {
		commit.Written(l.t.Context())
	}

	fetched, _ := l.p.Acquire(Fetch{Member: "a", MaxRecords: 1, MaxBytes: 1 << 20, MinOne: true, Arrival: at, Spans: new(storage.SpanBudget)})
	if len(fetched.Ranges) > 0 {
		fetched.Slice.Release()
	}
	return fetched.Ranges
}

func TestALeaderThatMissedAnotherLeaderDoesNotDeliverFromItsOldWindow(t *testing.T) {
	l := newLeader(t)
	l.stored.Store(1) // the leader of epoch 1 has read the state, and may have finished the record
	l.lead(2)

	if got := l.fetch(); len(got) > 0 {
		t.Errorf("acquired %v, want nothing", got)
	}
	if got := l.stored.Load(); got != 1 {
		t.Errorf("stored leader epoch = %d, want 1", got)
	}
}

// The controller raises the epoch when it shrinks the ISR, and may announce several changes at once.
func TestLocksOutlastNewEpochsOfTheSameLeader(t *testing.T) {
	for _, epochs := range [][]int32{{1}, {1, 2, 3}, {3}} {
		l := newLeader(t)
		if got := l.fetch(); len(got) != 1 {
			t.Fatalf("acquired %v, want one range", got)
		}
		for _, epoch := range epochs {
			l.lead(epoch)
		}

		commit, err := l.p.acknowledge("a", []Ack{{Types: []int8{Accept}}})
		if err != nil {
			t.Fatalf("acknowledgement after epochs %v = %v, want no error", epochs, err)
		}
		if got := commit.Written(t.Context()); got != wire.None {
			t.Errorf("write after epochs %v = %v, want no error", epochs, got)
		}
		if got, want := l.stored.Load(), epochs[len(epochs)-1]; got != want {
			t.Errorf("stored leader epoch = %d, want %d", got, want)
		}
	}
}

package replica

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// during is a subscriber that does something while others are told of an append.
type during struct {
	Subscription
	do func()
}

func (d *during) Changed(*Subscription, int) {
	if do := d.do; do != nil {
		d.do = nil
		do()
	}
}

// The high watermark moves when it is found how far, not after others were told
// of the append: a follower that has all but that append must not join in between.
func TestAFollowerDoesNotJoinBetweenAnAppendAndItsHighWatermark(t *testing.T) {
	j := &fakeController{maxVersion: 3}
	p := leading(t, j, config.LatestIBP, time.Hour, 1)
	p.put(t, 2)
	p.fetchedBy(2, 1) // it is behind, and has not been caught up
	d := &during{do: func() { p.Fetched(&FollowerFetch{Replica: 2, Offset: 2, LeaderEpoch: 5, BrokerEpoch: -1}, 2) }}
	d.Owner, d.Follower = d, true
	p.Subscribe(&d.Subscription)
	defer d.Unsubscribe()
	p.put(t, 1)
	if hw := p.HighWatermark(); hw != 3 {
		t.Fatalf("high watermark = %d, want 3", hw)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.change != nil {
		t.Errorf("ISR %v is asked for: broker 2 has 2 of 3 committed records", p.mu.change.isr)
	}
}

// flushesFirst makes each append of the topic wait for the sync that covers it.
func (p *Partition) flushesFirst(t *testing.T) {
	t.Helper()
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "zookeeper.connect": "unused:1"})
	if err != nil {
		t.Fatal(err)
	}
	topic, err := c.Topic(map[string]string{"flush.messages": "1"})
	if err != nil {
		t.Fatal(err)
	}
	p.log.SetConfig(topic)
}

// A follower that has everything says so by not naming the partition; while an
// append is on its way to the disk, it has everything still.
func TestAnIdleFollowerIsNotLateWhileAnAppendIsInProgress(t *testing.T) {
	j := &fakeController{maxVersion: 3}
	var look atomic.Pointer[Partition]
	fsys := vfs.NewFaulty(vfs.OS, func(op vfs.Op, _ string, _ int) error {
		if p := look.Load(); p != nil && op == vfs.OpSync {
			look.Store(nil)
			p.checkISR()
		}
		return nil
	})
	p := leadingOn(t, fsys, j, config.LatestIBP, time.Minute, 1, 2, 3)
	p.flushesFirst(t)
	long := time.Now().Add(-time.Hour)
	p.mu.Lock()
	for i := range p.mu.isr.followers {
		f := &p.mu.isr.followers[i]
		f.end, f.caughtUp, f.fetched, f.session = 0, long, long, asker{time.Now()}
	}
	p.mu.Unlock()
	look.Store(p)
	p.put(t, 1)
	if look.Load() != nil {
		t.Fatal("the append was not synced")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.change != nil {
		t.Errorf("ISR %v is asked for, though nobody is late", p.mu.change.isr)
	}
}

// A follower copies what is not on the leader's disk yet. When it says so while
// the sync ends, whoever comes second sees both.
func TestTheHighWatermarkFollowsAFollowerThatIsFasterThanTheSync(t *testing.T) {
	p := leading(t, &fakeController{maxVersion: 3}, config.LatestIBP, time.Hour, 1, 2)
	p.put(t, 1)
	p.flushesFirst(t) // nothing of it is synced
	fetching, synced := make(chan struct{}), make(chan struct{})
	p.mu.Lock()
	go func() {
		close(fetching)
		p.fetchedBy(2, 1) // which reads the log's end, and waits for the lock
		close(synced)
	}()
	<-fetching
	for range 100 {
		runtime.Gosched()
	}
	if err := p.log.Flush(); err != nil {
		t.Error(err)
	}
	p.mu.Unlock()
	<-synced
	if hw := p.HighWatermark(); hw != 1 {
		t.Errorf("high watermark = %d, want 1", hw)
	}
}

// A follower can be heard before the controller tells that it is alive.
func TestAFollowerJoinsWhenItsBrokerRegisters(t *testing.T) {
	j := &fakeController{maxVersion: 3}
	p := leading(t, j, config.LatestIBP, time.Hour, 1, 2)
	var alive atomic.Bool
	p.mu.Lock()
	p.mu.isr.alive = func(id int32) bool { return id != 3 || alive.Load() }
	p.mu.Unlock()
	p.fetchedBy(3, 0)
	alive.Store(true)
	p.m.BrokersChanged()
	untilISR(t, p, 1, 2, 3)
}

// The logs are opened with the configurations of the start; what a topic is
// changed to before the controller's first request reaches its log with that.
func TestALogOpenedAtStartupGetsTheCurrentConfig(t *testing.T) {
	c, err := config.NewBroker(map[string]string{"broker.id": "1", "zookeeper.connect": "unused:1"})
	if err != nil {
		t.Fatal(err)
	}
	s, err := storage.Open(storage.Options{Dirs: []string{t.TempDir()}, Config: c, BrokerID: 1, ClusterID: "c"})
	if err != nil {
		t.Fatal(err)
	}
	log, err := s.Create(wire.TopicPartition{Topic: "t"}, wire.UUID{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	topic, err := c.Topic(map[string]string{"min.insync.replicas": "2"})
	if err != nil {
		t.Fatal(err)
	}
	m := NewManager(Options{BrokerID: 1, Storage: s, Topic: func(string) *config.Topic { return topic }})
	defer func() {
		m.Close()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	if codes := apply(t, m, 7, 1, wire.UUID{}, state(0, 1, 5, 1, 2, 3)); codes != "0 0" {
		t.Fatalf(`LeaderAndIsr error codes = %q, want "0 0"`, codes)
	}
	if got := log.Config().MinInsyncReplicas; got != 2 {
		t.Errorf("min.insync.replicas = %d, want 2", got)
	}
}

// cutAtRead is a connection that breaks when a node's data is asked for, once.
type cutAtRead struct {
	net.Conn
	cut *atomic.Bool
}

func (c cutAtRead) Write(b []byte) (int, error) {
	const getData = "\x00\x00\x00\x04" // behind length and xid
	if len(b) > 12 && bytes.Equal(b[8:12], []byte(getData)) && c.cut.CompareAndSwap(true, false) {
		c.Conn.Close()
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// Below inter-broker protocol version 2.7-IV2 the leader writes its ISR itself.
// The responses to both the write and the read that checks it are lost.
func TestAnISRThatWasWrittenIsFoundOverTwoLostConnections(t *testing.T) {
	k, err := keeper.Open(keeper.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	var cut atomic.Bool
	zk, err := zookeeper.New(zookeeper.Options{Connect: "embedded", Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		nc, err := k.Dial(ctx)
		return cutAtRead{nc, &cut}, err
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := zk.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer zk.Close()
	p := leading(t, &fakeController{maxVersion: 3}, config.LatestIBP, time.Hour, 1, 2)
	d := &directISR{m: p.m}
	p.m.cluster.ZooKeeper = zk
	p.mu.Lock()
	c := p.proposeLocked(p.view.Load(), []int32{1, 2, 3})
	p.mu.Unlock()
	path := znode.StatePath("t", 0)
	if _, _, err := zk.CreateRecursive(t.Context(), path, nil, zookeeper.Persistent); err != nil {
		t.Fatal(err)
	}
	if _, err := zk.Set(t.Context(), path, d.state(c).Encode(), 0); err != nil { // this response is lost
		t.Fatal(err)
	}
	cut.Store(true)
	left, err := d.write(t.Context(), []*isrChange{c})
	if len(left) != 1 || !errors.Is(err, jute.ErrConnectionLoss) || cut.Load() {
		t.Fatalf("changes left = %d, error = %v; want 1 and ErrConnectionLoss from the broken connection", len(left), err)
	}
	if left, err = d.write(t.Context(), left); len(left) != 0 || err != nil {
		t.Fatalf("%d changes are left: %v", len(left), err)
	}
	if v := p.View(); len(v.ISR) != 3 || v.PartitionEpoch != 1 {
		t.Errorf("ISR %v, version %d", v.ISR, v.PartitionEpoch)
	}
}

// With flush.messages=1 a leader takes what a follower has for being on its disk.
func TestAFollowerReportsOnlyFsyncedRecords(t *testing.T) {
	var disk sync.Mutex // while it is held, no log is synced
	id, tp := wire.NewUUID(), wire.TopicPartition{Topic: "t"}
	follow := func(mem *vfs.Mem) (*scripted, *Manager) {
		fsys := vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpSync && strings.HasSuffix(name, ".log") {
				disk.Lock()
				defer disk.Unlock()
			}
			return nil
		})
		s := newScripted(t)
		s.id = id
		m := followingOn(t, fsys, "/d", s, config.LatestIBP, "log.flush.interval.messages", "1")
		s.look = func(r *kmsg.FetchRequest) {
			log, ok := m.o.Storage.Log(tp)
			for _, topic := range r.Topics {
				if at := topic.Partitions[0].FetchOffset; !ok || at > log.FlushedOffset() {
					t.Errorf("the follower says that it has %d records; %d are on its disk", at, log.FlushedOffset())
				}
			}
		}
		s.append(1, "a", "b")
		s.append(1, "c")
		s.lead(m, 0)
		return s, m
	}
	untilTold := func(s *scripted) {
		s.untilFetches(func(r *kmsg.FetchRequest) bool {
			return len(r.Topics) > 0 && r.Topics[0].Partitions[0].FetchOffset == 3
		})
	}
	mem := vfs.NewMem()
	disk.Lock()
	s, m := follow(mem)
	for m.Partition(tp).Log().EndOffset() < 3 {
		runtime.Gosched()
	}
	killed := mem.CrashClone(vfs.KillProcess, nil)
	disk.Unlock()
	untilTold(s)
	s, _ = follow(killed)
	untilTold(s)
}

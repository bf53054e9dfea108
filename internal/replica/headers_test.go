package replica

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// countingDialer counts the connections of a Dialer.
type countingDialer struct {
	peer.Dialer
	dials atomic.Int32
}

func (d *countingDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	d.dials.Add(1)
	return d.Dialer.Dial(ctx, address)
}

// After a crash, the last batch of every log is in doubt.
func TestComparisonsOfHeadersShareAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := restartedLeader(t, 8, 2)
		asked := map[int32]bool{}
		s.change(func() {
			s.look = func(r *kmsg.FetchRequest) {
				p := &r.Topics[0].Partitions[0]
				asked[p.Partition] = true
				r.SessionEpoch, p.CurrentLeaderEpoch = 0, s.epoch // s serves only followers with sessions
			}
		})
		dialer := &countingDialer{Dialer: s}
		all[0].m.cluster.Dialer = dialer
		for _, p := range all {
			p.log.Doubt(0)
		}
		elapse(time.Minute)
		s.change(func() {
			if n := dialer.dials.Load(); n != 1 || len(asked) != len(all) || len(s.conns) > 0 {
				t.Errorf("%d connections for %d of %d logs, and %d still open", n, len(asked), len(all), len(s.conns))
			}
		})
	})
}

func TestTheComparisonThatATruncationWaitsForComesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := restartedLeader(t, 100, 2)
		s.change(func() {
			s.look = func(r *kmsg.FetchRequest) {
				r.SessionEpoch, r.Topics[0].Partitions[0].CurrentLeaderEpoch = 0, s.epoch
			}
		})
		all[0].m.cluster.Dialer = slowDialer{s}
		for _, p := range all {
			p.log.Doubt(0)
		}
		elapse(time.Second) // the others take ten
		var waiting []*Partition
		for _, p := range all {
			if len(waiting) < 5 && p.log.DefersTruncation(storage.EpochEnd{}, 0, -1) {
				waiting = append(waiting, p)
			}
		}
		elapse(1500 * time.Millisecond)
		for _, p := range waiting {
			if p.log.DefersTruncation(storage.EpochEnd{}, 0, -1) {
				t.Errorf("partition %d was not compared", p.Index)
			}
		}
		if len(waiting) < 5 {
			t.Errorf("only %d logs were still in doubt", len(waiting))
		}
	})
}

// slowDialer delays each write by 100 ms.
type slowDialer struct{ peer.Dialer }

func (d slowDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := d.Dialer.Dial(ctx, address)
	return slowConn{conn}, err
}

type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	<-time.After(100 * time.Millisecond)
	return c.Conn.Write(b)
}

func TestABackoffOfComparisonsEndsWhenAPeerMayRespond(t *testing.T) {
	for _, event := range []string{"leader epoch", "return"} {
		synctest.Test(t, func(t *testing.T) {
			s, all := restartedLeader(t, 1, 2)
			m, dialer := all[0].m, &failingDialer{}
			var alive atomic.Bool
			alive.Store(event != "return")
			m.cluster.Dialer, m.cluster.Alive = dialer, func(id int32) bool { return id == 1 || alive.Load() }
			all[0].log.Doubt(0)
			elapse(20 * time.Second)
			before := dialer.dials.Load()
			if elapse(time.Second); dialer.dials.Load() != before {
				t.Fatal("the comparison does not back off")
			}
			if !alive.CompareAndSwap(false, true) {
				leads := state(0, 1, 6, 1, 2)
				leads.ISR = []int32{1}
				apply(t, m, 7, 1, s.id, leads)
			}
			if elapse(time.Second); dialer.dials.Load() == before {
				t.Errorf("no attempt after the %s", event)
			}
		})
	}
}

type failingDialer struct{ dials atomic.Int32 }

func (d *failingDialer) Dial(context.Context, string) (net.Conn, error) {
	d.dials.Add(1)
	return nil, net.ErrClosed
}

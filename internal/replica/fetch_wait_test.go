package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestBurstOfNewPartitionsKeepsTheFetchSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t)
		m := followingOn(t, vfs.NewMem(), "/data", s, config.LatestIBP)
		join := func(partition int32) {
			began := time.Now()
			s.lead(m, partition)
			s.untilFetches(func(*kmsg.FetchRequest) bool {
				_, member := s.members[partition]
				return member
			})
			if waited := time.Since(began); waited > cancelDelay {
				t.Errorf("partition %d waited %v for its first fetch", partition, waited)
			}
		}
		for partition := range int32(20) {
			join(partition)
		}
		s.change(func() {
			if s.sessions != 1 {
				t.Errorf("%d fetch sessions were created, want 1", s.sessions)
			}
		})
		// The configured wait returns, and such a fetch is canceled for a new partition.
		s.untilFetches(func(r *kmsg.FetchRequest) bool { return r.MaxWaitMillis == 500 })
		join(20)
	})
}

func TestIdleFetchesEndAtACommonInstant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const configured = 500 * time.Millisecond
		const roundTrip = 300 * time.Microsecond
		<-time.After(333 * time.Millisecond)
		for i := range 20 {
			<-time.After(roundTrip)
			wait := fetchWait(time.Hour, configured).Truncate(time.Millisecond)
			if wait < configured*9/10 || wait > configured {
				t.Errorf("fetch %d waits for %v", i, wait)
			}
			<-time.After(wait)
			if late := time.Since(time.Now().Truncate(configured)); i >= 10 && late >= time.Millisecond {
				t.Errorf("fetch %d ends %v after the common instant", i, late)
			}
		}
		if wait := fetchWait(time.Hour, 0); wait != 0 {
			t.Errorf("a configured wait of 0 became %v", wait)
		}
	})
}

func TestFetchIsCanceledOnlyWhenThatIsWorthItsSession(t *testing.T) {
	now := time.Now()
	due := now.Add(400 * time.Millisecond)
	for name, c := range map[string]struct {
		flight   inFlight
		canceled bool
	}{
		"small session": {inFlight{due: due, partitions: 100}, true},
		"large session": {inFlight{due: due, partitions: 30_000}, false},
		"due now":       {inFlight{due: now, partitions: 100}, false},
		"reconnecting":  {inFlight{due: now, partitions: 30_000, retry: true}, true},
		"long overdue":  {inFlight{due: now.Add(-10 * time.Second), partitions: 30_000}, true},
	} {
		if after := c.flight.cancelAfter(now); (after == cancelDelay) != c.canceled {
			t.Errorf("%s: delay before canceling = %v, want cancelDelay: %t", name, after, c.canceled)
		}
	}
}

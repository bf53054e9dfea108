package replica

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/storage"
	"barnabas/internal/storage/gather"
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

func TestAFollowerThatGathersAcknowledgesAtOnceAndAsksForMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t)
		plan := gather.Plan{Batch: 500, Enough: 3000, Wait: 7 * time.Millisecond}
		o := storage.Options{Dirs: []string{"/d"}, FS: vfs.NewMem(), Gathering: plan}
		s.lead(followingWith(t, o, s, config.LatestIBP, "log.flush.visible.topics", ".*"), 0)
		s.untilFetches(func(r *kmsg.FetchRequest) bool { return r.MaxWaitMillis == 500 })

		acknowledgement := func(size int, end int64) *kmsg.FetchRequest {
			began := time.Now()
			s.append(1, strings.Repeat("v", size))
			r := s.untilFetches(func(r *kmsg.FetchRequest) bool {
				return len(r.Topics) == 1 && r.Topics[0].Partitions[0].FetchOffset == end
			})
			if took := time.Since(began); took != 0 {
				t.Errorf("offset %d was acknowledged after %v, want at once", end, took)
			}
			return r
		}
		if r := acknowledgement(600, 1); r.MinBytes != 3000 || r.MaxWaitMillis != 7 {
			t.Errorf("after a whole batch, min bytes = %d, max wait = %d ms; want 3000 and 7", r.MinBytes, r.MaxWaitMillis)
		}
		if r := acknowledgement(100, 2); r.MinBytes != 1 || r.MaxWaitMillis < 400 {
			t.Errorf("after a small batch, min bytes = %d, max wait = %d ms; want 1 and about 500", r.MinBytes, r.MaxWaitMillis)
		}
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

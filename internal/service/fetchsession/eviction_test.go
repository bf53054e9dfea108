package fetchsession

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"barnabas/test/support/testseed"
)

// modelSession is what the rules of eviction know about a session.
type modelSession struct {
	*counted
	created, used time.Time
	partitions    int
	follower      bool
}

// worth orders sessions: followers' above consumers', and then by size.
func (s *modelSession) worth() int {
	if s.follower {
		return 1000 + s.partitions
	}
	return s.partitions
}

// permittedVictims applies the rules of KIP-227 to every session. Any one of those returned may be evicted.
func permittedVictims(all []*modelSession, added *modelSession, now time.Time) []*modelSession {
	without := func(drop func(*modelSession) bool) []*modelSession {
		return slices.DeleteFunc(slices.Clone(all), drop)
	}
	oldest := slices.MinFunc(all, func(a, b *modelSession) int { return a.used.Compare(b.used) })
	if now.Sub(oldest.used) > protection {
		return without(func(s *modelSession) bool { return s.used.After(oldest.used) })
	}

	evictable := func(s *modelSession) bool { return now.Sub(s.created) > protection || added.follower && !s.follower }
	least := added.worth() - 1
	for _, s := range all {
		if evictable(s) {
			least = min(least, s.worth())
		}
	}
	return without(func(s *modelSession) bool { return !evictable(s) || s.worth() != least })
}

func TestEvictionFollowsKafkasRules(t *testing.T) {
	const slots = 12
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	now := time.Unix(1000, 0)
	c := NewCache(slots, func() time.Time { return now })
	var all []*modelSession
	retired := func(s *modelSession) bool { return s.retired > 0 }

	for step := range 20_000 {
		now = now.Add(time.Duration(random.IntN(5)) * time.Second)
		action := random.IntN(20)
		if action >= 5 && len(all) > 0 {
			s := all[random.IntN(len(all))]
			if action == 5 {
				c.End(s.ID())
				all = slices.DeleteFunc(all, retired)
			}
			s.Advance(s.epoch, false, false)
			s.used, s.partitions = now, 1+random.IntN(6)
			s.SetSize(s.partitions) // a request can be running while its session ends
			continue
		}

		added := &modelSession{counted: new(counted), created: now, used: now, partitions: 1 + random.IntN(6), follower: action == 0}
		all = slices.DeleteFunc(all, func(s *modelSession) bool { // abandoned
			return added.follower && s.follower && now.Sub(s.used) > protection
		})
		full := len(all) == slots
		var permitted []*modelSession
		if full {
			permitted = permittedVictims(all, added, now)
		}

		ok := c.Add(&added.Session, Options{Contents: added.counted, Partitions: added.partitions, Follower: added.follower})
		if want := !full || len(permitted) > 0; ok != want {
			t.Fatalf("step %d: added = %t, want %t", step, ok, want)
		}
		if i := slices.IndexFunc(all, retired); i >= 0 && !slices.Contains(permitted, all[i]) {
			t.Fatalf("step %d: %+v was evicted for %+v", step, all[i], added)
		}
		if all = slices.DeleteFunc(all, retired); ok {
			all = append(all, added)
		}

		partitions := 0
		for _, s := range all {
			partitions += s.partitions
		}
		if got := c.Stats(); got.Sessions != len(all) || got.Partitions != partitions {
			t.Fatalf("step %d: %+v, want %d sessions with %d partitions", step, got, len(all), partitions)
		}
	}
	if evictions := c.Stats().Evictions; evictions < 1000 {
		t.Errorf("evictions = %d, want at least 1,000", evictions)
	}
}

// BenchmarkAddToAFullCache is what each fetch of a consumer costs that gets no session.
func BenchmarkAddToAFullCache(b *testing.B) {
	for _, slots := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(slots, " slots"), func(b *testing.B) {
			var elapsed time.Duration
			c := NewCache(slots, func() time.Time { return origin.Add(elapsed) })
			var all []*counted
			for range slots {
				all = append(all, add(c, false))
			}

			// The sessions are no longer new, and all are in use.
			elapsed = 2 * protection
			for _, s := range all {
				s.Advance(1, false, false)
			}
			for b.Loop() {
				if add(c, false) != nil {
					b.Fatal("a session was evicted")
				}
			}
		})
	}
}

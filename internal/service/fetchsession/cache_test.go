package fetchsession

import (
	"math"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
)

// counted is a session that counts how often it is retired.
type counted struct {
	Session
	retired int
}

func (s *counted) Retire() { s.retired++ }

// add returns nil if the cache is full.
func add(c *Cache, follower bool) *counted {
	s := new(counted)
	if !c.Add(&s.Session, Options{Contents: s, Partitions: 1, Follower: follower}) {
		return nil
	}
	return s
}

func TestOnlyAFollowerEvictsANewSessionOfAConsumer(t *testing.T) {
	c := NewCache(1, func() time.Time { return time.Unix(1000, 0) })
	consumer := add(c, false)
	if add(c, false) != nil {
		t.Fatal("another consumer evicted it")
	}
	if add(c, true) == nil {
		t.Fatal("a follower got no session")
	}
	c.End(consumer.ID())
	if consumer.retired != 1 {
		t.Errorf("it was retired %d times", consumer.retired)
	}
	if code := consumer.Advance(1, false, false); code != wire.FetchSessionIDNotFound {
		t.Errorf("its next request: %v", code)
	}
	if got := c.Stats(); got != (Stats{Sessions: 1, Partitions: 1, Evictions: 1}) {
		t.Errorf("cache stats = %+v, want 1 session, 1 partition and 1 eviction", got)
	}
}

func TestTheEpochWrapsAroundToOne(t *testing.T) {
	s := add(NewCache(1, time.Now), false)
	s.epoch = math.MaxInt32
	for _, epoch := range []int32{math.MaxInt32, 1, 2} {
		if code := s.Advance(epoch, false, false); code != wire.None {
			t.Errorf("advancing to epoch %d = %v, want NONE", epoch, code)
		}
	}
}

func TestANewSessionEndsThoseFromBeforeItsFollowersRestart(t *testing.T) {
	for _, tc := range []struct {
		name      string
		old, next Options
		retired   int
	}{
		{"a restart", ofFollower(2, 10), ofFollower(2, 11), 1},
		{"a second fetcher", ofFollower(2, 10), ofFollower(2, 10), 0},
		{"a delayed request", ofFollower(2, 11), ofFollower(2, 10), 0},
		{"another follower", ofFollower(2, 10), ofFollower(3, 11), 0},
		{"an unknown epoch", ofFollower(2, -1), ofFollower(2, 11), 0},
		{"a consumer's session", Options{}, ofFollower(0, 11), 0},
		{"an unauthorized follower", ofFollower(2, 10), Options{Broker: Broker{2, 11}}, 0},
	} {
		c := NewCache(10, func() time.Time { return time.Unix(1000, 0) })
		var old, next counted
		tc.old.Contents = &old
		tc.next.Contents = &next
		c.Add(&old.Session, tc.old)
		c.Add(&next.Session, tc.next)
		if old.retired != tc.retired || c.Len() != 2-tc.retired {
			t.Errorf("%s: the old session was retired %d times, and %d remain", tc.name, old.retired, c.Len())
		}
	}
}

func ofFollower(id int32, epoch int64) Options {
	return Options{Follower: true, Broker: Broker{id, epoch}}
}

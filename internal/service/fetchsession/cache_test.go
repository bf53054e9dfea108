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
		t.Errorf("%+v", got)
	}
}

func TestTheEpochWrapsAroundToOne(t *testing.T) {
	s := add(NewCache(1, time.Now), false)
	s.epoch = math.MaxInt32
	for _, epoch := range []int32{math.MaxInt32, 1, 2} {
		if code := s.Advance(epoch, false, false); code != wire.None {
			t.Errorf("epoch %d: %v", epoch, code)
		}
	}
}

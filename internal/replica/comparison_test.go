package replica

import (
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

func TestComparisonHoldsAppends(t *testing.T) {
	began := time.Unix(1000, 0)
	late := began.Add(comparisonWait)
	for name, test := range map[string]struct {
		isr      []int32
		alive    bool
		now      time.Time
		reported int64 // the follower's log end offset, or 0
		one, all bool
	}{
		"a live follower":                   {[]int32{1}, true, began, 0, true, true},
		"a dead follower":                   {[]int32{1}, false, began, 0, false, false},
		"a silent follower":                 {[]int32{1}, true, late, 0, false, false},
		"a silent member of the ISR":        {[]int32{1, 2}, true, late, 0, false, true},
		"a follower with the same log":      {[]int32{1, 2}, true, began, 5, false, false},
		"a late follower with more records": {[]int32{1}, true, late, 6, true, true},
	} {
		s := isrState{alive: func(int32) bool { return test.alive }}
		s.reset(1, []int32{1, 2}, test.isr, 1, began)
		c := comparison{until: late}
		if test.reported > 0 {
			c.report(offer{2, 3, test.reported}, 3, 5)
		}
		if one, all := c.holds(&s, false, test.now), c.holds(&s, true, test.now); one != test.one || all != test.all {
			t.Errorf("%s: holds acks=1: %t, acks=all: %t", name, one, all)
		}
	}
}

func TestComparisonPrefersTheLatestEpochOfAllLiveFollowers(t *testing.T) {
	now := time.Unix(1000, 0)
	var s isrState
	s.reset(1, []int32{1, 2, 3, 4}, []int32{1}, 1, now)
	c := comparison{until: now.Add(comparisonWait)}
	if c.report(offer{4, 2, 99}, 3, 5) {
		t.Error("a log that ends in an earlier epoch is an offer")
	}
	c.report(offer{2, 3, 20}, 3, 5)
	if o, ok := c.best(&s, now); ok {
		t.Errorf("chose %+v before follower 3 had reported", o)
	}
	c.report(offer{3, 4, 8}, 3, 5)
	if o, _ := c.best(&s, now); o.follower != 3 {
		t.Errorf("best offer = %+v, want that of follower 3", o)
	}
	s.commit([]int32{1, 2})
	if o, _ := c.best(&s, now); o.follower != 2 {
		t.Errorf("chose %+v over a member of the ISR", o)
	}
	if c.withdraw(3, false); !c.report(offer{3, 4, 8}, 3, 5) {
		t.Error("an interrupted offer cannot be repeated")
	}
	if c.withdraw(3, true); c.report(offer{3, 4, 8}, 3, 5) {
		t.Error("a rejected offer delays the follower again")
	}
}

func TestAdoptedBatchesMustContinueTheLog(t *testing.T) {
	batch := func(offset int64, epoch int32) []byte {
		b := record.NewBuilder(record.BatchOptions{BaseOffset: offset, LeaderEpoch: epoch})
		b.Append(0, nil, []byte("v"))
		set, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return set
	}
	for name, test := range map[string]struct {
		set  []byte
		want bool
	}{
		"later epochs":         {append(batch(5, 3), batch(6, 4)...), true},
		"no records":           {nil, false},
		"an earlier offset":    {batch(4, 3), false},
		"an earlier epoch":     {batch(5, 2), false},
		"a decreasing epoch":   {append(batch(5, 4), batch(6, 3)...), false},
		"the leader's own one": {batch(5, 6), false},
	} {
		if got := continues(test.set, wire.LogEnd{Epoch: 3, Offset: 5}, 6); got != test.want {
			t.Errorf("%s: continues = %t, want %t", name, got, test.want)
		}
	}
}

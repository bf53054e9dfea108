package rebuild

import (
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// storedOrders returns the topic of threeNodes as current metadata has it.
func storedOrders() StoredTopic {
	id, _ := wire.ParseUUID(firstID)
	partitions := map[int32]znode.Assignment{0: {Replicas: []int32{1, 2, 3}}, 1: {Replicas: []int32{3, 2}}}
	return StoredTopic{Assignment: znode.Topic{ID: id, Partitions: partitions}, Tiered: &znode.TieredTopic{Generation: 4}}
}

func reviewed(t *testing.T, stored StoredTopic, allowed bool) *Plan {
	p := NewPlan(threeNodes(), Options{Config: threeVoters(t), Existing: map[string]StoredTopic{"orders": stored}})
	p.FindTiered(t.Context(), storeWith(t, "cluster", firstID+"/4/0/catalog"), false)
	p.ReviewUpdates(allowed)
	return p
}

func TestACurrentTopicIsLeftAlone(t *testing.T) {
	p := reviewed(t, storedOrders(), true)
	if len(p.updates) > 0 {
		t.Errorf("reasons = %q, want none", p.updates[0].reasons)
	}
}

func TestAnOutdatedTopicIsNamed(t *testing.T) {
	for _, c := range []struct {
		want     string
		required bool
		outdate  func(*StoredTopic)
	}{
		{"created again", true, func(s *StoredTopic) { s.Assignment.ID = wire.NewUUID() }},
		{"off and on again", true, func(s *StoredTopic) { s.Tiered.Generation = 0 }},
		{"partitions [1] have replicas on other nodes", true, func(s *StoredTopic) { s.Assignment.Partitions[1].Replicas[0] = 1 }},
		{"turned on", false, func(s *StoredTopic) { s.Tiered = nil }},
		{"turned on", false, func(s *StoredTopic) { s.Tiered.Unused = true }},
		{"from 1 to 2 partitions", false, func(s *StoredTopic) { delete(s.Assignment.Partitions, 1) }},
	} {
		stored := storedOrders()
		c.outdate(&stored)

		p := reviewed(t, stored, false)
		findings := p.Warnings
		if c.required {
			findings = p.Obstacles
		}
		if !strings.Contains(strings.Join(findings, "\n"), c.want) {
			t.Errorf("obstacles = %q, warnings = %q, want %q", p.Obstacles, p.Warnings, c.want)
		}
		if len(p.updates) > 0 {
			t.Errorf("%s: the topic is updated, although that was not allowed", c.want)
		}

		if p = reviewed(t, stored, true); len(p.Obstacles) > 0 || len(p.updates) != 1 {
			t.Errorf("%s: obstacles = %q with %d updates, want none with 1", c.want, p.Obstacles, len(p.updates))
		}
	}
}

func TestAPendingDeletionSparesTheRecreatedTopic(t *testing.T) {
	stored := storedOrders()
	stored.Assignment.ID = wire.NewUUID()
	stored.Unfinished = true

	obsolete := reviewed(t, stored, true).updates[0].obsolete()
	if want := znode.DeleteTopicPath("orders"); !slices.Contains(obsolete, want) {
		t.Errorf("obsolete znodes = %q, want %s among them", obsolete, want)
	}
}

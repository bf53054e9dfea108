package registry

import (
	"testing"

	"barnabas/internal/registry/catalog"
	"barnabas/internal/zk/znode"
)

func TestWhatCountsAsALoss(t *testing.T) {
	intact := znode.Registry{TopicID: "a", IDSum: 12, HighestID: 10, EndOffset: 20}
	lost := znode.Registry{TopicID: "b", HighestID: 10, IDFloor: 10, LostIDSum: 12}
	longer := intact
	longer.EndOffset = 30
	mirrored := intact
	mirrored.Mirrored = true
	for name, c := range map[string]struct {
		before      znode.Registry
		topic       string
		seen        catalog.Usage
		floor, lost int
	}{
		"a new id":                      {intact, "a", catalog.Usage{HighestID: 11, IDSum: 13}, 0, 0},
		"a new, empty topic":            {intact, "b", catalog.Usage{}, 10, 12},
		"truncation in a small context": {intact, "a", catalog.Usage{HighestID: 10, IDSum: 11}, 10, 12},
		"another registry's deletion":   {intact, "a", catalog.Usage{HighestID: 9, IDSum: 11, Foreign: true}, 10, 0},
		"truncation after a takeover":   {longer, "a", catalog.Usage{HighestID: 9, IDSum: 11, Foreign: true}, 10, 12},
		"a mirror's truncation":         {mirrored, "a", catalog.Usage{HighestID: 5, IDSum: 5}, 10, 0},
		"a complete restore":            {intact, "b", catalog.Usage{HighestID: 10, IDSum: 12}, 0, 0},
		"new ids after a loss":          {lost, "b", catalog.Usage{HighestID: 20, IDSum: 20}, 10, 12},
		"a restore after a loss":        {lost, "c", catalog.Usage{HighestID: 10, IDSum: 12}, 10, 0},
		"a restore of an old snapshot":  {lost, "c", catalog.Usage{HighestID: 5, IDSum: 5}, 10, 12},
	} {
		seen := observation{Usage: c.seen, topicID: c.topic, end: 25}
		after := afterObserving(c.before, seen)
		if after.IDFloor != c.floor || after.LostIDSum != int64(c.lost) || after.HighestID < 10 {
			t.Errorf("%s: state after the observation = %+v, want id floor %d, lost id sum %d and a highest id of at least 10", name, after, c.floor, c.lost)
		}
		if again := afterObserving(after, seen); again != after {
			t.Errorf("%s: a second look gives %+v after %+v", name, again, after)
		}
	}
}

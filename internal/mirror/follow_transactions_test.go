package mirror

import (
	"testing"

	"barnabas/internal/cluster/metadata"
)

func TestCommitsAreRejectedOnlyWhileATopicFollows(t *testing.T) {
	for name, c := range map[string]struct {
		topic    topicNode
		link     linkNode
		rejected bool
	}{
		"following":             {topic: topicNode{State: Mirroring}, rejected: true},
		"paused":                {topic: topicNode{State: Mirroring}, link: linkNode{Paused: true}, rejected: true},
		"a new copy or restore": {topic: topicNode{State: Mirroring, Created: 1}},
		"finishing":             {topic: topicNode{State: Finishing}},
		"of a finished link":    {topic: topicNode{State: Mirroring}, link: linkNode{Finished: true}},
		"writable":              {topic: topicNode{State: Finished}},
	} {
		s := &Service{o: Options{Broker: &Broker{Metadata: metadata.New()}}}
		current := newState()
		current.topics["t"] = c.topic
		current.links[c.topic.Link] = c.link
		s.store.current.Store(current)
		if got := s.TakenOver("t"); got != c.rejected {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

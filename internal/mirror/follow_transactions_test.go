package mirror

import (
	"testing"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/mirror/state"
)

func TestCommitsAreRejectedOnlyWhileATopicFollows(t *testing.T) {
	for name, c := range map[string]struct {
		topic    state.TopicNode
		link     state.LinkNode
		rejected bool
	}{
		"following":             {topic: state.TopicNode{State: Mirroring}, rejected: true},
		"paused":                {topic: state.TopicNode{State: Mirroring}, link: state.LinkNode{Paused: true}, rejected: true},
		"a new copy or restore": {topic: state.TopicNode{State: Mirroring, Created: 1}},
		"finishing":             {topic: state.TopicNode{State: Finishing}},
		"of a finished link":    {topic: state.TopicNode{State: Mirroring}, link: state.LinkNode{Finished: true}},
		"writable":              {topic: state.TopicNode{State: Finished}},
	} {
		s := &Agent{view: &view{o: Options{Broker: &Broker{Metadata: metadata.New()}}}}
		current := state.NewTree()
		current.Topics["t"] = c.topic
		current.Links[c.topic.Link] = c.link
		s.store.current.Store(current)
		if got := s.TakenOver("t"); got != c.rejected {
			t.Errorf("%s: TakenOver = %t, want %t", name, got, c.rejected)
		}
	}
}

package mirror

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

func TestALinkForgetsOnlyTheTopicsThatNeitherClusterHas(t *testing.T) {
	const topic = "app.a"
	for _, c := range []struct {
		name   string
		change func(*aclWorld)
		kept   bool
	}{
		{"neither cluster has it", func(*aclWorld) {}, false},
		{"it was promoted", func(w *aclWorld) { w.promote(topic) }, true},
		{"the source has just created it again", func(w *aclWorld) { w.createOriginal(topic) }, true},
		{"the source hides it", func(w *aclWorld) { w.source.topics[topic] = SourceTopic{Err: wire.TopicAuthorizationFailed} }, true},
		{"the source does not respond", func(w *aclWorld) { w.source.topicsFail = true }, true},
		{"only the cache lacks it", func(w *aclWorld) {
			must(w.t, w.runner.manager.store.zk.EnsurePaths(w.t.Context(), znode.TopicPath(topic)))
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := mirroredWith(t, false)
			delete(w.source.topics, topic)
			c.change(w)
			w.deleteCopy(topic)

			if err := w.runner.forgetGone(t.Context(), &findings{}); (err != nil) != w.source.topicsFail {
				t.Errorf("error = %v, want one only if the source fails", err)
			}
			if _, kept := w.runner.manager.state().Topics[topic]; kept != c.kept {
				t.Errorf("the znode is kept = %t, want %t", kept, c.kept)
			}
		})
	}
}

func TestALinkThatHasForgottenAllItsTopicsCanBePromoted(t *testing.T) {
	w := newACLWorld(t, false)
	check := func() error {
		must(t, w.runner.forgetGone(t.Context(), &findings{}))
		return w.runner.checkPromotable(&findings{}, nil, "")
	}
	if check() == nil {
		t.Error("promoting a link that never had a topic: error = nil, want advice to check its pattern")
	}

	w.createOriginal("a")
	w.createCopy("a")
	delete(w.source.topics, "a")
	w.deleteCopy("a")
	if err := check(); err != nil {
		t.Errorf("promoting a link whose topics were deleted in both clusters: error = %v, want nil", err)
	}
}

package core

import (
	"testing"

	"barnabas/internal/zk/znode"
)

func TestAFailedCreationOfThePartitionsZnodeIsRetried(t *testing.T) {
	var w *world
	command(t, &w, "cluster 1,2")
	command(t, &w, "elect")
	w.set(znode.TopicPath("t"), `{"version":1,"partitions":{"0":[1,2],"1":[1,2]}}`)
	w.tree[znode.TopicPath("t")].sealed = true
	w.settle()
	if w.tree[znode.PartitionsPath("t")] != nil {
		t.Fatal("got a partitions znode, want its creation to fail")
	}

	w.tree[znode.TopicPath("t")].sealed = false
	command(t, &w, "up 3")
	for _, p := range w.m.topics["t"].ordered() {
		if p.state != partitionOnline {
			t.Errorf("state of %s = %v, want %v", p, p.state, partitionOnline)
		}
	}
}

package membership

import (
	"testing"

	"barnabas/internal/zk/znode"
)

func TestARemovedReplicaIsDeletedOnlyWithoutDoubt(t *testing.T) {
	all, self := []int32{1, 2, 3}, []int32{3}
	for name, tc := range map[string]struct {
		change func(*removalFacts)
		want   removalAction
	}{
		"the partition is healthy":  {func(*removalFacts) {}, removalDeletes},
		"the topic is deleted":      {func(f *removalFacts) { *f = removalFacts{hasLog: true, topicDeleted: true} }, removalDeletes},
		"it is assigned again":      {func(f *removalFacts) { f.assignment.Replicas = all }, removalIsVoid},
		"it is still being removed": {func(f *removalFacts) { f.assignment = &znode.Assignment{Replicas: all, Removing: self} }, removalWaits},
		"it is still being added":   {func(f *removalFacts) { f.assignment = &znode.Assignment{Replicas: all, Adding: self} }, removalWaits},
		"it is still in the ISR":    {func(f *removalFacts) { f.state.ISR = self }, removalWaits},
		"an unreadable assignment":  {func(f *removalFacts) { f.assignment = nil }, removalWaits},
		"an unreadable state":       {func(f *removalFacts) { f.state = nil }, removalWaits},
		"requests are on their way": {func(f *removalFacts) { f.announced = false }, removalWaits},
		"the partition is offline":  {func(f *removalFacts) { f.leaderLive = false }, removalSetsAside},
		"a possible loss":           {func(f *removalFacts) { f.possibleLoss = true }, removalSetsAside},
		"an unclean election":       {func(f *removalFacts) { f.state.RecoveryState = znode.Recovering }, removalSetsAside},
		"ZooKeeper was restored":    {func(f *removalFacts) { f.logEpoch = 6 }, removalSetsAside},
	} {
		f := removalFacts{
			broker: 3, hasLog: true, logEpoch: 2, leaderLive: true, announced: true,
			assignment: &znode.Assignment{Replicas: []int32{1, 2}},
			state:      &versionedState{Leader: 1, LeaderEpoch: 5, ISR: []int32{1, 2}},
		}
		tc.change(&f)
		if got := f.action(); got != tc.want {
			t.Errorf("%s: action %d, want %d", name, got, tc.want)
		}
	}
}

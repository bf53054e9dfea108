package core

import "testing"

func TestDisablingUncleanElectionsOutlastsTheTermInWhichItWasQueued(t *testing.T) {
	w := cluster(t, []string{"1,2,3", "unclean"})
	for _, line := range []string{"elect", "create t 2,3", "isr t-0 2"} {
		command(t, &w, line)
	}
	w.down(2)
	w.failover()
	w.step(UncleanElection{Enable: false})
	w.m.Stop(w.now, "the ZooKeeper session expired", nil)

	command(t, &w, "elect")
	if s := w.m.Stats(); s.UncleanElections != 0 || s.OfflinePartitions != 1 {
		t.Errorf("%d unclean elections, %d offline partitions", s.UncleanElections, s.OfflinePartitions)
	}
}

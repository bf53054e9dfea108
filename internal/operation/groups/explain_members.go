package groups

// workload is one member's backlog between two samples. Consumers take a large fetch of one partition
// at a time, so a partition's own progress says little while its owner works on another.
type workload struct {
	// isBusy is set if the member commits in a partition in which it has a backlog.
	isBusy                  bool
	lag, consumed, produced int64
}

// workloads returns those of the members by their ids. Partitions without an owner have the id "".
func workloads(movements []movement) map[string]workload {
	all := map[string]workload{}
	for _, m := range movements {
		if !m.before.available || !m.after.available {
			continue
		}
		// The member may have finished one partition's backlog just before the second sample.
		// A lag below what arrives meanwhile is only that between two commits.
		hasFinishedBacklog := m.committed() && m.before.lag() > m.produced()
		if !m.isBehind() && !hasFinishedBacklog {
			continue
		}
		w := all[m.after.Consumer]
		w.isBusy = w.isBusy || m.committed()
		w.lag += m.after.lag()
		w.produced += m.produced()
		if m.committed() {
			w.consumed += m.consumed()
		}
		all[m.after.Consumer] = w
	}
	return all
}

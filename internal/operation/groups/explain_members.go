package groups

// workload is one member's backlog between two samples. Consumers take a large fetch of one partition
// at a time, so a partition's own progress says little while its owner works on another.
type workload struct {
	// isBusy is set if the member commits in a partition in which it has a backlog.
	isBusy bool
	// hasMoreToDo is set if one of those partitions still has a backlog at the second sample.
	hasMoreToDo             bool
	lag, consumed, produced int64
}

// workloads returns those of the members by their ids. Partitions without an owner have the id "".
func workloads(movements []movement) map[string]workload {
	all := map[string]workload{}
	surplus := finishedSurplus(movements)

	for _, m := range movements {
		if !m.before.available || !m.after.available {
			continue
		}

		// The member may have finished one partition's backlog just before the second sample.
		// A lag below what arrives meanwhile is only that between two commits.
		hasFinishedBacklog := m.committed() && m.before.lag() > m.produced() && surplus[m.after.Consumer] > 0
		if !m.isBehind() && !hasFinishedBacklog {
			continue
		}

		w := all[m.after.Consumer]
		w.isBusy = w.isBusy || m.committed()
		w.hasMoreToDo = w.hasMoreToDo || m.committed() && m.isBehind()
		w.lag += m.after.lag()
		w.produced += m.produced()

		// Without a commit, retention can also advance the position, and that is not the member's work.
		if m.committed() {
			w.consumed += m.consumed()
		}
		all[m.after.Consumer] = w
	}
	return all
}

// finishedSurplus returns, for each member, by how much the first lag exceeds the new records in the partitions
// in which it has caught up. With sparse traffic, a single partition often has such a surplus by chance.
func finishedSurplus(movements []movement) map[string]int64 {
	surplus := map[string]int64{}
	for _, m := range movements {
		if m.before.available && m.after.available && m.committed() && !m.isBehind() {
			surplus[m.after.Consumer] += m.before.lag() - m.produced()
		}
	}
	return surplus
}

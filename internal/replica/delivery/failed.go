package delivery

import "errors"

// A record that runs out of attempts in a group without a dead-letter topic waits for one (invariant 15).
// It is Archiving like any other letter, and each sweep of Partition.forward ends with errNoLetterTopic.

var errNoLetterTopic = errors.New(`the group has no dead-letter topic; "barnabas share-groups create" gives it one`)

// dropDeleted finishes the failed records that the log has deleted, which nobody can replay.
func (p *Partition) dropDeleted(letters []Letter) {
	if !mayCheck(p.Replica) {
		return
	}

	logStart := p.Replica.Records().StartOffset()
	var gone []Range
	var count int64
	for _, l := range letters {
		if l.First < logStart {
			l.Last = min(l.Last, logStart-1)
			gone = append(gone, l.Range)
			count += l.Last - l.First + 1
		}
	}
	if count == 0 {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.deleted += count
	p.mu.w.archive(gone)
	p.changedLocked()
	p.wakeLocked()
}

// failedRecords describes the records of a group that wait for it to get a dead-letter topic.
type failedRecords struct {
	records int64
	stopped int // the partitions that have no room for more, and so deliver no new records
}

// failedByGroup returns the groups that have such records on this broker.
func (m *Manager) failedByGroup() map[string]failedRecords {
	failed := map[string]failedRecords{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, group := range m.mu.groups {
		for _, p := range group {
			c := p.config()
			p.mu.Lock()
			if errors.Is(p.mu.letterErr, errNoLetterTopic) {
				f := failed[name]
				f.records += p.mu.w.archiving
				if p.mu.w.isFull(c) {
					f.stopped++
				}
				failed[name] = f
			}
			p.mu.Unlock()
		}
	}
	return failed
}

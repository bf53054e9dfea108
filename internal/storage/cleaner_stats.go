package storage

import "time"

// CleanerStats is the state of compaction.
type CleanerStats struct {
	// SinceLastRun is the time since a thread last looked for a log to compact,
	// and MaxDirtyPercent the largest dirty share that it saw.
	SinceLastRun    time.Duration
	MaxDirtyPercent int
	Uncleanable     []Uncleanable // for each log directory
}

// Uncleanable counts the partitions whose compaction failed, and their dirty bytes.
type Uncleanable struct {
	Dir               string
	Partitions, Bytes int64
}

// CleanerStats returns false if the cleaner has never run.
func (m *Manager) CleanerStats() (CleanerStats, bool) {
	k := m.cleaner
	k.mu.Lock()
	defer k.mu.Unlock()
	s := CleanerStats{SinceLastRun: m.o.Now().Sub(k.mu.lastRun), MaxDirtyPercent: int(100 * k.mu.maxDirty)}
	for _, d := range m.dirs {
		u := Uncleanable{Dir: d.Path()}
		for l := range k.mu.uncleanable {
			if l.dir() == d {
				u.Partitions++
				u.Bytes += l.dirtyBytes()
			}
		}
		s.Uncleanable = append(s.Uncleanable, u)
	}
	return s, !k.mu.lastRun.IsZero()
}

// dirtyBytes is the size of a loaded log's inactive segments that await compaction.
func (l *Log) dirtyBytes() (n int64) {
	segments := l.segments.All()
	for i := 1; i < len(segments); i++ {
		if segments[i].Base > l.cleaned.Load() {
			n += segments[i-1].Size.Load()
		}
	}
	return n
}

package storage

import (
	"sort"

	"barnabas/internal/protocol/wire"
)

// GapReporter is a Peer that reports Log.GapsBeforeDamage, as of the last call of Compaction or later.
type GapReporter interface {
	GapsBeforeDamage() []wire.Gap
}

// GapsBeforeDamage returns the offsets just before damage that compaction has emptied.
// It does I/O only if a compacted log is damaged.
func (l *Log) GapsBeforeDamage() (gaps []wire.Gap) {
	damage, changes := l.Damage(), l.changes.Load()
	if len(damage) == 0 {
		return nil
	}
	from, cleaned := l.start.Load(), l.Compaction().Cleaned
	for _, d := range damage[:min(len(damage), wire.MaxGaps)] {
		empty := func(i int) bool {
			s, err := l.Read(from+int64(i), 1, d.First, true)
			defer s.Release()
			return err == nil && s.Len == 0
		}
		if n := int(d.First - from); n > 0 && d.First <= cleaned && empty(n-1) {
			gaps = append(gaps, wire.Gap{First: from + int64(sort.Search(n-1, empty)), End: d.First})
		}
		from = d.End
	}
	if l.changes.Load() != changes {
		return nil
	}
	return gaps
}

// skipPeerGap returns the offset up to which a peer has compacted everything from offset on,
// although it fails to serve that, or offset.
func (r *rewrite) skipPeerGap(offset int64) int64 {
	if r.splice == nil {
		return offset
	}
	for _, p := range r.peers {
		reporter, ok := p.(GapReporter)
		if !ok {
			continue
		}
		for _, g := range reporter.GapsBeforeDamage() {
			end := min(g.End, r.hole.end)
			if g.First <= offset && offset < end && r.checkHistory(p, offset) == nil && r.splice.admit(p, offset, end, nil) == nil {
				r.splice.noteGap(p, offset, g.End, end)
				return end
			}
		}
	}
	return offset
}

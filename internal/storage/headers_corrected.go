package storage

import (
	"fmt"
	"io"
	"slices"
)

// A batch in doubt is served, so a follower may have copied a wrong header before it was corrected.
// Nothing on that follower's disk shows it. So every peer is told to compare the corrected offsets,
// and they are saved until all have been.
const correctedLine = "corrected: %d %d\n" // first offset, end offset

// DoubtingPeer is a Peer that can be told to call [Log.DoubtRange].
type DoubtingPeer interface {
	Doubt(first, end int64) error
}

func (d *headerDoubts) allCorrected() []offsetRange {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.corrected)
}

func (d *headerDoubts) addCorrected(r offsetRange) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Contains(d.corrected, r) {
		d.corrected = append(d.corrected, r)
	}
}

func (d *headerDoubts) removeCorrected(r offsetRange) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.corrected = slices.DeleteFunc(d.corrected, func(o offsetRange) bool { return o == r })
}

func (l *Log) noteCorrected(r offsetRange) {
	l.doubts.addCorrected(r)
	l.queueComparison()
}

// announce tells the peers about the corrected offsets, and reports whether all have been told.
func (c *comparison) announce() (done bool) {
	l := c.log
	done = true
	for _, r := range l.doubts.allCorrected() {
		told := true
		for _, p := range c.peers {
			if d, ok := p.(DoubtingPeer); ok && r.end > l.start.Load() && d.Doubt(r.first, r.end) != nil {
				told = false
			}
		}
		if done = done && told; told {
			l.doubts.removeCorrected(r)
		}
	}
	return done
}

func (l *Log) appendCorrected(data []byte) []byte {
	for _, r := range l.doubts.allCorrected() {
		data = fmt.Appendf(data, correctedLine, r.first, r.end)
	}
	return data
}

func (l *Log) loadCorrected(text io.Reader) {
	for {
		var r offsetRange
		if _, err := fmt.Fscanf(text, correctedLine, &r.first, &r.end); err != nil {
			return
		}
		l.noteCorrected(r)
	}
}

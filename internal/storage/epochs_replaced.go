package storage

import (
	"fmt"
	"io"
	"slices"
)

// If the load replaces trusted epochs with those of the batches, the old ones remain evidence: they
// let a single peer overrule a batch. The peers may be down until the next restart, so they are
// saved for as long as anything is in doubt. An entry with the epoch -1 ends them.
const replacedLine = "replaced: %d %d\n" // epoch, start offset

// had reports whether an offset had an epoch in a checkpoint that was replaced.
func (d *headerDoubts) had(offset int64, epoch int32) bool {
	return epoch >= 0 && (epoch == d.replaced.forOffset(offset) || epoch == d.replacedEarlier.forOffset(offset))
}

// disputes reports whether a replaced checkpoint had seen a batch in another epoch, and did not
// merely lag. A peer that confirms such a batch may have copied it from this log.
func (d *headerDoubts) disputes(h headerEpoch) bool {
	old := d.oldestReplaced()
	was := old.forOffset(h.last)
	return was >= 0 && h.epoch >= 0 && (was > h.epoch || was < h.epoch && slices.ContainsFunc(old.all(), func(e epochStart) bool { return e.epoch >= 0 && e.start > h.last }))
}

// oldestReplaced returns the epochs that were replaced first.
func (d *headerDoubts) oldestReplaced() *epochs {
	if len(d.replacedEarlier.all()) > 0 {
		return &d.replacedEarlier
	}
	return &d.replaced
}

// endAt removes what replaced epochs say about the offsets from end on.
func (e *epochs) endAt(end int64) {
	e.truncateFromEnd(end)
	e.mu.Lock()
	defer e.mu.Unlock()
	if n := len(e.mu.entries); n > 0 && e.mu.entries[n-1].epoch >= 0 {
		e.mu.entries = append(slices.Clip(e.mu.entries), epochStart{-1, end})
	}
}

func (d *headerDoubts) truncateReplaced(end int64) {
	d.replaced.endAt(end)
	d.replacedEarlier.endAt(end)
}

func (d *headerDoubts) appendReplaced(data []byte) []byte {
	if d.empty() {
		return data
	}
	for _, e := range d.oldestReplaced().all() {
		data = fmt.Appendf(data, replacedLine, e.epoch, e.start)
	}
	return data
}

func (d *headerDoubts) loadReplaced(text io.Reader) {
	var loaded epochs
	for {
		var e epochStart
		if _, err := fmt.Fscanf(text, replacedLine, &e.epoch, &e.start); err != nil {
			d.replacedEarlier.copyFrom(&loaded)
			return
		}
		loaded.mu.entries = append(loaded.mu.entries, e)
	}
}

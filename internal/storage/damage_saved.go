package storage

import (
	"bytes"
	"fmt"
)

// Only a read or a scrub finds corrupt bytes. So that a restart does not end their repair and its
// alert, the damaged segments are listed in txnSumsFile, and inspected when the log loads.
const damagedLine = "damaged: %d\n" // base offset

func (l *Log) appendDamaged(data []byte) []byte {
	for _, s := range *l.segments.Load() {
		if s.damage.Load() != nil || l.state.Load() != loaded && l.wasDamaged(s) {
			data = fmt.Appendf(data, damagedLine, s.base)
		}
	}
	return data
}

// wasDamaged reports whether the saved txnSumsFile lists a segment. The caller holds maintenance.
func (l *Log) wasDamaged(s *segment) bool {
	return len(l.txnSums) > 0 && bytes.Contains(l.txnSums, fmt.Appendf(nil, damagedLine, s.base))
}

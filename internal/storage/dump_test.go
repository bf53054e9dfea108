package storage

import (
	"encoding/binary"
	"fmt"

	"barnabas/internal/storage/segment"
)

// dump shows the segments and producers of a log, for a failed run.
func (l *Log) dump() string {
	out := ""
	for _, p := range l.mu.producers.Describe() {
		out += fmt.Sprintf("producer %+v\n", p)
	}
	offs, _ := l.snapshots().Offsets()
	out += fmt.Sprintf("snapshots %v recovery %d\n", offs, l.recovery.Load())
	for _, s := range l.segments.All() {
		out += fmt.Sprintf("seg %d size %d max %d@%d known %v lastTime %d active %v\n", s.Base, s.Size.Load(), s.MaxTimestamp.Load(), s.MaxOffset.Load(), s.KnownMax.Load(), s.LastTimeEntry, s.Active.Load())
		var e [segment.TimeEntry]byte
		st := s.Times.State.Load()
		for i := 0; i < s.Times.Count(); i++ {
			s.Times.Entry(st, i, e[:])
			out += fmt.Sprintf("  time %d@%d\n", binary.BigEndian.Uint64(e[:]), s.Base+int64(binary.BigEndian.Uint32(e[8:])))
		}
		st = s.Offsets.State.Load()
		for i := 0; i < s.Offsets.Count(); i++ {
			s.Offsets.Entry(st, i, e[:])
			out += fmt.Sprintf("  offset %d@%d\n", s.Base+int64(binary.BigEndian.Uint32(e[:])), binary.BigEndian.Uint32(e[4:]))
		}
	}
	return out
}

package storage

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
)

// Another program can take the space that a trim has counted on.
func TestATrimThatRunsOutOfSpaceIsRepeated(t *testing.T) {
	for step, reached := 1, true; reached; step++ {
		reached = false
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			s := newStalledLog(t)
			s.l.SetConfig(topicConfig(t, "retention.ms", "1800000"))
			s.disk.free.Store(fullDiskFree)
			writes := 0
			s.beforeIO = func(op vfs.Op) error {
				if op != vfs.OpWrite {
					return nil
				}
				writes++
				if writes < step {
					return nil
				}
				reached = true
				return syscall.ENOSPC
			}
			s.m.Tick(s.c.advance(5 * time.Second))
			s.beforeIO = noIOFault
			for range 3 {
				s.m.Tick(s.c.advance(5 * time.Second))
			}
			must(t, s.l.Err())
			if base := s.l.segments.First().Base; base != stalledHighWatermark {
				t.Errorf("the first segment is at %d", base)
			}
			s.restart(func() {})
			s.scrub()
			s.wantDamage("")
			s.wantCommitted(stalledUncommitted)
		})
	}
}

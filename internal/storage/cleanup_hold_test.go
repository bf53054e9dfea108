package storage

import (
	"errors"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

func TestHoldKeepsValuesThatLaterRecordsReplace(t *testing.T) {
	c := newClock()
	m, l := compacted(t, c, vfs.NewMem())
	write := func(value string) {
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
		roll(t, l)
	}
	write("1")
	write("2")
	hold := l.Hold()
	write("3")
	cleanAll(t, m)
	if got := contents(t, l); got != "1:a=2 2:a=3" || hold.Compacted() != 2 {
		t.Fatalf("while held: %s, compacted up to %d", got, hold.Compacted())
	}
	hold.Lift()
	cleanAll(t, m)
	if got := contents(t, l); got != "2:a=3" || hold.Compacted() != 3 {
		t.Fatalf("once lifted: %s, compacted up to %d", got, hold.Compacted())
	}
}

func TestHoldKeepsDeletedRecordsFromAllButItsReader(t *testing.T) {
	for name, end := range map[string]func(*Log, *Hold){
		"lifted":       func(_ *Log, h *Hold) { h.Lift() },
		"replaced":     func(l *Log, _ *Hold) { l.Hold() },
		"low on space": func(l *Log, _ *Hold) { measureFree(l.dir(), lowSpace) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newClock()
			l := create(t, open(t, options(t, vfs.NewMem(), c)), nil)
			now := c.Now().UnixMilli()
			for range 3 {
				keyed(t, l, record.BatchOptions{}, now, "a", "1")
				roll(t, l)
			}
			must(t, l.RaiseStartOffset(1))
			hold := l.Hold()
			must(t, l.RaiseStartOffset(3))
			must(t, l.retain(now))
			if _, err := l.Read(1, 1000, 3, true); !errors.Is(err, ErrOffsetOutOfRange) {
				t.Fatalf("a client read below the start: %v", err)
			}
			if _, err := hold.Read(0, 1000, 3); !errors.Is(err, ErrOffsetOutOfRange) {
				t.Fatalf("read what was deleted before the hold: %v", err)
			}
			slice, err := hold.Read(1, 1000, 3)
			if err != nil || slice.Len == 0 {
				t.Fatalf("read %d bytes: %v", slice.Len, err)
			}
			slice.Release()

			end(l, hold)
			must(t, l.retain(now))
			if _, err := hold.Read(1, 1000, 3); !errors.Is(err, ErrOffsetOutOfRange) || hold.Active() {
				t.Fatalf("the records are still there: %v", err)
			}
		})
	}
}

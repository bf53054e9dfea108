package storage

import (
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// An abort that outlived its marker would hide the next transaction of its producer.
//
//race:off tries a fault at each step
func TestNoOrderOfRenamesGivesASegmentTheAbortsOfItsPredecessor(t *testing.T) {
	mem, c, rng := vfs.NewMem(), newClock(), seed(t)
	var crashes, crashesInRecovery []*vfs.Mem
	crashAtSyncs := func(mem *vfs.Mem, times int, into *[]*vfs.Mem) vfs.FS {
		return vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
			for i := 0; op == vfs.OpSyncDir && name == part && i < times; i++ {
				*into = append(*into, mem.CrashClone(vfs.ReorderRenames, rng))
			}
			return nil
		})
	}
	firstSegment := func(l *Log) (content string, aborts int) {
		list, err := l.AbortedTransactions(0, l.EndOffset())
		must(t, err)
		return string(readFile(t, l.dir().FS(), segmentFile(0))), len(list)
	}

	m, l := compacted(t, c, crashAtSyncs(mem, 24, &crashes), "delete.retention.ms", "0")
	keyed(t, l, ofProducer9, 1, "a", "aborted")
	mark(t, l, 9, false)
	keyed(t, l, record.BatchOptions{}, 1, "b", "v")
	more(t, m, l, c)
	crashes = nil

	// The passes remove the records, then the abort, and then the marker.
	abortsOf := map[string]int{}
	for range 4 {
		content, aborts := firstSegment(l)
		abortsOf[content] = aborts
		cleanAll(t, m)
		more(t, m, l, c)
	}
	if got := contents(t, l); strings.Contains(got, "marker") {
		t.Fatalf("log = %s, want the marker removed", got)
	}
	must(t, m.Close())

	check := func(fsys vfs.FS) {
		o := options(t, fsys, c)
		o.BootID = "another"
		after := open(t, o)
		defer func() { must(t, after.Close()) }()
		l, _ := after.Log(tp0)
		if content, aborts := firstSegment(l); aborts > abortsOf[content] {
			t.Fatalf("log %s has %d aborts, want %d", contents(t, l), aborts, abortsOf[content])
		}
	}
	for _, disk := range crashes {
		check(crashAtSyncs(disk, 1, &crashesInRecovery))
	}
	for _, disk := range crashesInRecovery {
		check(disk)
	}
}

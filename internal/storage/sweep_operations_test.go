package storage

import (
	"errors"
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// sweptOperation is something that a broker does to the log of newSweptReplica.
type sweptOperation struct {
	name   string
	config []string // of the topic

	crashed     bool                       // the previous run was killed
	changeFiles func(*testing.T, *vfs.Mem) // before the startup
	damaged     bool                       // changeFiles destroys records

	prepare func(*sweepRun) error // runs without faults
	run     func(*sweepRun) error // if nil, the operation is the startup

	// allows reports whether the operation may leave an outcome. The records are checked in any case.
	allows        func(sweepOutcome) bool
	setsAside     bool // what leaves the log must be in set-aside files
	deletesOldest bool // it frees space, and so must work without any
}

func sweptOperations() []sweptOperation {
	return slices.Concat(sweptStartsAndStops(), sweptRemovals(), sweptRewrites(), sweptPartitionChanges())
}

func sweptStartsAndStops() []sweptOperation {
	grow := func(r *sweepRun) error { return appendSwept(r.peer.t, r.l, sweptGrown) }
	return []sweptOperation{{
		name:   "startup",
		allows: sweepOutcome.whole,
	}, {
		name:    "recovery",
		crashed: true,
		changeFiles: func(t *testing.T, disk *vfs.Mem) {
			tear := func(b []byte) []byte { return append(b, b[:40]...) }
			patch(t, disk, segmentFile(30), tear)
			removeMatching(t, disk, "*.index", "*.snapshot", "*30.txnindex")
		},
		allows: sweepOutcome.whole,
	}, {
		name: "append",
		run: func(r *sweepRun) error {
			if err := grow(r); err != nil {
				return err
			}
			return r.l.checkpoint()
		},
		allows: func(o sweepOutcome) bool {
			return o.start == 0 && (o.end == sweptGrown || o.end >= sweptEnd && !o.succeeded)
		},
	}, {
		name:    "shutdown",
		prepare: grow,
		run:     func(r *sweepRun) error { return r.m.Close() },
		allows: func(o sweepOutcome) bool {
			mayLoseTail := o.powerLoss && !o.succeeded
			return o.start == 0 && (o.end == sweptGrown || o.end >= sweptEnd && mayLoseTail)
		},
	}}
}

func sweptRemovals() []sweptOperation {
	return []sweptOperation{{
		name:      "truncation",
		run:       func(r *sweepRun) error { return r.l.TruncateTo(13) },
		setsAside: true,
		allows: func(o sweepOutcome) bool {
			return o.start == 0 && (o.end == 13 || o.end > 13 && !o.succeeded)
		},
	}, {
		name:          "delete-records",
		deletesOldest: true,
		run: func(r *sweepRun) error {
			_, err := r.l.DeleteRecordsTo(17)
			_ = r.l.retain(r.c.Now().UnixMilli()) // the client has its response by now
			return err
		},
		allows: func(o sweepOutcome) bool {
			return o.end == sweptEnd && (o.start == 17 || o.start < 17 && !o.succeeded)
		},
	}, {
		name:          "expiry",
		deletesOldest: true,
		config:        []string{"retention.ms", "1000"},
		run:           func(r *sweepRun) error { return r.l.retain(r.c.advance(time.Hour).UnixMilli()) },
		allows: func(o sweepOutcome) bool {
			return o.end == sweptEnd && (o.start == sweptEnd || !o.succeeded)
		},
	}, {
		name:          "restart at the leader's start",
		deletesOldest: true,
		run:           func(r *sweepRun) error { return r.l.TruncateFullyAndStartAt(100) },
		allows: func(o sweepOutcome) bool {
			return o.start == 100 && o.end == 100 || o.end <= sweptEnd && !o.succeeded
		},
	}}
}

func sweptRewrites() []sweptOperation {
	repair := func(r *sweepRun) error { return r.m.Repair(r.l, []Peer{r.peer}) }
	inspect := func(r *sweepRun) error { return r.l.inspect(12) }
	return []sweptOperation{{
		name:   "compaction",
		config: []string{"cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "1", "segment.bytes", "1200"},
		run: func(r *sweepRun) error {
			// Tombstones and markers go in later passes than the records that they supersede.
			for range 4 {
				r.l.cleaned.Store(-1)
				r.m.cleaner.once(newCleanerRun(r.m.cleaner), r.c.advance(time.Second))
			}
			if r.l.cleaned.Load() < 0 {
				return errors.New("the last pass has failed")
			}
			return nil
		},
		allows: sweepOutcome.whole,
	}, {
		name: "repair of a corrupt batch",
		changeFiles: func(t *testing.T, disk *vfs.Mem) {
			patch(t, disk, segmentFile(12), func(b []byte) []byte { b[len(b)/2] ^= 1; return b })
		},
		damaged: true,
		prepare: inspect,
		run:     repair,
		allows:  sweepOutcome.whole,
	}, {
		name: "repair of a missing segment",
		changeFiles: func(t *testing.T, disk *vfs.Mem) {
			removeMatching(t, disk, layout.OffsetName(12, ".*"))
		},
		damaged: true,
		prepare: inspect,
		run:     repair,
		allows:  sweepOutcome.whole,
	}, {
		name: "trim",
		prepare: func(r *sweepRun) error {
			_, err := r.l.DeleteRecordsTo(15)
			return errors.Join(err, r.l.retain(r.c.Now().UnixMilli()), r.disk.SyncAll("/"))
		},
		run: func(r *sweepRun) error {
			measureFree(r.l.dir(), lowSpace)
			return r.l.retainWithin(expiry{ms: -1, bytes: -1, trims: true}, r.c.Now().UnixMilli())
		},
		allows: func(o sweepOutcome) bool {
			return o.start == 15 && o.end == sweptEnd && (o.firstBase == 15 || !o.succeeded)
		},
	}}
}

func sweptPartitionChanges() []sweptOperation {
	id := wire.UUID{1}
	return []sweptOperation{{
		name:        "creation",
		changeFiles: func(t *testing.T, disk *vfs.Mem) { must(t, disk.RemoveAll(part)) },
		run: func(r *sweepRun) error {
			l, err := r.m.Create(tp0, id, nil)
			if err != nil {
				return err
			}
			if err := appendSwept(r.peer.t, l, 2); err != nil {
				return err
			}
			return l.checkpoint()
		},
		allows: func(o sweepOutcome) bool {
			return o.start == 0 && (o.end == 2 && o.topicID == id || !o.succeeded)
		},
	}, {
		name: "deletion",
		changeFiles: func(t *testing.T, disk *vfs.Mem) {
			must(t, vfs.WriteFile(disk, segmentFile(0)+".0"+layout.HeldInfix+layout.CutSuffix, []byte("a last copy"), 0o644))
		},
		run: func(r *sweepRun) error {
			if err := r.m.Delete(tp0); err != nil {
				return err
			}
			err := r.m.SyncDeletions()
			r.m.dirs[0].removeDue(r.c.advance(time.Hour))
			return err
		},
		allows: func(o sweepOutcome) bool {
			return o.heldFiles > 0 && (o.gone || o.whole() && !o.succeeded)
		},
	}, {
		name: "setting a log aside",
		run: func(r *sweepRun) error {
			if _, err := r.m.SetAsideLog(r.l); err != nil {
				return err
			}
			return r.m.SyncDeletions()
		},
		allows: func(o sweepOutcome) bool { return o.whole() && (o.stray || !o.succeeded) },
	}}
}

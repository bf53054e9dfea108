package storage

import (
	"fmt"
	"path/filepath"
	"testing"

	"barnabas/internal/protocol/record"
)

func TestScrubbingKeepsFaultsInTransactionIndexesFromAddingUp(t *testing.T) {
	index := offsetName(0, txnIndexSuffix)
	for _, order := range [][]string{{index, txnSumsFile}, {txnSumsFile, index}} {
		for _, running := range []bool{false, true} {
			t.Run(fmt.Sprint(order, running), func(t *testing.T) {
				r := newTestReplica(t)
				r.produceTxn(1, 0, "aborted")
				mark(t, r.l, 1, false)
				roll(t, r.l)
				keyed(t, r.l, record.BatchOptions{}, 1, "last", "v")
				r.l.SetHighWatermark(r.l.EndOffset())
				r.restart(func() {})
				for _, name := range order {
					flip := func() { patch(t, r.fs, filepath.Join(part, name), func(b []byte) []byte { b[4] ^= 1; return b }) }
					if running {
						r.wantCommitted("map[last:2 v]")
						flip()
					} else {
						r.restart(flip)
					}
					r.scrub()
				}
				r.restart(func() {})
				must(t, r.l.ready())
				r.wantCommitted("map[last:2 v]")
			})
		}
	}
}

func TestScrubbingLeavesAnIdleTransactionalLogUnloaded(t *testing.T) {
	r := newTestReplica(t)
	for id := range int64(2) { // in an inactive segment, and in the active one
		r.produceTxn(id, 0, "aborted")
		if mark(t, r.l, id, false); id == 0 {
			roll(t, r.l)
		}
	}
	r.l.SetHighWatermark(r.l.EndOffset())
	r.restart(func() {})
	if r.scrub(); r.l.state.Load() != unloaded || r.m.ScrubStats()[0].Bytes < int64(len(r.bytes())) {
		t.Errorf("the log was loaded or not read: %+v", r.m.ScrubStats())
	}
	patch(t, r.fs, filepath.Join(part, offsetName(0, txnIndexSuffix)), func(b []byte) []byte { b[4] ^= 1; return b })
	if r.scrub(); r.l.state.Load() != loaded {
		t.Error("a corrupt transaction index did not load the log")
	}
}

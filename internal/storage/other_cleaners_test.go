package storage

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/storage/layout"
)

// openCompacted opens the closed replica's log as a compacted one, and returns the broker's log.
func (r *testReplica) openCompacted() *bytes.Buffer {
	out, o := new(bytes.Buffer), options(r.t, r.fs, r.c)
	o.Logger = slog.New(slog.NewTextHandler(out, nil))
	o.Topic = func(string) *config.Topic { return topicConfig(r.t, "cleanup.policy", "compact") }
	r.m = open(r.t, o)
	r.l, _ = r.m.Log(tp0)
	must(r.t, r.l.ready())
	return out
}

// Another broker's cleaner rewrites an index, and leaves its checksum in the manifest.
func TestAStaleChecksumIsNoCorruptTransactionIndex(t *testing.T) {
	for _, compacted := range []bool{true, false} {
		r := newTestReplica(t)
		var first int64
		for id := range int64(2) {
			first = r.l.Size()
			r.produceTxn(id, 0, "aborted")
			mark(t, r.l, id, false)
		}
		roll(t, r.l)
		must(t, r.m.Close())
		index := filepath.Join(part, layout.OffsetName(0, layout.TxnIndexSuffix))
		if compacted { // the first transaction is gone
			patch(t, r.fs, segmentFile(0), func(b []byte) []byte { return b[first:] })
			patch(t, r.fs, index, func(b []byte) []byte { return b[len(b)/2:] })
			removeMatching(t, r.fs, "*"+layout.DeletedSuffix, layout.OffsetName(0, layout.IndexSuffix), layout.OffsetName(0, layout.TimeIndexSuffix))
		} else {
			patch(t, r.fs, index, func(b []byte) []byte { return b[:len(b)/2] })
		}
		must(t, r.fs.SetModTime(segmentFile(0), time.Unix(1, 0)))
		out := r.openCompacted()
		r.l.SetHighWatermark(r.l.EndOffset())
		r.wantCommitted("map[]")
		r.scrub()
		if must(t, r.m.Close()); strings.Contains(out.String(), "corrupt transaction index") == compacted {
			t.Errorf(`compacted %t: log = %s, want "corrupt transaction index" only if not compacted`, compacted, out)
		}
	}
}

package storage

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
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

// The checksums are newer than the segment after a copy, or if they were saved before the index was read.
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
		index := filepath.Join(part, offsetName(0, txnIndexSuffix))
		if compacted { // the first transaction is gone
			patch(t, r.fs, segmentFile(0), func(b []byte) []byte { return b[first:] })
			patch(t, r.fs, index, func(b []byte) []byte { return b[len(b)/2:] })
			removeMatching(t, r.fs, manifestFile+"*", offsetName(0, indexSuffix), offsetName(0, timeIndexSuffix))
		} else {
			patch(t, r.fs, index, func(b []byte) []byte { return b[:len(b)/2] })
		}
		must(t, r.fs.SetModTime(segmentFile(0), time.Unix(1, 0)))
		out := r.openCompacted()
		r.l.SetHighWatermark(r.l.EndOffset())
		r.wantCommitted("map[]")
		r.scrub()
		if must(t, r.m.Close()); strings.Contains(out.String(), "corrupt transaction index") == compacted {
			t.Errorf("compacted %v:\n%s", compacted, out)
		}
	}
}

// Kafka has merged two segments, of which it kept no record of the second. cp -r followed.
func TestACopyWithoutTimesOfAnInterruptedCompactionIsComparedWithThePeers(t *testing.T) {
	for name, c := range map[string]struct {
		leftover, damage string
		checkpointed     bool
	}{
		"killed while cleaning": {leftover: offsetName(4, logSuffix+cleanedSuffix)},
		"killed after the swap": {leftover: offsetName(2, logSuffix+deletedSuffix)},
		"stopped":               {checkpointed: true},
		"no other broker":       {damage: "2-3"},
	} {
		// In the second log no cleaner can have removed the segment.
		for script, compared := range map[string]string{"a=1 b=1 | c=1 d=1 | c=2 d=2 | e=1": c.damage, "a=1 b=1 | c=1 d=1 | f=1 d=2 | e=1": "2-3"} {
			t.Run(name, func(t *testing.T) {
				r := scripted(t, script)
				must(t, r.m.Close())
				removeMatching(t, r.fs, offsetName(2, ".*"))
				if c.checkpointed {
					must(t, vfs.WriteFile(r.fs, "/d/"+logStartFile, []byte("0\n0\n"), 0o644))
				} else {
					remove(t, r.fs, filepath.Join("/d", cleanFile))
				}
				if c.leftover != "" {
					must(t, vfs.WriteFile(r.fs, filepath.Join(part, c.leftover), nil, 0o644))
				}
				for name := range list(t, r.fs, part) {
					must(t, r.fs.SetModTime(filepath.Join(part, name), time.Unix(1<<31, 123456789)))
				}
				r.openCompacted()
				r.wantDamage(c.damage)
				r.reload()
				r.wantDamage(c.damage)
				r.compareOnce(scripted(t, script))
				r.wantDamage(compared)
			})
		}
	}
}

func TestAPassReadsTheDigestsOnce(t *testing.T) {
	r := newTestReplica(t)
	for i := range 20 {
		keyed(t, r.l, record.BatchOptions{}, 1, "same", "v")
		keyed(t, r.l, record.BatchOptions{}, 1, string(rune('a'+i)), "v")
		roll(t, r.l)
	}
	must(t, r.m.Close())
	reads := 0
	r = r.reopenedOn(r.fs, vfs.NewFaulty(r.fs, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpOpen && filepath.Base(name) == offsetSumsFile {
			reads++
		}
		return nil
	}))
	r.l.SetConfig(topicConfig(t, unmerged...))
	r.l.SetHighWatermark(r.l.EndOffset())
	cleanAll(t, r.m)
	if r.scrub(); reads != 1 {
		t.Errorf("compaction and a scrub read the file %d times", reads)
	}
}

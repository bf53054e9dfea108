package storage

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/listing"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/race"
)

// journalAlways gives even the smallest manifest a journal.
func journalAlways(t *testing.T) {
	was := listing.JournalFrom
	listing.JournalFrom = 0
	t.Cleanup(func() { listing.JournalFrom = was })
}

func storedManifest(t *testing.T, fsys vfs.FS) segment.StoredManifest {
	t.Helper()
	stored, err := segment.ReadStoredManifest(fsys, part)
	must(t, err)
	return stored
}

// journaledReplica is a filledReplica with one more segment, which only its journal lists.
func journaledReplica(t *testing.T) (r *testReplica, journal string) {
	journalAlways(t)
	r = filledReplica(t)
	must(t, r.l.checkpoint())
	roll(t, r.l)
	must(t, r.l.checkpoint())
	stored := storedManifest(t, r.fs)
	if !stored.Journaled || len(stored.Manifest.Segments) != 6 {
		t.Fatalf("files = %v, want a journaled manifest of 6 segments", list(t, r.fs, part))
	}
	return r, filepath.Join(part, stored.OwnershipFile())
}

func TestCrashesAndRandomOperationsWithAJournal(t *testing.T) {
	journalAlways(t)
	t.Setenv("BARNABAS_RUNS", race.Sample("50", "5"))
	t.Run("model", TestRandomOperationsEqualANaiveLog)
	t.Run("transactions", TestProducersAndTransactionsAfterACrashAnywhere)
	t.Run("retention", TestPowerLossDuringRetentionLeavesASuffix)
	t.Run("truncation", TestPowerLossDuringTruncationLeavesAPrefix)
	t.Run("swaps", TestKillsAmidSwapsLeaveNoAbortedTransaction)
}

func TestASegmentThatOnlyTheJournalListsIsRepaired(t *testing.T) {
	r, _ := journaledReplica(t)
	appendPlain(t, r.l, 2, 1, "v")
	roll(t, r.l)
	must(t, r.l.checkpoint())
	r.kill(func() { remove(t, r.fs, segmentFile(100)) })
	must(t, r.l.ready())
	r.wantDamage("100-101")
	must(t, r.l.checkpoint())
	if storedManifest(t, r.fs).Journaled {
		t.Error("an import would not learn of the damage")
	}
}

func TestACleanShutdownLeavesNoJournal(t *testing.T) {
	r, journal := journaledReplica(t)
	r.restart(func() {
		stored := storedManifest(t, r.fs)
		if !stored.Owned || stored.Journaled || len(stored.Manifest.Segments) != 6 || list(t, r.fs, part)[filepath.Base(journal)] {
			t.Errorf("files = %v, want an owned manifest of 6 segments and no journal", list(t, r.fs, part))
		}
	})
}

func TestALogWhoseJournalIsCorruptOrGoneIsImported(t *testing.T) {
	for name, harm := range map[string]func(r *testReplica, journal string){
		"removed": func(r *testReplica, journal string) { remove(t, r.fs, journal) },
		"truncated": func(r *testReplica, journal string) {
			patch(t, r.fs, journal, func(b []byte) []byte { return b[:len(b)-1] })
		},
	} {
		for when, notice := range map[string]func(*testReplica){
			"restart": func(r *testReplica) { r.kill(func() {}) },
			"scrub":   func(r *testReplica) { r.scrub() },
		} {
			r, journal := journaledReplica(t)
			harm(r, journal)
			notice(r)
			r.wantServed(0)
			must(t, r.l.checkpoint())
			if stored := storedManifest(t, r.fs); !stored.Owned || len(stored.Manifest.Segments) != 6 {
				t.Errorf("%s, %s: files = %v, want an owned manifest of 6 segments", name, when, list(t, r.fs, part))
			}
		}
	}
}

func TestRetentionRemovesAJournalThatHasNoSpaceToGrow(t *testing.T) {
	r, _ := journaledReplica(t)
	replaceFS(t, r.l.dir(), vfs.NewFaulty(r.fs, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpWrite && strings.Contains(name, "barnabas") {
			return syscall.ENOSPC
		}
		return nil
	}))
	r.l.SetConfig(topicConfig(t, "retention.bytes", fmt.Sprint(r.l.Size()/2)))
	must(t, r.l.retain(r.c.Now().UnixMilli()))
	if storedManifest(t, r.fs).Owned || r.l.StartOffset() != 40 {
		t.Errorf("the log starts at %d, in a directory with %v", r.l.StartOffset(), list(t, r.fs, part))
	}
}

func TestAnIdleLogSavesItsManifestOnceThereIsSpaceAgain(t *testing.T) {
	r := filledReplica(t)
	must(t, r.l.checkpoint())
	r.m.Tick(r.c.advance(time.Minute)) // so that no checkpoint is pending
	measureFree(r.l.dir(), 0)
	r.l.SetConfig(topicConfig(t, "retention.bytes", fmt.Sprint(r.l.Size()/2)))
	must(t, r.l.retain(r.c.Now().UnixMilli()))
	start := r.l.StartOffset()
	if storedManifest(t, r.fs).Owned || start == 0 {
		t.Fatalf("the log starts at %d, in a directory with %v", start, list(t, r.fs, part))
	}
	r.l.SetConfig(topicConfig(t, "retention.ms", "-1"))
	measureFree(r.l.dir(), 1<<30)
	r.m.Tick(r.c.advance(time.Minute))
	r.kill(func() {})
	must(t, r.l.ready())
	if r.l.NeedsRepair() || r.l.StartOffset() != start {
		t.Errorf("the log starts at %d instead of %d, with damage %v", r.l.StartOffset(), start, r.l.Damage())
	}
}

func TestAJournalDoesNotGrowWithoutBound(t *testing.T) {
	r, _ := journaledReplica(t)
	for range 2 * listing.JournalSlack / 200 {
		appendPlain(t, r.l, 1, 1, "v")
		r.l.listing().SetDue(true)
		must(t, r.l.checkpoint())
	}
	if length := storedManifest(t, r.fs).Commit.Length; length > listing.JournalSlack/2 {
		t.Errorf("the journal has %d bytes", length)
	}
}

// Release 0.4.0 is this code without the journal: it removes that file, and reads the rest.
func TestEveryCrashDuringCompactionLeavesAManifestForThisReleaseAndTheLast(t *testing.T) {
	journalAlways(t)
	mem, rng, armed := vfs.NewMem(), seed(t), false
	var crashes []*vfs.Mem
	m, l := compacted(t, newClock(), vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		switch {
		case !armed:
		case strings.Contains(name, "barnabas"):
			crashes = append(crashes, mem.CrashClone(vfs.KillProcess, nil), mem.CrashClone(vfs.LoseSome, rng))
		case op == vfs.OpSyncDir || strings.HasSuffix(name, ".log.swap"): // LoseSome would split the rename of a segment
			crashes = append(crashes, mem.CrashClone(vfs.KillProcess, nil), mem.CrashClone(vfs.LoseUnsynced, nil))
		}
		return nil
	}), "segment.bytes", "400")
	defer m.Close()
	const segments = 6
	for i := range segments {
		keyed(t, l, record.BatchOptions{}, 1, fmt.Sprint("kept", i), "v")
		keyed(t, l, record.BatchOptions{}, 1, "superseded", fmt.Sprint(i))
		roll(t, l)
		must(t, l.checkpoint())
	}
	must(t, m.Checkpoint())
	armed = true
	cleanAll(t, m)
	armed = false
	for i, crashed := range crashes {
		if !storedManifest(t, crashed).Owned {
			t.Fatalf("crash %d: no manifest is owned among %v", i, list(t, crashed, part))
		}
		rolledBack := crashed.CrashClone(vfs.KillProcess, nil)
		removeMatching(t, rolledBack, manifest.JournalName("*"))
		for _, disk := range []*vfs.Mem{crashed, rolledBack} {
			after := reopenAfter(t, disk, l.Config())
			names := slices.Sorted(maps.Keys(list(t, disk, part)))
			quarantined := slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, layout.CutSuffix) })
			if after.NeedsRepair() || quarantined {
				t.Fatalf("crash %d: damage %v, in a directory with %v", i, after.Damage(), names)
			}
			if got := contents(t, after); strings.Count(got, "kept") != segments || !strings.HasSuffix(got, "superseded=5") {
				t.Fatalf("crash %d: the log has %s", i, got)
			}
		}
	}
}

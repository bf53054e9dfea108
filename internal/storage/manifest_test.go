package storage

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// takeAway removes the files of segments while the log is closed, and returns a function that puts them back.
func (r *testReplica) takeAway(bases ...int64) (putBack func()) {
	files := map[string][]byte{}
	for _, base := range bases {
		files[segmentFile(base)] = readFile(r.t, r.fs, segmentFile(base))
	}
	r.removeSegments(bases...)
	return func() {
		r.restart(func() {
			for name, data := range files {
				must(r.t, vfs.WriteFile(r.fs, name, data, 0o644))
			}
		})
	}
}

func (r *testReplica) wantServed(start int64) {
	r.t.Helper()
	must(r.t, r.l.ready())
	r.wantDamage("")
	if got := readAll(r.t, r.l, r.l.StartOffset(), 100, 1000); r.l.StartOffset() != start || len(got) != int(100-start) {
		r.t.Fatalf("%d records from offset %d, want all from %d", len(got), r.l.StartOffset(), start)
	}
}

func (r *testReplica) disown() { removeMatching(r.t, r.fs, "barnabas-owner.*") }

// absentPeer is a replica that is down.
type absentPeer struct{}

func (absentPeer) String() string                       { return "absent" }
func (absentPeer) Fetch(int64) ([]byte, error)          { return nil, errors.New("down") }
func (absentPeer) Compaction() (wire.Compaction, error) { return wire.Compaction{}, errors.New("down") }

func TestOldestSegmentsThatReturnAreServedAgain(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		r := filledReplica(t)
		r.l.SetConfig(topicConfig(t, "cleanup.policy", policy, "retention.ms", "-1"))
		putBack := r.takeAway(0, 20)
		must(t, r.repairFrom())
		for range 2 {
			r.m.Tick(r.c.advance(time.Hour))
			if r.wantServed(40); r.l.SharedStart() != 0 || list(t, r.fs, part)[filepath.Base(segmentFile(0))] {
				t.Fatalf("%s: other replicas are told the start offset %d, or a placeholder is left", policy, r.l.SharedStart())
			}
			r.reload()
		}
		putBack()
		r.wantServed(0)
	}
}

func TestOldestSegmentsThatReturnToAnotherReplicaAreCopied(t *testing.T) {
	r := filledReplica(t)
	r.takeAway(0)
	r.l.SetConfig(topicConfig(t, "retention.ms", "-1"))
	must(t, r.repairFrom())
	r.wantServed(20)
	if r.m.Tick(r.c.advance(time.Hour)); len(r.m.LogsToRepair()) != 1 {
		t.Fatal("it never asks the other replicas again")
	}
	must(t, r.repairFrom(filledReplica(t)))
	r.wantServed(0)
}

func TestReplicasServeFromTheOldestSegmentThatAnyHas(t *testing.T) {
	r, peer := filledReplica(t), filledReplica(t)
	must(t, peer.l.RaiseStartOffset(26))
	putBack := r.takeAway(0, 20, 40)
	must(t, r.repairFrom(peer))
	r.wantServed(26)
	r.reload()
	r.wantServed(26)
	putBack()
	must(t, r.l.ready())
	must(t, r.repairFrom(peer))
	r.wantServed(0)
}

func TestAMissingPrefixWaitsAMinuteForAnAbsentReplicaAndIsCopiedWhenItReturns(t *testing.T) {
	for _, restart := range []bool{false, true} {
		r := filledReplica(t)
		r.takeAway(0)
		_ = r.repairFrom(absentPeer{})
		r.wantDamage("0-19")
		r.c.advance(absentPeerWait)
		_ = r.repairFrom(absentPeer{})
		if r.wantServed(20); restart {
			r.reload()
		}
		if err := r.repairFrom(absentPeer{}); !errors.Is(err, ErrNoIntactCopy) || len(r.m.LogsToRepair()) != 1 {
			t.Fatalf("repair error = %v, logs to repair = %d; want ErrNoIntactCopy and 1", err, len(r.m.LogsToRepair()))
		}
		must(t, r.repairFrom(filledReplica(t)))
		r.wantServed(0)
		if r.reload(); r.l.NeedsRepair() {
			t.Error("it still needs a repair")
		}
	}
}

// Skipping the segment would make the other replica give up the only copy of its first records.
func TestAMissingPrefixOfWhichOnlyALaggingReplicaHasAPartWaitsForTheOperator(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		r, lagging := filledReplica(t), filledReplica(t)
		must(t, lagging.l.TruncateTo(10))
		r.l.SetConfig(topicConfig(t, "cleanup.policy", policy, "retention.ms", "-1"))
		r.takeAway(0)
		r.c.advance(time.Hour)
		if err := r.repairFrom(lagging); !errors.Is(err, ErrNoIntactCopy) {
			t.Fatalf("%s: the repair returns %v", policy, err)
		}
		r.wantDamage("0-19")
		r.l.AcceptLoss(wire.Loss{First: 0, End: 20})
		must(t, r.repairFrom(lagging))
		if r.wantDamage(""); len(readAll(t, r.l, 0, 100, 1000)) != 90 {
			t.Errorf("%s: want all records but those at 10-19", policy)
		}
	}
}

func TestRestoredSegmentsThatWereDeletedAreQuarantinedForGood(t *testing.T) {
	r := filledReplica(t)
	old := readFile(t, r.fs, segmentFile(0))
	must(t, r.l.RaiseStartOffset(20))
	r.m.Tick(r.c.advance(time.Hour))
	r.restart(func() { r.overwrite(0, old) })
	r.l.SetConfig(topicConfig(t, "retention.ms", "-1"))
	r.wantServed(20)
	if r.m.Tick(r.c.advance(10 * layout.KeepQuarantine)); !bytes.Equal(r.cutFiles(), old) {
		t.Errorf("files = %v, want the restored segments still quarantined", list(t, r.fs, part))
	}
}

func TestNewFileTimesExcuseNoMissingSegment(t *testing.T) {
	const script = "a=1 b=1 | c=1 a=2 | d=1 | e=1 | f=1"
	r, peer := scripted(t, script), scripted(t, script)
	r.compact(1)
	r.restart(func() {
		remove(t, r.fs, segmentFile(4))
		for name := range list(t, r.fs, part) {
			must(t, r.fs.SetModTime(filepath.Join(part, name), time.Now().Add(time.Hour)))
		}
	})
	must(t, r.l.ready())
	r.wantDamage("4-4")
	must(t, r.repairFrom(peer))
	if got := contents(t, r.l); !strings.Contains(got, "d") {
		t.Errorf(`records after the repair = %q, want "d" among them`, got)
	}
}

func TestAnImportCopiesBackWhatAPeerHasAndServesWithoutTheRest(t *testing.T) {
	for _, base := range []int64{0, 40} {
		for _, peerHasIt := range []bool{true, false} {
			r, peer := filledReplica(t), filledReplica(t)
			r.restart(func() { r.disown(); remove(t, r.fs, segmentFile(base)) })
			if !peerHasIt {
				peer.restart(func() { asKafkaLeftIt(t, peer.fs); remove(t, peer.fs, segmentFile(base)) })
			}
			must(t, r.l.ready())
			must(t, r.repairFrom(peer))
			if r.reload(); r.l.Damaged() || !bytes.Equal(r.bytes(), peer.bytes()) {
				t.Errorf("segment %d, peer has it %v: damage %v", base, peerHasIt, r.l.Damage())
			}
		}
	}
}

func TestAnImportedLogGetsItsHashesInTheBackground(t *testing.T) {
	r := newTestReplica(t)
	for i := range 40 {
		appendPlain(t, r.l, 1, r.c.Now().UnixMilli(), strings.Repeat(fmt.Sprint(i%10), 512<<10))
	}
	r.restart(func() { asKafkaLeftIt(t, r.fs) })
	must(t, r.l.ready())
	appendPlain(t, r.l, 1, r.c.Now().UnixMilli(), "new")
	for ticks := 0; r.l.segments.Active().Spans.Unhashed() > 0; ticks++ {
		if r.m.Tick(r.c.advance(time.Second)); ticks > 3 {
			t.Fatal("the hashes are incomplete")
		}
	}
	r.restart(func() { r.setEpochs(38, 1, 1) })
	r.scrub()
	r.wantDamage("32-39")
}

func TestAChangedSegmentIsRejectedAndRepaired(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*testReplica)
		damage string
	}{
		"same sizes":    {func(r *testReplica) { r.overwrite(20, otherSegment(t, 20, 10, "other")) }, "20-39"},
		"shorter":       {func(r *testReplica) { r.overwrite(20, otherSegment(t, 20, 4, "other")) }, "20-39"},
		"longer":        {func(r *testReplica) { r.overwrite(20, otherSegment(t, 20, 14, "another")) }, "20-39"},
		"earlier base":  {func(r *testReplica) { r.overwrite(20, otherSegment(t, 16, 10, "other")) }, "20-39"},
		"run of epochs": {func(r *testReplica) { r.setEpochs(23, 1, 1) }, "40-59"},
		"last epoch":    {func(r *testReplica) { r.setEpochs(49, 9) }, "80-99"},
		"last offset":   {func(r *testReplica) { r.flip(80, 8*(r.batchAt(80, 9)+5)) }, "98-99"},
		"appended bytes": {func(r *testReplica) {
			patch(t, r.fs, segmentFile(20), func(b []byte) []byte { return append(b, b...) })
		}, "40-39"},
	} {
		for _, killed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, killed), func(t *testing.T) {
				r, peer := filledReplica(t), filledReplica(t)
				if r.reload(); killed {
					r.kill(func() { c.change(r) })
				} else {
					r.restart(func() { c.change(r) })
				}
				if end, err := r.l.LogEnd(); err != nil || end.Offset != 100 || end.Epoch != 1 {
					t.Fatalf("the log ends at %+v, %v", end, err)
				}
				r.l.SetHighWatermark(100)
				for offset := int64(0); offset < 100; offset += 2 {
					got, _ := r.Fetch(offset)
					if want, _ := peer.Fetch(offset); !bytes.HasPrefix(want, got) {
						t.Fatalf("wrong bytes are served at offset %d", offset)
					}
				}
				if r.wantRepair(c.damage, peer); !bytes.Equal(r.bytes(), peer.bytes()) {
					t.Error("the repaired log differs from the peer's, want the same bytes")
				}
			})
		}
	}
}

func TestAForeignActiveSegmentIsQuarantined(t *testing.T) {
	for _, batches := range []int64{4, 10, 14} {
		r, other := filledReplica(t), otherSegment(t, 80, batches, "other")
		r.restart(func() { r.overwrite(80, other) })
		must(t, r.l.ready())
		if r.l.EndOffset() != 80 || !r.l.lostTail.atLeast(tailDropped) || !bytes.Equal(r.cutFiles(), other) {
			t.Errorf("%d batches: the log ends at %d", batches, r.l.EndOffset())
		}
	}
}

// Retention removes the files of a segment some time after the log start offset has passed it.
func TestAForeignSegmentBelowTheLogStartDoesNotBecomeTheLogEnd(t *testing.T) {
	for _, batches := range []int64{4, 10, 14} {
		r := filledReplica(t)
		r.l.SetHighWatermark(100)
		_, err := r.l.DeleteRecordsTo(80)
		must(t, err)
		r.restart(func() {
			r.overwrite(60, otherSegment(t, 85, batches, "other"))
			r.overwrite(80, otherSegment(t, 80, batches, "another"))
		})
		must(t, r.l.ready())
		if r.l.EndOffset() != 80 || !r.l.lostTail.atLeast(tailDropped) {
			t.Errorf("%d batches: the log ends at %d, want 80 and a dropped tail", batches, r.l.EndOffset())
		}
	}
}

func TestTruncationAndCompactionHideNoWrongHeader(t *testing.T) {
	r := filledReplica(t)
	r.restart(func() { r.setEpochs(40, 0, 0) })
	must(t, r.l.TruncateTo(90))
	r.scrub()
	r.wantDamage("80-89")

	r = scripted(t, "a=1 b=1 c=1 | a=2 | d=1")
	r.restart(func() { r.setEpochs(1, 1, 1) })
	r.l.SetHighWatermark(r.l.EndOffset())
	r.m.cleaner.once(newCleanerRun(r.m.cleaner), r.c.Now())
	r.wantDamage("0-2")
}

func TestAnUnlistedLastBatchWithAWrongHeaderWinsNoElectionAndIsFetchedAgain(t *testing.T) {
	for name, change := range map[string]func(record.Batch){
		"raised offset": func(b record.Batch) { b.SetBaseOffset(b.BaseOffset() + 64) },
		"raised epoch":  func(b record.Batch) { b.SetLeaderEpoch(9) },
		"lowered epoch": func(b record.Batch) { b.SetLeaderEpoch(0) },
	} {
		batches := history(t, "1133")
		r := unsyncedReplica(t, batches)
		r.l.dir().saveBegunEpochs()
		r.kill(func() { r.corruptBatch(batches[3], func(b []byte) { change(b) }) })
		for range 2 {
			if end, _ := r.l.LogEnd(); end.Offset != 8 || (end.Epoch != 3 && !r.l.DoubtsLastEpoch()) {
				t.Errorf("%s: the log ends at %+v", name, end)
			}
			r.reload()
		}
		if dropped, err := r.l.DropUnvalidated(); !dropped || err != nil || r.l.EndOffset() != 6 || r.l.LatestEpoch() != 3 {
			t.Errorf("%s: %v, %v; the log ends at %d", name, dropped, err, r.l.EndOffset())
		}
	}
}

func TestASmallLogWritesItsManifestOnlyAtShutdown(t *testing.T) {
	r := newTestReplica(t)
	if r.reload(); list(t, r.fs, part)[manifest.FileName] {
		t.Error("an empty log has a manifest")
	}
	appendPlain(t, r.l, 1, 1, "v")
	if must(t, r.l.checkpoint()); list(t, r.fs, part)[manifest.FileName] {
		t.Error("a checkpoint wrote the manifest of a small log, want it written only at shutdown")
	}
	r.restart(func() {})
	r.m.Tick(r.c.advance(time.Hour)) // removes *.deleted files
	if a, err := segment.Assess(r.fs, part, manifest.Directory{}); err != nil || !a.Owned || a.Manifest.End() != 1 {
		t.Errorf("directory after the shutdown = %+v, %v; want an owned manifest that ends at 1", a, err)
	}
}

func TestRetentionOnAFullDiskGivesUpOwnership(t *testing.T) {
	r := filledReplica(t)
	r.reload()
	measureFree(r.l.dir(), 0)
	r.l.SetConfig(topicConfig(t, "retention.bytes", fmt.Sprint(r.l.Size()/2)))
	must(t, r.l.retain(r.c.Now().UnixMilli()))
	r.kill(func() {
		if a, err := segment.Assess(r.fs, part, manifest.Directory{}); err != nil || a.Owned {
			t.Errorf("the outdated manifest is owned: %v", err)
		}
	})
	must(t, r.l.ready())
	must(t, r.repairFrom())
	r.wantServed(40)
}

func TestTheManifestCorrectsATopicID(t *testing.T) {
	r, id := filledReplica(t), wire.NewUUID()
	must(t, r.l.SetTopicID(id))
	for _, text := range []string{"garbage", string(metafile.EncodeTopicID(wire.NewUUID()))} {
		r.restart(func() {
			patch(t, r.fs, filepath.Join(part, layout.PartitionFile), func([]byte) []byte { return []byte(text) })
		})
		if r.l.CorrectedTopicID(wire.NewUUID()) == id || r.l.CorrectedTopicID(id) != id {
			t.Errorf("partition.metadata %q: topic id = %s, want it corrected to %s only on request for that id", text, r.l.TopicID(), id)
		}
	}
}

func TestRecoveryIndexesTheListedBatchesAndTheLaterOnes(t *testing.T) {
	r := newTestReplica(t)
	add := func(timestamp int64) {
		_, err := r.l.Append(AppendRequest{Records: plain(t, 1, timestamp, strings.Repeat("v", 5000)), LogAppendTime: -1})
		must(t, err)
	}
	for i := range int64(6) {
		if add(100 + i); i == 2 {
			r.reload()
		}
	}
	r.kill(func() { remove(t, r.fs, filepath.Join(filepath.Dir(part), layout.RecoveryPointFile)) })
	must(t, r.l.ready())
	if s := r.l.segments.First(); s.Offsets.Count() != 5 || s.Times.Count() != 5 {
		t.Errorf("%d offset entries and %d time entries, want 5 each", s.Offsets.Count(), s.Times.Count())
	}
}

func TestALastSegmentThatLacksABatchInItsMiddleIsDamaged(t *testing.T) {
	r, peer := filledReplica(t), filledReplica(t)
	r.restart(func() {
		data := readFile(t, r.fs, segmentFile(80))
		r.overwrite(80, slices.Delete(data, len(data)/10, 2*len(data)/10))
	})
	must(t, r.l.ready())
	if !r.l.Damaged() {
		t.Fatal("the log is served with a gap")
	}
	r.wantRepairedFrom(peer)
}

// offlinePeer has a failed log directory.
type offlinePeer struct{ absentPeer }

func (offlinePeer) Fetch(int64) ([]byte, error) { return nil, ErrPeerDamaged }

func TestAReplicaWithAnOfflineDirectoryMayHaveTheMissingPrefix(t *testing.T) {
	r := filledReplica(t)
	r.removeSegments(0, 20)
	if err := r.repairFrom(offlinePeer{}); !errors.Is(err, ErrNoIntactCopy) || r.l.StartOffset() != 0 || !r.l.StartMayRise() {
		t.Errorf("repair error = %v, start offset = %d; want ErrNoIntactCopy, and a start of 0 that may rise", err, r.l.StartOffset())
	}
}

func TestSkippedSegmentsCanBeDeleted(t *testing.T) {
	r, peer := filledReplica(t), filledReplica(t)
	r.removeSegments(0, 20)
	must(t, r.repairFrom())
	must(t, r.l.RaiseStartOffset(40))
	r.kill(func() {})
	must(t, r.l.ready())
	if must(t, r.repairFrom(peer)); r.l.StartOffset() != 40 || r.l.SharedStart() != 40 {
		t.Errorf("the log starts at %d, and tells other replicas %d", r.l.StartOffset(), r.l.SharedStart())
	}
}

func TestAReplicaThatStartsAfterItsLeadersSkippedSegmentsCopiesThemLater(t *testing.T) {
	r, peer := newTestReplica(t), filledReplica(t)
	must(t, r.l.SkipTo(40, 0, nil))
	_, err := r.l.AppendFollower(slices.Concat(readFile(t, peer.fs, segmentFile(40)), readFile(t, peer.fs, segmentFile(60)), readFile(t, peer.fs, segmentFile(80))))
	must(t, err)
	r.l.SetHighWatermark(100)
	r.kill(func() {})
	if must(t, r.l.ready()); r.l.StartOffset() != 40 || r.l.SharedStart() != 0 {
		t.Fatalf("the log starts at %d, and tells other replicas %d", r.l.StartOffset(), r.l.SharedStart())
	}
	if must(t, r.repairFrom(peer)); r.l.StartOffset() != 0 || !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Errorf("the log starts at %d, and has %d of %d bytes", r.l.StartOffset(), len(r.bytes()), len(peer.bytes()))
	}
}

func TestAnAcceptedLossSparesASegmentThatWasPutBackMeanwhile(t *testing.T) {
	r := filledReplica(t)
	data := readFile(t, r.fs, segmentFile(40))
	r.removeSegments(40)
	r.overwrite(40, data)
	r.acceptLoss(40, 60, 0)
	if err := r.repairFrom(); err == nil || !strings.Contains(err.Error(), "restart the broker") {
		t.Errorf(`repair error = %v, want "restart the broker"`, err)
	}
	r.reload()
	r.wantServed(0)
}

func TestSkippedSegmentsThatAReplicaHasInPartLeaveAGap(t *testing.T) {
	r, peer := filledReplica(t), filledReplica(t)
	must(t, peer.l.TruncateTo(10))
	r.removeSegments(0, 20)
	must(t, r.repairFrom())
	r.l.AskForSkipped()
	if must(t, r.repairFrom(peer)); r.l.Damaged() || r.l.StartOffset() != 0 || !bytes.HasPrefix(r.bytes(), peer.bytes()) {
		t.Errorf("the log starts at %d, with the damage %v", r.l.StartOffset(), r.l.Damage())
	}
}

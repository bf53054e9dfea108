package storage

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
)

// fileOfRelease13 returns a redo file whose second round has one write of a block for each payload.
func fileOfRelease13(payloads ...[]byte) []byte {
	const size, blocks = 4096, 16
	file := make([]byte, blocks*size)
	for place := range blocks {
		block, number := file[place*size:][:size], place
		if place < len(payloads) {
			number += blocks
			binary.BigEndian.PutUint16(block[20:], uint16(copy(block[22:], payloads[place])))
		}
		binary.BigEndian.PutUint32(block[4:], blocks)
		binary.BigEndian.PutUint64(block[8:], uint64(number))
		binary.BigEndian.PutUint16(block[18:], 1)
		binary.BigEndian.PutUint32(block, crc32.Checksum(block[4:], crc32.MakeTable(crc32.Castagnoli)))
	}
	return file
}

func emptyFileOfRelease13() []byte { return fileOfRelease13() }

// convertToRelease13 gives a crashed disk the redo file and the marker that release 0.13.0 would have left.
func convertToRelease13(t *testing.T, disk *vfs.Mem) {
	var payloads [][]byte
	_, err := redo.Current.Read(disk, testRedoPath, func(e redo.Entry, data []byte) error {
		payloads = append(payloads, append(e.Append(nil, len(data))[:e.Size(0)], data...))
		return nil
	})
	must(t, err)
	must(t, vfs.WriteFile(disk, redo.Release13.Path("/d"), fileOfRelease13(payloads...), 0o644))
	must(t, disk.Remove(testRedoPath))
	for name := range list(t, disk, "/d/t-0") {
		if strings.HasPrefix(name, layout.RedoMarkerPrefix) {
			must(t, disk.Rename("/d/t-0/"+name, "/d/t-0/"+name+layout.DeletedSuffix))
		}
	}
}

// heldValues returns the records of the held set-aside files that a start leaves.
func heldValues(t *testing.T, o Options) (values []string) {
	m := open(t, o)
	defer m.Close()
	for _, f := range m.HeldSetAside() {
		for _, b := range intactBatches(readFile(t, o.FS, f.Path)) {
			must(t, b.Each(0, func(r *record.Record) error {
				values = append(values, string(r.Value))
				return nil
			}))
		}
	}
	return values
}

func TestWhatAStartDoesWithTheRedoFile(t *testing.T) {
	const firstSegment = "/d/t-0/00000000000000000000.log"
	addMarker := func(suffix string) func(*testing.T, *vfs.Mem) {
		return func(t *testing.T, disk *vfs.Mem) {
			must(t, vfs.WriteFile(disk, "/d/t-0/"+layout.RedoMarkerPrefix+"0000000000000001"+suffix, nil, 0o644))
		}
	}
	deleteLeftovers := func(t *testing.T, disk *vfs.Mem) { removeDeleted(t, disk) }
	addFileOfRelease13 := func(t *testing.T, disk *vfs.Mem) {
		must(t, vfs.WriteFile(disk, redo.Release13.Path("/d"), emptyFileOfRelease13(), 0o644))
	}
	rewrite := func(values ...string) func(*testing.T, *vfs.Mem) {
		return func(t *testing.T, disk *vfs.Mem) {
			var segment []byte
			for offset, value := range values {
				batch := record.Batch(plain(t, 1, 0, value))
				batch.SetBaseOffset(int64(offset))
				segment = append(segment, batch...)
			}
			must(t, vfs.WriteFile(disk, firstSegment, segment, 0o644))
		}
	}
	compactToOneBatch := func(t *testing.T, disk *vfs.Mem) {
		patch(t, disk, firstSegment, func(b []byte) []byte { record.Batch(b).SetBaseOffset(2); return b })
	}
	roll := func(t *testing.T, disk *vfs.Mem) {
		must(t, vfs.WriteFile(disk, "/d/t-0/"+layout.OffsetName(1, layout.LogSuffix), nil, 0o644))
	}
	both := []string{"second", "third"}

	type changes = []func(*testing.T, *vfs.Mem)
	for name, c := range map[string]struct {
		changes changes
		end     int64
		held    []string
	}{
		"*.deleted is deleted":                  {changes{deleteLeftovers}, 3, nil},
		"two markers":                           {changes{addMarker("")}, 1, both},
		"a marker of 0.13.0 beside ours":        {changes{addMarker(".deleted")}, 3, nil},
		"beside a file of 0.13.0":               {changes{addFileOfRelease13}, 1, both},
		"another batch at the position":         {changes{rewrite("first", "SECOND")}, 2, both},
		"a batch across the position":           {changes{rewrite("a longer first one")}, 1, both},
		"a higher offset before the position":   {changes{compactToOneBatch}, 3, both},
		"a later segment has the offsets":       {changes{roll}, 1, both},
		"0.13.0's file":                         {changes{convertToRelease13}, 3, nil},
		"0.13.0's file, with two markers":       {changes{convertToRelease13, addMarker(".deleted")}, 3, nil},
		"0.13.0's file, without *.deleted":      {changes{convertToRelease13, deleteLeftovers}, 1, both},
		"0.13.0's file, on a compacted segment": {changes{convertToRelease13, addMarker(".deleted"), compactToOneBatch}, 3, both},
	} {
		t.Run(name, func(t *testing.T) {
			b := newRedoBroker(t)
			appendPlain(t, b.l, 1, 0, "third")
			b.disk = b.disk.CrashClone(vfs.LoseUnsynced, nil)
			for _, change := range c.changes {
				change(t, b.disk)
			}
			must(t, b.disk.SyncAll("/"))

			b.wantAfterPowerLoss(c.end, c.held != nil)
			disk := b.disk.CrashClone(vfs.LoseUnsynced, nil)
			if got := heldValues(t, fsyncing(t, allTopics, disk, b.clock)); !slices.Equal(got, c.held) {
				t.Errorf("set aside %q, want %q", got, c.held)
			}
		})
	}
}

func TestTheRecordsOfAMissingDirectoryAreSetAsideWhileItIsAssigned(t *testing.T) {
	for name, c := range map[string]struct {
		crash    vfs.Crash
		movedTo  string
		assigned bool
		held     []string
	}{
		"assigned":                 {vfs.LoseUnsynced, "/away", true, []string{"second"}},
		"deleted or reassigned":    {vfs.LoseUnsynced, "/away", false, nil},
		"in the same page cache":   {vfs.KillProcess, "/away", true, nil},
		"in another log directory": {vfs.LoseUnsynced, "/e/t-0", true, []string{"second"}},
	} {
		t.Run(name, func(t *testing.T) {
			disk := newRedoBroker(t).disk.CrashClone(c.crash, nil)
			must(t, disk.Mkdir("/e", 0o755))
			must(t, disk.Rename("/d/t-0", c.movedTo))
			o := fsyncing(t, allTopics, disk, newClock())
			o.Dirs = redoDirs
			o.Assigned = func(wire.TopicPartition, wire.UUID) bool { return c.assigned }
			if got := heldValues(t, o); !slices.Equal(got, c.held) {
				t.Errorf("set aside %q, want %q", got, c.held)
			}
		})
	}
}

func TestAnInterruptedStartSetsRecordsAsideOnce(t *testing.T) {
	b := newRedoBroker(t)
	disk := b.disk.CrashClone(vfs.LoseUnsynced, nil)
	removeMarkers(t, disk)
	var crashes []*vfs.Mem
	must(t, open(t, fsyncing(t, allTopics, vfs.NewFaulty(disk, func(vfs.Op, string, int) error {
		crashes = append(crashes, disk.CrashClone(vfs.LoseUnsynced, nil))
		return nil
	}), b.clock)).Close())

	for i, crashed := range crashes {
		if got := heldValues(t, fsyncing(t, allTopics, crashed, b.clock)); !slices.Equal(got, []string{"second"}) {
			t.Fatalf("after a power loss at call %d: set aside %q, want the second record", i, got)
		}
	}
}

func TestATornWriteOfTheRedoFileLeavesNoSignOfLoss(t *testing.T) {
	b, rng := newRedoBroker(t), seed(t)
	var crashes []*vfs.Mem
	b.intercept(func(op vfs.Op, name string, _ int) error {
		for i := 0; op == vfs.OpSync && name == testRedoPath && i < 40; i++ {
			crashes = append(crashes, b.disk.CrashClone(vfs.ReorderRenames, rand.New(rand.NewPCG(rng.Uint64(), 0))))
		}
		return nil
	})
	idle, err := b.m.Create(wire.TopicPartition{Topic: "idle"}, wire.UUID{}, nil)
	must(t, err)
	appendPlain(t, idle, 1, 0, "first")
	appendPlain(t, b.l, 1, 0, strings.Repeat("v", 20_000))

	for _, disk := range crashes {
		o := fsyncing(t, allTopics, disk, b.clock)
		survey, err := TakeSurvey(disk, o.Dirs, o.BootID)
		must(t, err)
		m := open(t, o)
		if loss := survey.Loss(m, idle.tp, wire.UUID{}); loss.Reason != "" {
			t.Errorf("loss of a log that was not written = %+v, want none", loss)
		}
		must(t, m.Close())
	}
}

func TestAStartOnAFullDiskLeavesNoSignOfLoss(t *testing.T) {
	b := newRedoBroker(t)
	b.disk = b.disk.CrashClone(vfs.LoseUnsynced, nil)
	full := vfs.NewFaulty(b.disk, func(op vfs.Op, name string, n int) error {
		if op == vfs.OpWrite && n > 0 && strings.Contains(name, layout.HighWatermarkFile) {
			return syscall.ENOSPC
		}
		return nil
	})
	defer open(t, fsyncing(t, allTopics, full, b.clock)).Close()
	if marks := string(readFile(t, b.disk, "/d/"+layout.HighWatermarkFile)); !strings.Contains(marks, "#redo") {
		t.Fatalf("the checkpoint is %q, want it to have kept #redo", marks)
	}
	b.wantAfterPowerLoss(2, false)
}

func TestAMissingLogIsALossOnlyIfItMayHaveHadARecord(t *testing.T) {
	for name, c := range map[string]struct {
		records     int
		interrupted bool // a start between the crash and the one that judges
		distrust    func(Survey)
		lost        bool
	}{
		"just created":               {distrust: func(Survey) {}},
		"with a record":              {records: 1, distrust: func(Survey) {}, lost: true},
		"after an interrupted start": {records: 1, interrupted: true, distrust: func(Survey) {}, lost: true},
		"after a change of log.dirs": {distrust: Survey.DistrustListings, lost: true},
		"on a restored disk":         {distrust: func(s Survey) { s.Distrust("/d", "restored") }, lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			disk, clock := vfs.NewMem(), newClock()
			first := open(t, fsyncing(t, allTopics, disk, clock))
			defer first.Close()
			l := create(t, first, nil)
			for range c.records {
				appendPlain(t, l, 1, 0, "v")
			}
			disk = disk.CrashClone(vfs.LoseUnsynced, nil)
			must(t, disk.RemoveAll("/d/t-0"))
			o := fsyncing(t, allTopics, disk, clock)
			if c.interrupted {
				must(t, open(t, o).Close())
			}

			survey, err := TakeSurvey(disk, o.Dirs, o.BootID)
			must(t, err)
			c.distrust(survey)
			m := open(t, o)
			defer m.Close()
			if loss := survey.Loss(m, tp0, wire.UUID{}); loss.MayBeAcknowledged() != c.lost {
				t.Errorf("loss = %+v, want a report: %t", loss, c.lost)
			}
		})
	}
}

func TestErasingCostsNoMoreThanTheWritesThatItErases(t *testing.T) {
	const minutes, page = 30, 4096
	for name, c := range map[string]struct {
		expiringIsWritten bool
		mostErased        int64
	}{
		"the written topic expires": {true, minutes * 60 * page},
		"another topic expires":     {false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			disk, clock := vfs.NewMem(), newClock()
			var written atomic.Int64
			o := fsyncing(t, allTopics, vfs.NewFaulty(disk, func(op vfs.Op, name string, n int) error {
				if op == vfs.OpWrite && name == testRedoPath {
					written.Add(int64(n))
				}
				return nil
			}), clock)
			o.RedoBytes = 16 << 20
			m := open(t, o)
			defer m.Close()
			useRedo(m)
			written.Store(0)

			short := topicConfig(t, "segment.ms", "60000", "retention.ms", "120000")
			expiring, err := m.Create(wire.TopicPartition{Topic: "expiring"}, wire.UUID{}, short)
			must(t, err)
			busy := expiring
			if !c.expiringIsWritten {
				busy = create(t, m, topicConfig(t, "retention.ms", "-1"))
			}
			for second := range minutes * 60 {
				now := clock.advance(time.Second)
				appendPlain(t, busy, 1, now.UnixMilli(), fmt.Sprintf("<%d>", second))
				if second%60 == 0 && busy != expiring {
					appendPlain(t, expiring, 1, now.UnixMilli(), strings.Repeat("too large for an entry", 4000))
				}
				expiring.SetHighWatermark(expiring.EndOffset())
				m.Tick(now)
			}

			if expiring.StartOffset() == 0 {
				t.Fatal("nothing has expired")
			}
			if erased := written.Load() - minutes*60*page; erased > c.mostErased {
				t.Errorf("erasing has written %d bytes, want at most %d", erased, c.mostErased)
			}
			if has := strings.Contains(string(readFile(t, disk, testRedoPath)), "<30>"); has == c.expiringIsWritten {
				t.Errorf("the file has a record of the first minute = %t, want %t", has, !has)
			}
			after := open(t, fsyncing(t, allTopics, disk.CrashClone(vfs.LoseUnsynced, nil), clock))
			defer after.Close()
			l, _ := after.Log(busy.tp)
			if got := slices.Max(slices.Collect(maps.Keys(valuesOf(t, l)))); got != minutes*60-1 {
				t.Errorf("last offset after a power loss = %d, want %d", got, minutes*60-1)
			}
		})
	}
}

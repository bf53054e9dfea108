package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// indexedReplica has an inactive and an active segment with several index entries each, and
// returns the second one's base offset.
func indexedReplica(t *testing.T) (*testReplica, int64) {
	r := newTestReplica(t)
	for i := range 12 {
		if appendPlain(t, r.l, 3, int64(1000+i), strings.Repeat("v", 1500)); i == 5 {
			roll(t, r.l)
		}
	}
	r.l.SetHighWatermark(r.l.EndOffset())
	r.restart(func() {})
	return r, 18
}

func TestScrubbingRebuildsCorruptIndexes(t *testing.T) {
	for _, suffix := range []string{layout.IndexSuffix, layout.TimeIndexSuffix} {
		for _, x := range []struct{ active, running bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
			t.Run(fmt.Sprint(suffix, x), func(t *testing.T) {
				for at := range 2 * segment.OffsetEntry {
					r, base := indexedReplica(t)
					if !x.active {
						base = 0
					}
					name := filepath.Join(part, layout.OffsetName(base, suffix))
					want, err := vfs.ReadFile(r.fs, name, 1<<20)
					must(t, err)
					if r.scrub(); r.l.state.Load() != unloaded {
						t.Fatal("intact indexes loaded the log")
					}
					if x.running {
						readAll(t, r.l, 0, r.l.EndOffset(), 1000)
					}
					patch(t, r.fs, name, func(b []byte) []byte { b[at] ^= 16; return b })
					r.scrub()
					if got, err := vfs.ReadFile(r.fs, name, 1<<20); err != nil || !bytes.Equal(got, want) {
						t.Errorf("byte %d: %x (%v), want %x", at, got, err, want)
					}
				}
			})
		}
	}
}

func TestScrubbingRemovesCorruptSnapshots(t *testing.T) {
	r := newTestReplica(t)
	retry := func() []byte {
		return batch(t, record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: 9}}, 1, 1000, "v")
	}
	_, err := r.l.Append(AppendRequest{Records: retry(), LogAppendTime: -1})
	must(t, err)
	roll(t, r.l)
	appendPlain(t, r.l, 1, 1000, "v")
	r.restart(func() {})
	must(t, r.l.ready())
	names := []string{filepath.Join(part, layout.OffsetName(1, layout.SnapshotSuffix)), filepath.Join(part, layout.OffsetName(2, layout.SnapshotSuffix))}
	for _, name := range names {
		patch(t, r.fs, name, func(b []byte) []byte { b[12] ^= 1; return b })
	}
	r.scrub()
	for _, name := range names {
		if _, err := r.fs.Stat(name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("Stat of the corrupt snapshot %s: error = %v, want ErrNotExist", name, err)
		}
	}
	r.restart(func() {})
	if _, err := r.l.Append(AppendRequest{Records: retry(), LogAppendTime: -1}); err != nil || r.l.EndOffset() != 2 {
		t.Errorf("after a retry the log ends at %d: %v", r.l.EndOffset(), err)
	}
}

func TestScrubbingCountsAnUnreadableSnapshotAndKeepsIt(t *testing.T) {
	for fault, wantErrors := range map[syscall.Errno]int{syscall.EIO: 1, syscall.EACCES: 1, syscall.ENOENT: 0} {
		t.Run(fault.Error(), func(t *testing.T) {
			mem, failing := vfs.NewMem(), false
			m := open(t, options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
				if failing && op == vfs.OpOpen && strings.HasSuffix(name, layout.SnapshotSuffix) {
					return fault
				}
				return nil
			}), newClock()))
			defer m.Close()
			l := create(t, m, nil)
			records := batch(t, record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: 9}}, 1, 1000, "v")
			_, err := l.Append(AppendRequest{Records: records, LogAppendTime: -1})
			must(t, err)
			roll(t, l)
			must(t, l.checkpoint())

			failing = true
			err = m.VerifyLog(l, make(chan struct{}))
			failing = false

			if err != nil {
				t.Errorf("VerifyLog = %v, want nil, since the records are intact", err)
			}
			if got := int(m.dirs[0].scrub.errors.Load()); got != wantErrors {
				t.Errorf("scrub errors = %d, want %d", got, wantErrors)
			}
			if !list(t, mem, part)[layout.OffsetName(1, layout.SnapshotSuffix)] {
				t.Error("the snapshot is gone, want it kept")
			}
		})
	}
}

// A search by timestamp would skip the records after the last entry that is left.
func TestScrubbingRebuildsAShortenedTimeIndex(t *testing.T) {
	for _, running := range []bool{false, true} {
		r, _ := indexedReplica(t)
		name := filepath.Join(part, layout.OffsetName(0, layout.TimeIndexSuffix))
		want := readFile(t, r.fs, name)
		if patch(t, r.fs, name, func(b []byte) []byte { return b[:len(b)-segment.TimeEntry] }); running {
			readAll(t, r.l, 0, r.l.EndOffset(), 1000)
		}
		if r.scrub(); !bytes.Equal(readFile(t, r.fs, name), want) {
			t.Errorf("running=%t: the index was not rebuilt", running)
		}
	}
}

func TestScrubbingAcceptsTheIndexesOfApacheKafka(t *testing.T) {
	for _, name := range slices.Concat(kafkaDirs, []string{"kafka-3.9.1-leader", "kafka-2.8.2-follower"}) {
		for _, loaded := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", loaded), func(t *testing.T) {
				mem := vfs.NewMem()
				copyTree(t, mem, filepath.Join("testdata", name), "/k")
				id, err := metafile.ReadIdentity(mem, []string{"/k"})
				must(t, err)
				var warnings bytes.Buffer
				o := options(t, mem, newClock())
				o.Dirs, o.BrokerID, o.ClusterID = []string{"/k"}, id.BrokerID, id.ClusterID
				o.Logger = slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
				m := open(t, o)
				defer func() { must(t, m.Close()) }()
				var size int64
				for _, l := range m.Logs() {
					if loaded {
						size += l.Size()
					}
				}
				s := m.newScrubber(m.dirs[0])
				s.pace.Set(math.MaxInt64)
				s.pass()
				if read := m.ScrubStats()[0].Bytes; warnings.Len() > 0 || m.DamageStats().Detected > 0 || read < max(size, 1) {
					t.Errorf("the scrubber read %d bytes, and logged:\n%s", read, &warnings)
				}
			})
		}
	}
}

package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

func TestASegmentWithAnEarlierSegmentsBatchesIsRepaired(t *testing.T) {
	for _, scrubbed := range []bool{false, true} {
		r, peer := filledReplica(t), filledReplica(t)
		r.restart(func() { must(t, vfs.WriteFile(r.fs, segmentFile(40), readFile(t, r.fs, segmentFile(20)), 0o644)) })
		if scrubbed {
			r.scrub()
		} else if s, err := r.l.Read(40, 1000, 100, true); !errors.Is(err, ErrDamaged) {
			s.Release()
			t.Fatalf("the read skips the segment: %v", err)
		}
		r.wantDamage("40-59")
		r.wantRepairedFrom(peer)
	}
}

// The other partition's batches have valid checksums and fitting offsets. Only those at the ends are torn.
func TestARepairReplacesAllOfAMisdirectedWrite(t *testing.T) {
	r, peer := filledReplica(t), filledReplica(t)
	other := newTestReplica(t)
	for i := range 20 {
		if i == 10 {
			roll(t, other.l)
		}
		appendPlain(t, other.l, 2, r.c.Now().UnixMilli(), fmt.Sprint("OTHER ", i))
	}
	block := readFile(t, other.fs, segmentFile(20))
	from, to := len(block)/4, 3*len(block)/4
	r.restart(func() {
		patch(t, r.fs, segmentFile(20), func(b []byte) []byte { copy(b[from:to], block[from:]); return b })
	})
	r.scrub()
	r.wantDamage("24-25 34-35")
	if must(t, r.repairFrom(peer)); !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Error("the other partition's batches are still in the log")
	}
}

// foreignOwnerFS is a file system whose files are writable, but belong to another user.
type foreignOwnerFS struct{ vfs.FS }

func (foreignOwnerFS) SetModTime(name string, _ time.Time) error {
	return &fs.PathError{Op: "chtimes", Path: name, Err: syscall.EPERM}
}

func TestAFileWhoseTimeCannotBeSetTakesNoDirectoryOffline(t *testing.T) {
	peer, mem := filledReplica(t), filledReplica(t)
	mem.removeSegments(20)
	mem.restart(func() { remove(t, mem.fs, segmentFile(20)); mem.flip(40, 8*15) })
	disk := mem.fs.CrashClone(vfs.KillProcess, nil)
	r := mem.reopenedOn(disk, foreignOwnerFS{disk})
	must(t, r.l.ready())
	r.l.segments.Active().Reserved.Store(true)
	roll(t, r.l)
	must(t, r.l.checkpoint())
	r.scrub()
	if r.repairFrom(peer) != nil || r.l.Err() != nil || !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Errorf("damage = %v, log error = %v; want the log online and repaired to the peer's bytes", r.l.Damage(), r.l.Err())
	}
}

// The previous segment then seems to hold the missing offsets, as if a cleaner had merged the two.
func TestARaisedOffsetHidesNoMissingSegment(t *testing.T) {
	r, peer := filledReplica(t), filledReplica(t)
	r.restart(func() { r.moveBatch(9, 4); remove(t, r.fs, segmentFile(20)) })
	must(t, r.l.ready())
	r.wantDamage("20-39")
	if r.scrub(); r.repairFrom(peer) != nil || !bytes.Equal(r.bytes(), peer.bytes()) {
		t.Errorf("damage = %v, want the log repaired to the peer's bytes", r.l.Damage())
	}
}

// A manifest from before the cleaner's checkpoint would explain any missing segment below that.
func TestAMoveOfACompactedLogHidesNoMissingSegment(t *testing.T) {
	for i := range 2 {
		mem, c := vfs.NewMem(), newClock()
		m, l := movable(t, mem, c, "cleanup.policy", "compact")
		for n := range 40 {
			keyed(t, l, record.BatchOptions{}, 1000, fmt.Sprint("key ", n), "value")
		}
		roll(t, l)
		l.SetHighWatermark(l.EndOffset())
		cleanAll(t, m)
		must(t, m.Move(tp0, "/b"))
		m.Tick(c.Now())
		segs, disk := l.segments.All(), mem.CrashClone(vfs.KillProcess, nil)
		if must(t, m.Close()); l.Dir() != "/b" || len(segs) < 3 || l.cleaned.Load() != 40 {
			t.Fatalf("%d segments in %s, cleaned up to %d", len(segs), l.Dir(), l.cleaned.Load())
		}
		remove(t, disk, segs[i].Path())
		m, l = movable(t, disk, c)
		l.SetReplicated(true)
		if must(t, l.ready()); !l.Damaged() {
			t.Errorf("segment %d counts as compacted", segs[i].Base)
		}
		must(t, m.Close())
	}
}

func TestKnownCorruptionSurvivesARestart(t *testing.T) {
	r := filledReplica(t)
	r.restart(func() { r.flip(20, 8*70) })
	r.scrub()
	for range 2 {
		r.reload()
		r.wantDamage("20-21")
	}
	r.wantRepairedFrom(filledReplica(t))
	if r.reload(); bytes.Contains(readFile(t, r.fs, part+"/"+manifestFile), []byte("damaged")) {
		t.Error("the manifest still lists the damage")
	}
}

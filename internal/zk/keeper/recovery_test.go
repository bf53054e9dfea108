package keeper

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/test/support/testseed"
)

const firstLog = "/keeper/version-2/log.1"

// writeCommits commits batches of the given numbers of creates to a new store.
// It returns the log and the position at which each commit starts.
func writeCommits(t *testing.T, dataSize int, commits ...int) (log []byte, starts []int) {
	t.Helper()
	disk := vfs.NewMem()
	s, err := openFiles(disk, "/keeper", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	var zxid int64
	for _, n := range commits {
		b := &batch{}
		for range n {
			zxid++
			r := &record{path: fmt.Sprint("/n", zxid), data: bytes.Repeat([]byte("x"), dataSize)}
			st := step{op: jute.OpCreate, path: r.path, writes: []write{{r.path, r}, {"/", &record{cversion: int32(zxid)}}}}
			b.txns = append(b.txns, &txn{zxid: zxid, session: &session{id: 1}, op: jute.OpCreate, steps: []step{st}})
		}
		starts = append(starts, int(s.end))
		if err := s.commit(b); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	if log, err = vfs.ReadFile(disk, firstLog, 1<<20); err != nil {
		t.Fatal(err)
	}
	return log, starts
}

func diskWithLog(t *testing.T, log []byte) *vfs.Mem {
	t.Helper()
	disk := vfs.NewMem()
	if err := errors.Join(disk.MkdirAll(filepath.Dir(firstLog), 0o700), vfs.WriteFile(disk, firstLog, log, 0o600)); err != nil {
		t.Fatal(err)
	}
	return disk
}

// expectCorrupt checks that a store with this log does not open and that the
// log is unchanged.
func expectCorrupt(t *testing.T, what string, log []byte) {
	t.Helper()
	disk := diskWithLog(t, log)
	n, err := count(t, onMemory(disk))
	if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "log.1") {
		t.Fatalf("%s: %d nodes, %v; want ErrCorrupt naming the log", what, n, err)
	}
	if after, err := vfs.ReadFile(disk, firstLog, 1<<20); err != nil || !bytes.Equal(after, log) {
		t.Fatalf("%s: the log was changed (%v)", what, err)
	}
}

func TestABitFlipAnywhereInTheNewestLogStopsStartup(t *testing.T) {
	g := rand.New(rand.NewPCG(testseed.New(t), 5))
	log, _ := writeCommits(t, 20, 1, 3, 1, 2, 3)
	for _, padding := range []int{0, 2000} {
		for i := range log {
			b, bit := append(bytes.Clone(log), make([]byte, padding)...), g.IntN(8)
			b[i] ^= 1 << bit
			expectCorrupt(t, fmt.Sprintf("bit %d of byte %d", bit, i), b)
		}
	}
}

func TestAZeroedSectorBeforeTheLastCommitStopsStartup(t *testing.T) {
	log, starts := writeCommits(t, 200, 1, 5, 1, 5, 5)
	for at := 0; at+sectorSize <= starts[len(starts)-1]; at += sectorSize {
		b := bytes.Clone(log)
		clear(b[at : at+sectorSize])
		expectCorrupt(t, fmt.Sprint("sector at ", at), b)
	}
}

// A power loss may persist any subset of the sectors of the last commit.
func TestATornCommitIsTruncated(t *testing.T) {
	g := rand.New(rand.NewPCG(testseed.New(t), 6))
	for range 300 {
		acknowledged := g.IntN(4)
		log, starts := writeCommits(t, g.IntN(700), append([]int{1, 1, 1}[:acknowledged], 8)...)
		for at := starts[acknowledged]; at < len(log); {
			next := min(len(log), (at/sectorSize+1)*sectorSize)
			if g.IntN(3) == 0 {
				clear(log[at:next])
			}
			at = next
		}
		o := onMemory(diskWithLog(t, append(log, make([]byte, g.IntN(2)*1000)...)))
		n, err := count(t, o)
		if err != nil || n < acknowledged {
			t.Fatalf("%d nodes, %v; want at least %d", n, err, acknowledged)
		}
		if again, err := count(t, o); err != nil || again != n {
			t.Fatalf("znodes after a second recovery = %d, %v; want %d as after the first", again, err, n)
		}
	}
}

func TestImportRejectsACorruptLog(t *testing.T) {
	log, _ := writeCommits(t, 100, 1, 1, 1)
	log[len(log)/2] ^= 1
	from := t.TempDir()
	dir := filepath.Join(from, dataSubdir)
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "log.1"), log, 0o600)); err != nil {
		t.Fatal(err)
	}
	if m, err := importStore(from, t.TempDir()); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("imported %d nodes, %v", m.Nodes, err)
	}
}

func TestAReadErrorInThePaddingIsNotATornWrite(t *testing.T) {
	log, _ := writeCommits(t, 100, 1, 1)
	reads := 0
	disk := vfs.NewFaulty(diskWithLog(t, append(log, make([]byte, 3<<20)...)), func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRead && name == firstLog {
			if reads++; reads > 1 {
				return syscall.EIO
			}
		}
		return nil
	})
	if n, err := count(t, onMemory(disk)); !errors.Is(err, syscall.EIO) {
		t.Fatalf("recovered znodes = %d, %v; want EIO", n, err)
	}
}

func TestAMissingLogAfterTheSnapshotStopsStartup(t *testing.T) {
	log, starts := writeCommits(t, 10, 1, 1, 1)
	from, dir := t.TempDir(), t.TempDir()
	put := func(dir, name string, b []byte) {
		dir = filepath.Join(dir, dataSubdir)
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, name), b, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	put(from, "log.1", log[:starts[1]])
	if _, err := importStore(from, dir); err != nil { // writes snapshot.1
		t.Fatal(err)
	}
	o := quiet()
	o.Dir = dir

	put(dir, "snapshot.2", binary.BigEndian.AppendUint32(nil, snapMagic))
	if n, err := count(t, o); !errors.Is(err, ErrCorrupt) {
		t.Errorf("corrupt snapshot and no log: %d nodes, %v", n, err)
	}
	if err := os.Remove(filepath.Join(dir, dataSubdir, "snapshot.2")); err != nil {
		t.Fatal(err)
	}
	put(dir, "log.3", append(fileHeader(logMagic, 0), log[starts[2]:]...))
	if n, err := count(t, o); !errors.Is(err, ErrCorrupt) {
		t.Errorf("log.2 is missing: %d nodes, %v", n, err)
	}
	put(dir, "log.2", append(fileHeader(logMagic, 0), log[starts[1]:starts[2]]...))
	if n, err := count(t, o); err != nil || n != 3 {
		t.Errorf("all logs: %d nodes, %v", n, err)
	}
}

func TestAMissingLogBetweenOthersStopsStartup(t *testing.T) {
	for _, missing := range []int64{0, 5, 1<<32 + 1} {
		disk := vfs.NewMem()
		s, err := openFiles(disk, "/keeper", slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		for i, zxid := range []int64{1, 5, 1<<32 + 1, 1<<32 + 9} { // barriers and restarts leave gaps
			r := &record{path: fmt.Sprint("/n", i)}
			st := step{op: jute.OpCreate, path: r.path, writes: []write{{r.path, r}, {"/", &record{cversion: int32(i + 1)}}}}
			s.first = i == 0
			if err := s.commit(&batch{txns: []*txn{{zxid: zxid, session: &session{id: 1}, op: jute.OpCreate, steps: []step{st}}}}); err != nil {
				t.Fatal(err)
			}
			_, s.log = s.log.Close(), nil // the next commit starts a log
		}
		if err := errors.Join(s.close(), disk.RemoveAll(s.logPath(missing))); err != nil {
			t.Fatal(err)
		}
		n, err := count(t, onMemory(disk))
		if missing == 0 && (err != nil || n != 4) || missing != 0 && (!errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "log is missing")) {
			t.Errorf("without log %x: %d nodes, %v", missing, n, err)
		}
	}
}

func TestAStoreThatHasLostItsOnlyLogDoesNotStartEmpty(t *testing.T) {
	for _, removed := range []string{firstLog, filepath.Dir(firstLog)} {
		disk := vfs.NewMem()
		fill(t, onMemory(disk), 5)
		if err := disk.RemoveAll(removed); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if n, err := count(t, onMemory(disk)); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "remove /keeper/secret") {
				t.Fatalf("without %s: %d nodes, %v", removed, n, err)
			}
		}
		if _, _, err := ReadStore(disk, "/keeper", "", slog.New(slog.DiscardHandler)); !errors.Is(err, ErrCorrupt) {
			t.Errorf("without %s, a quorum reads the store: %v", removed, err)
		}
		if err := disk.Remove("/keeper/secret"); err != nil {
			t.Fatal(err)
		}
		if n, err := count(t, onMemory(disk)); n != 0 || err != nil {
			t.Errorf("without the secret: %d nodes, %v", n, err)
		}
	}
}

func TestACrashDuringTheFirstCommitLeavesAStoreThatStarts(t *testing.T) {
	disk, g := vfs.NewMem(), rand.New(rand.NewPCG(testseed.New(t), 6))
	var mu sync.Mutex
	var crashes []*vfs.Mem
	fill(t, onMemory(vfs.NewFaulty(disk, func(vfs.Op, string, int) error {
		mu.Lock()
		defer mu.Unlock()
		for _, how := range []vfs.Crash{vfs.KillProcess, vfs.LoseUnsynced, vfs.LoseSome, vfs.LoseSome} {
			crashes = append(crashes, disk.CrashClone(how, g))
		}
		return nil
	})), 0)
	for _, crashed := range crashes {
		fill(t, onMemory(crashed), 1)
		if n, err := count(t, onMemory(crashed)); n != 1 || err != nil {
			t.Fatalf("znodes after the crash = %d, %v; want 1", n, err)
		}
	}
}

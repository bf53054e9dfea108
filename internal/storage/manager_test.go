package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/space"
	"barnabas/internal/sys/vfs"
)

func TestASecondBrokerIsRejected(t *testing.T) {
	for name, fsys := range map[string]vfs.FS{"os": vfs.OS, "mem": vfs.NewMem()} {
		o := options(t, fsys, newClock())
		o.Dirs = []string{filepath.Join(t.TempDir(), "data")}
		m := open(t, o)
		if _, err := Open(o); !errors.Is(err, vfs.ErrLocked) || !strings.Contains(err.Error(), o.Dirs[0]) {
			t.Fatalf("%s: second Open: error = %v, want ErrLocked that names the directory", name, err)
		}
		must(t, m.Close())
		must(t, open(t, o).Close())
	}
}

func TestPartitionsAreSpreadOverDirectories(t *testing.T) {
	mem := vfs.NewMem()
	o := options(t, mem, newClock())
	o.Dirs = []string{"/a", "/b", "/c"}
	m := open(t, o)
	for i := range int32(9) {
		_, err := m.Create(wire.TopicPartition{Topic: "t", Partition: i}, wire.UUID{}, nil)
		must(t, err)
	}
	count := map[string]int{}
	for _, l := range m.Logs() {
		count[l.Dir()]++
	}
	if fmt.Sprint(count) != "map[/a:3 /b:3 /c:3]" {
		t.Fatalf("logs by directory = %v, want 3 each in /a, /b and /c", count)
	}
	measureFree(m.dirs[0], space.Reserve(1<<30)-1)
	measureFree(m.dirs[2], space.Reserve(1<<30)-1)
	for i := range int32(3) {
		if l, err := m.Create(wire.TopicPartition{Topic: "new", Partition: i}, wire.UUID{}, nil); err != nil || l.Dir() != "/b" {
			t.Errorf("creating partition %d: error = %v, want none and the log in /b, which has free space", i, err)
		}
	}
	must(t, m.Close())
	must(t, mem.Mkdir("/a/t-8", 0o755)) // also in another one
	must(t, mem.MkdirAll("/b/t-8", 0o755))
	for _, dir := range []string{"/a", "/b", "/c"} {
		if list(t, mem, dir)["t-8"] {
			must(t, vfs.WriteFile(mem, dir+"/t-8/"+layout.OffsetName(0, layout.LogSuffix), plain(t, 1, 1, "v"), 0o644))
		}
	}
	if _, err := Open(o); !errors.Is(err, ErrExists) {
		t.Fatalf("Open with a partition in two directories: error = %v, want ErrExists", err)
	}
}

func TestTopicIDsAreKept(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	id, other := wire.NewUUID(), wire.NewUUID()
	l, err := m.Create(tp0, id, nil)
	must(t, err)
	if got := string(readFile(t, mem, part+"/"+layout.PartitionFile)); got != "version: 0\ntopic_id: "+id.String() {
		t.Fatalf("partition.metadata = %q, want version 0 with topic id %v", got, id)
	}
	if l.TopicID() != id {
		t.Fatalf("topic id = %v, want %v", l.TopicID(), id)
	}
	if again, err := m.Create(tp0, id, nil); again != l || err != nil {
		t.Fatalf("Create with the same id = %p, %v; want the same log, %p", again, err, l)
	}
	if _, err := m.Create(tp0, other, nil); !errors.Is(err, ErrInconsistentTopicID) {
		t.Fatalf("Create with another id: error = %v, want ErrInconsistentTopicID", err)
	}
	must(t, m.Close())
	m = open(t, options(t, mem, c))
	defer m.Close()
	l, _ = m.Log(tp0)
	if l.TopicID() != id || !errors.Is(l.SetTopicID(other), ErrInconsistentTopicID) {
		t.Fatalf("topic id after a restart = %v, want %v, and another one rejected with ErrInconsistentTopicID", l.TopicID(), id)
	}
}

func TestATopicsIDIsOnTheDiskWithItsFirstRecords(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	defer m.Close()
	l, err := m.Create(tp0, wire.UUID{7}, nil)
	must(t, err)
	appendPlain(t, l, 1, 1000, "v")
	must(t, l.Flush())
	after := open(t, options(t, mem.CrashClone(vfs.LoseUnsynced, nil), c))
	defer after.Close()
	if l, ok := after.Log(tp0); !ok || l.EndOffset() != 1 || l.TopicID() != (wire.UUID{7}) {
		t.Error("after a power loss the log may be taken for one of another topic of its name")
	}
}

func TestATopicsIDThatCanNotBeReadIsNotTakenForNone(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	_, err := m.Create(tp0, wire.UUID{7}, nil)
	must(t, err)
	must(t, m.Close())
	m = open(t, options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRead && strings.HasSuffix(name, layout.PartitionFile) {
			return syscall.EIO
		}
		return nil
	}), c))
	if _, err := m.Create(tp0, wire.UUID{8}, nil); !errors.Is(err, ErrOffline) {
		t.Errorf("Create beside an unreadable topic id: error = %v, want ErrOffline", err)
	}
	_ = m.Close()
}

// A partition is deleted and made again in another log dir, then the power goes.
func TestADeletedPartitionDoesNotComeBackBesideAnother(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := movable(t, mem, c)
	defer m.Close()
	appendPlain(t, l, 1, 1000, "old")
	must(t, l.Flush())
	must(t, m.Delete(tp0))
	must(t, m.Prefer(tp0, "/b"))
	l = create(t, m, nil)
	appendPlain(t, l, 1, 1000, "new")
	must(t, l.Flush())
	after, l := movable(t, mem.CrashClone(vfs.LoseUnsynced, nil), c)
	defer after.Close()
	if got := contents(t, l); got != "0:k=new" {
		t.Errorf(`records after a power loss = %q, want "0:k=new"`, got)
	}
}

func TestDeletedPartitionsGoAfterTheDelay(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	appendPlain(t, l, 1, 1000, "v")
	s, err := l.Read(0, 100, 1, true)
	must(t, err)
	must(t, m.Delete(tp0))
	if err := m.Delete(tp0); !errors.Is(err, ErrNotFound) {
		t.Fatalf("second Delete = %v, want ErrNotFound", err)
	}
	if _, err := s.ReadAt(make([]byte, s.Len), 0); err != nil {
		t.Fatal("a slice in use stays readable:", err)
	}
	s.Release()
	if _, err := l.Append(AppendRequest{Records: plain(t, 1, 1, "v")}); !errors.Is(err, ErrClosed) {
		t.Fatalf("append to a deleted log: error = %v, want ErrClosed", err)
	}
	if _, err := l.Read(0, 100, 1, true); !errors.Is(err, ErrClosed) {
		t.Fatalf("read of a deleted log: error = %v, want ErrClosed", err)
	}
	waits := func() bool {
		for name := range list(t, mem, "/d") {
			if layout.IsDeleteDir(name) {
				return true
			}
		}
		return false
	}
	if m.Tick(c.advance(59 * time.Second)); !waits() {
		t.Fatal("removed too early")
	}
	l = create(t, m, nil) // of the same name, at once
	if l.EndOffset() != 0 {
		t.Fatal("the old records came back")
	}
	must(t, m.Close())
	m = open(t, options(t, mem, c))
	defer m.Close()
	if m.Tick(c.advance(61 * time.Second)); waits() {
		t.Fatal("what a stop left behind is removed later")
	}
}

func TestTheCleanShutdownMarker(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	has := func() bool {
		ok, err := vfs.Exists(mem, "/d/"+layout.CleanFile)
		must(t, err)
		return ok
	}
	m := open(t, options(t, mem, c))
	create(t, m, nil)
	if has() {
		t.Fatal("the clean shutdown marker exists while the broker runs")
	}
	must(t, m.Close())
	if !has() {
		t.Fatal("the clean shutdown marker is missing after Close")
	}
	var failing atomic.Bool
	o := options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if failing.Load() && op == vfs.OpSync {
			return syscall.EIO
		}
		return nil
	}), c)
	m = open(t, o)
	if has() {
		t.Fatal("the clean shutdown marker still exists after a restart")
	}
	l, _ := m.Log(tp0)
	appendPlain(t, l, 1, 1, "v")
	failing.Store(true)
	if err := m.Close(); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Close on a failing disk = %v, want EIO", err)
	}
	if has() {
		t.Fatal("after a stop in which something failed")
	}
}

func TestAFailedSyncTakesTheDirectoryOffline(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	var failing atomic.Bool
	o := options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if failing.Load() && op == vfs.OpSync && strings.HasPrefix(name, "/a/") {
			return syscall.EIO
		}
		return nil
	}), c)
	o.Dirs = []string{"/a", "/b"}
	var told []string
	o.OnDirFailure = func(dir string, err error) { told = append(told, fmt.Sprint(dir, " ", errors.Is(err, syscall.EIO))) }
	m := open(t, o)
	byDir := map[string]*Log{}
	for i := range int32(2) {
		l, err := m.Create(wire.TopicPartition{Topic: "t", Partition: i}, wire.UUID{}, nil)
		must(t, err)
		byDir[l.Dir()] = l
		appendPlain(t, l, 1, 1, "v")
	}
	failing.Store(true)
	if err := byDir["/a"].Flush(); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Flush on a failing disk = %v, want EIO", err)
	}
	must(t, byDir["/b"].Flush())
	failing.Store(false)
	for name, err := range map[string]error{"flush": byDir["/a"].Flush(), "err": byDir["/a"].Err()} {
		if !errors.Is(err, ErrOffline) || Code(err) != wire.KafkaStorageError {
			t.Fatalf("%s after a failed sync = %v, want ErrOffline with KAFKA_STORAGE_ERROR", name, err)
		}
	}
	if _, err := byDir["/a"].Append(AppendRequest{Records: plain(t, 1, 1, "v")}); !errors.Is(err, ErrOffline) {
		t.Fatalf("append after a failed sync: error = %v, want ErrOffline", err)
	}
	if _, err := byDir["/a"].Read(0, 100, 1, true); !errors.Is(err, ErrOffline) {
		t.Fatalf("read after a failed sync: error = %v, want ErrOffline", err)
	}
	m.Tick(c.advance(time.Second))
	m.Tick(c.advance(time.Second))
	if fmt.Sprint(told) != "[/a true]" {
		t.Fatalf("reports of offline directories = %v, want [/a true]", told)
	}
	if dirs := m.Dirs(); dirs[0].Err == nil || dirs[1].Err != nil {
		t.Fatalf("directories = %v, want only the first offline", dirs)
	}
	l, err := m.Create(wire.TopicPartition{Topic: "new"}, wire.UUID{}, nil)
	if err != nil || l.Dir() != "/b" {
		t.Fatalf("Create with /a offline: error = %v, want none and the log in /b", err)
	}
	appendPlain(t, byDir["/b"], 1, 1, "v")
	must(t, m.Close()) // it was told of when it happened
	if ok, _ := vfs.Exists(mem, "/a/"+layout.CleanFile); ok {
		t.Fatal("clean mark in the failed directory")
	}
	if ok, _ := vfs.Exists(mem, "/b/"+layout.CleanFile); !ok {
		t.Fatal("no clean mark in the good one")
	}
}

// The first to find out that a disk has failed may be a record that needs a new file.
func TestADiskThatTakesNoNewFilesGoesOffline(t *testing.T) {
	for _, records := range []int{0, 3} { // the log has no file yet, or its segment is full
		for cause, offline := range map[error]bool{syscall.EROFS: true, syscall.EIO: true, syscall.ENOSPC: false} {
			failing := false
			o := options(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
				if failing && op == vfs.OpOpen {
					return cause
				}
				return nil
			}), newClock())
			m := open(t, o)
			l := create(t, m, topicConfig(t, "segment.bytes", "250"))
			for range records {
				appendPlain(t, l, 1, 1000, "v")
			}
			failing = true
			if _, err := l.Append(AppendRequest{Records: plain(t, 1, 1000, "v"), LogAppendTime: -1}); !errors.Is(err, cause) {
				t.Errorf("append after %d records: error = %v, want %v", records, err, cause)
			}
			failing = false
			if got := m.Dirs()[0].Err != nil; got != offline {
				t.Errorf("%v at record %d: offline %v", cause, records, got)
			}
			_ = m.Close()
		}
	}
}

func TestAFailedWriteIsTruncated(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	var written atomic.Int64
	written.Store(-1)
	var noCut atomic.Bool
	o := options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, n int) error {
		if w := written.Load(); w >= 0 && op == vfs.OpWrite && strings.HasSuffix(name, layout.LogSuffix) {
			return &vfs.ShortWrite{Written: int(w), Err: syscall.ENOSPC}
		}
		if noCut.Load() && op == vfs.OpTruncate {
			return syscall.EIO
		}
		return nil
	}), c)
	var logged bytes.Buffer
	o.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	m := open(t, o)
	l := create(t, m, nil)
	appendPlain(t, l, 2, 1000, "first")
	for _, n := range []int64{0, 1, 61, 70} {
		written.Store(n)
		_, err := l.Append(AppendRequest{Records: plain(t, 2, 1000, "too much"), LogAppendTime: -1})
		if !errors.Is(err, syscall.ENOSPC) || Code(err) != wire.KafkaStorageError {
			t.Fatalf("append on a full disk: error = %v, want ENOSPC with KAFKA_STORAGE_ERROR", err)
		}
		if l.EndOffset() != 2 || l.Err() != nil {
			t.Fatalf("after a failed write: end offset = %d, log error = %v; want 2 and none", l.EndOffset(), l.Err())
		}
		if got := readAll(t, l, 0, 2, 1000); len(got) != 2 {
			t.Fatalf("records after a failed write = %v, want 2", got)
		}
	}
	if n := strings.Count(logged.String(), "no space left"); n != 1 {
		t.Fatalf("the full disk was logged %d times, want once in a while: %s", n, logged.String())
	}
	written.Store(-1)
	if info := appendPlain(t, l, 2, 1000, "second"); info.FirstOffset != 2 {
		t.Fatalf("first offset after the failed writes = %d, want 2", info.FirstOffset)
	}
	if got := readAll(t, l, 0, 4, 1000); len(got) != 4 {
		t.Fatalf("records after the failed writes = %v, want 4", got)
	}
	written.Store(5)
	noCut.Store(true)
	if _, err := l.Append(AppendRequest{Records: plain(t, 2, 1000, "x"), LogAppendTime: -1}); !errors.Is(err, syscall.EIO) {
		t.Fatalf("append whose partial write cannot be truncated: error = %v, want EIO", err)
	}
	if !errors.Is(l.Err(), ErrOffline) {
		t.Fatalf("log error after a failed truncation = %v, want ErrOffline", l.Err())
	}
	if err := m.Close(); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Close after a failed truncation: error = %v, want EIO", err)
	}
}

func TestADirectoryThatCannotBeUsedIsOfflineFromTheStart(t *testing.T) {
	mem := vfs.NewMem()
	fsys := vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if strings.HasPrefix(name, "/bad") {
			return syscall.EROFS
		}
		return nil
	})
	o := options(t, fsys, newClock())
	o.Dirs = []string{"/bad", "/good"}
	m := open(t, o)
	if dirs := m.Dirs(); dirs[0].Err == nil || dirs[1].Err != nil {
		t.Fatalf("directories = %v, want only the first offline", dirs)
	}
	create(t, m, nil)
	if err := m.Close(); !errors.Is(err, syscall.EROFS) {
		t.Fatalf("Close with an unusable directory: error = %v, want EROFS", err)
	}
	o.Dirs = []string{"/bad"}
	if _, err := Open(o); !errors.Is(err, ErrNoDir) || !errors.Is(err, syscall.EROFS) {
		t.Fatalf("Open without a usable directory: error = %v, want ErrNoDir and EROFS", err)
	}
}

func TestCheckpointsAreWrittenInTime(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	m.Tick(c.advance(time.Second))
	appendPlain(t, l, 10, 1000, "v")
	l.SetHighWatermark(7)
	m.Tick(c.advance(5 * time.Second))
	if got := string(readFile(t, mem, "/d/"+layout.HighWatermarkFile)); got != "0\n1\nt 0 7\n" {
		t.Fatalf("high watermark checkpoint = %q, want offset 7 for t-0", got)
	}
	for range 70 {
		m.Tick(c.advance(time.Second))
	}
	if l.RecoveryPoint() != 10 {
		t.Fatalf("recovery point after a minute = %d, want 10", l.RecoveryPoint())
	}
	for range 70 {
		m.Tick(c.advance(time.Second))
	}
	if got := string(readFile(t, mem, "/d/"+layout.RecoveryPointFile)); got != "0\n1\nt 0 10\n" {
		t.Fatalf("recovery point checkpoint = %q, want offset 10 for t-0", got)
	}
	must(t, m.Close())
}

func TestBackgroundWorkRunsByItself(t *testing.T) {
	o := options(t, vfs.NewMem(), newClock())
	o.Manual = false
	m := open(t, o)
	l := create(t, m, topicConfig(t, "segment.bytes", "300"))
	for range 20 {
		appendPlain(t, l, 3, 1000, "v")
	}
	for deadline := time.Now().Add(time.Minute); l.RecoveryPoint() == 0; {
		if time.Now().After(deadline) {
			t.Fatal("a roll was never synced")
		}
		runtime.Gosched()
	}
	must(t, m.Close())
}

func TestAnotherConfigurationTakesEffectAtOnce(t *testing.T) {
	o := options(t, vfs.NewMem(), newClock())
	o.Topic = func(topic string) *config.Topic { return topicConfig(t, "segment.bytes", "200") }
	m := open(t, o)
	defer m.Close()
	l := create(t, m, nil)
	if _, err := l.Append(AppendRequest{Records: plain(t, 20, 1, "too large")}); !errors.Is(err, ErrBatchTooLarge) {
		t.Fatalf("append above segment.bytes: error = %v, want ErrBatchTooLarge", err)
	}
	l.SetConfig(topicConfig(t, "segment.bytes", "20000"))
	appendPlain(t, l, 20, 1, "not too large")
}

func TestLogsThatWereNeverUsedKeepTheirOffsets(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	for range 5 {
		appendPlain(t, l, 2, 1000, "v")
	}
	l.SetHighWatermark(9)
	if _, err := l.DeleteRecordsTo(3); err != nil {
		t.Fatal(err)
	}
	must(t, m.Close())
	for range 2 { // starts and stops without a look at the log
		m = open(t, options(t, mem, c))
		m.Tick(c.advance(10 * time.Second))
		must(t, m.Checkpoint())
		must(t, m.Close())
	}
	killed := open(t, options(t, mem.CrashClone(vfs.KillProcess, nil), c))
	must(t, killed.Close())
	m = open(t, options(t, mem, c))
	defer m.Close()
	l, _ = m.Log(tp0)
	if l.state.Load() != unloaded || l.EndOffset() != 10 || l.HighWatermark() != 9 || l.RecoveryPoint() != 10 {
		t.Fatalf("state = %v, end offset = %d, high watermark = %d, recovery point = %d; want unloaded, 10, 9 and 10",
			l.state.Load(), l.EndOffset(), l.HighWatermark(), l.RecoveryPoint())
	}
	if l.StartOffset() != 3 || l.EndOffset() != 10 || l.Err() != nil {
		t.Fatalf("log spans offsets %d to %d (error %v), want 3 to 10", l.StartOffset(), l.EndOffset(), l.Err())
	}
}

// Apache Kafka follows links to partitions' directories, too.
func TestAPartitionsDirectoryMayBeALink(t *testing.T) {
	dir, other := filepath.Join(t.TempDir(), "d"), filepath.Join(t.TempDir(), "elsewhere")
	must(t, os.CopyFS(dir, os.DirFS("testdata/kafka-3.9.1")))
	must(t, os.Rename(filepath.Join(dir, "mixed-0"), other))
	must(t, os.Symlink(other, filepath.Join(dir, "mixed-0")))
	must(t, os.Symlink(filepath.Join(dir, "nowhere"), filepath.Join(dir, "lost-0")))
	o := options(t, vfs.OS, newClock())
	o.Dirs, o.ClusterID = []string{dir}, ""
	m := open(t, o)
	defer m.Close()
	mixed := wire.TopicPartition{Topic: "mixed"}
	if l, ok := m.Log(mixed); !ok || l.EndOffset() != 131 {
		t.Fatalf("linked partition found = %t, want it found with end offset 131", ok)
	}
	if _, err := m.Create(mixed, wire.UUID{}, nil); err != nil {
		t.Error(err)
	}
	if _, ok := m.Log(wire.TopicPartition{Topic: "lost"}); ok || m.Dirs()[0].Err != nil {
		t.Errorf("log of a dangling link found = %t, directories = %v; want false and the directory online", ok, m.Dirs())
	}
	must(t, m.Delete(mixed))
	if _, err := os.Lstat(filepath.Join(dir, "mixed-0")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Lstat of the deleted partition's link: error = %v, want ErrNotExist", err)
	}
}

// A stop syncs many logs by one sync of the log directory's file system; the directory
// that a link leads to may lie in another.
func TestAShutdownSyncsWhatALinkLeadsTo(t *testing.T) {
	dir := t.TempDir()
	must(t, os.Symlink(t.TempDir(), filepath.Join(dir, tp0.String())))
	fsys, syncs := countOf(vfs.OS, vfs.OpSync, func(name string) bool { return strings.Contains(name, tp0.String()+"/") })
	o := options(t, fsys, newClock())
	o.Dirs = []string{dir}
	m := open(t, o)
	for i := range int32(66) {
		l, err := m.Create(wire.TopicPartition{Topic: tp0.Topic, Partition: i}, wire.UUID{}, nil)
		must(t, err)
		appendPlain(t, l, 1, 1000, "v")
	}
	must(t, m.Close())
	if *syncs == 0 {
		t.Error("the linked log was not synced")
	}
}

func TestLogDirsHaveAbsoluteNames(t *testing.T) {
	t.Chdir(t.TempDir())
	o := options(t, vfs.OS, newClock())
	o.Dirs, o.ClusterID = []string{"a", "./b/"}, ""
	m := open(t, o)
	defer m.Close()
	must(t, m.Prefer(tp0, filepath.Dir(m.Dirs()[0].Path)+"/a"))
	l := create(t, m, nil)
	if !filepath.IsAbs(l.Dir()) || filepath.Base(l.Dir()) != "a" {
		t.Fatalf("log directory = %s of %v, want the absolute path of a", l.Dir(), m.Dirs())
	}
	must(t, m.Move(tp0, filepath.Join(filepath.Dir(l.Dir()), "b")))
}

// With the records that a power loss has to leave, it leaves the topic's id: without it
// they would pass for those of a topic re-created under the name.
func TestTheTopicsIDSurvivesPowerLossWithTheRecords(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	id := wire.NewUUID()
	l, err := m.Create(tp0, id, nil)
	must(t, err)
	appendPlain(t, l, 3, 1000, "v")
	must(t, l.Flush())
	later, err := m.Create(wire.TopicPartition{Topic: "later"}, wire.UUID{}, nil)
	must(t, err)
	appendPlain(t, later, 3, 1000, "v")
	must(t, later.SetTopicID(id)) // when inter.broker.protocol.version is raised
	must(t, later.Flush())
	after := mem.CrashClone(vfs.LoseUnsynced, nil)
	must(t, m.Close())
	m = open(t, options(t, after, c))
	defer m.Close()
	for _, l := range m.Logs() {
		if got := l.TopicID(); got != id || l.EndOffset() != 3 {
			t.Errorf("%s: id %s, %d records", l.tp, got, l.EndOffset())
		}
	}
	if len(m.Logs()) != 2 {
		t.Errorf("logs after the power loss = %d, want 2", len(m.Logs()))
	}
}

// A log that nobody uses has learned its id, and is left by a clean shutdown.
func TestTheIDOfAnIdleLogSurvivesPowerLossAfterACleanShutdown(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	appendPlain(t, create(t, m, nil), 3, 1000, "v")
	must(t, m.Close())
	m = open(t, options(t, mem, c))
	id := wire.NewUUID()
	l, _ := m.Log(tp0)
	must(t, l.SetTopicID(id))
	must(t, m.Close())
	m = open(t, options(t, mem.CrashClone(vfs.LoseUnsynced, nil), c))
	defer m.Close()
	if l, _ := m.Log(tp0); l.TopicID() != id {
		t.Errorf("topic id after the power loss = %v, want %v", l.TopicID(), id)
	}
}

// A topic that a znode or a controller names may have any name: one that can't be a
// directory's is rejected, and takes no directory offline.
func TestATopicOfAnImpossibleNameIsRejected(t *testing.T) {
	dir := t.TempDir()
	o := options(t, vfs.OS, newClock())
	o.Dirs = []string{filepath.Join(dir, "log")}
	m := open(t, o)
	defer m.Close()
	for _, name := range []string{strings.Repeat("x", 254), "", "../outside", "a/b", "a\x00b", "__cluster_metadata"} {
		if _, err := m.Create(wire.TopicPartition{Topic: name}, wire.UUID{}, nil); Code(err) != wire.InvalidTopicException {
			t.Errorf("creating the topic %.20q: error = %v, want INVALID_TOPIC_EXCEPTION", name, err)
		}
		if err := m.Dirs()[0].Err; err != nil {
			t.Fatalf("directory error after rejecting %.20q = %v, want none", name, err)
		}
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) != 1 {
		t.Errorf("entries of the parent directory = %v, %v; want only the log directory", names, err)
	}
}

// Each directory gets as many logs as the others; who makes thousands does not have
// them counted for each.
func TestANewLogCostsTheSameHoweverManyThereAre(t *testing.T) {
	o := options(t, vfs.NewMem(), newClock())
	o.Dirs = []string{"/a", "/b", "/c"}
	m := open(t, o)
	defer m.Close()
	next := int32(0)
	more := func(n int) {
		for range n {
			_, err := m.Create(wire.TopicPartition{Topic: "t", Partition: next}, wire.UUID{}, nil)
			must(t, err)
			next++
		}
	}
	more(9000)
	for i := range int32(300) { // all of one directory
		must(t, m.Delete(wire.TopicPartition{Topic: "t", Partition: 3 * i}))
	}
	more(300)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	more(30)
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / 30; each > 40<<10 {
		t.Errorf("a log takes %d KB", each>>10)
	}
	count := map[string]int{}
	for _, l := range m.Logs() {
		count[l.Dir()]++
	}
	if count["/a"] != 3010 || count["/b"] != 3010 || count["/c"] != 3010 {
		t.Errorf("logs by directory = %v, want 3010 in each", count)
	}
}

func TestSortedLogsFollowTheTable(t *testing.T) {
	random := seed(t)
	table := map[wire.TopicPartition]*Log{}
	var sorted sortedLogs
	var got, want []*Log
	for round := range 300 {
		for range random.IntN(12) {
			tp := wire.TopicPartition{Topic: strconv.Itoa(random.IntN(4)), Partition: random.Int32N(12)}
			if table[tp] = (&Log{tp: tp}); random.IntN(2) == 0 {
				delete(table, tp)
			}
			sorted.invalidate(tp)
		}
		next := sorted.of(table)
		if !slices.Equal(got, want) {
			t.Fatalf("round %d modified the previous result", round)
		}
		got, want = next, slices.SortedFunc(maps.Values(table), func(a, b *Log) int { return checkpoint.ComparePartitions(a.tp, b.tp) })
		if !slices.Equal(got, want) {
			t.Fatalf("round %d: the list differs from the table", round)
		}
	}
}

package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

func TestDirectoryNames(t *testing.T) {
	for name, want := range map[string]string{
		"t-0": "t-0", "a-b-12": "a-b-12", "__consumer_offsets-49": "__consumer_offsets-49",
		"t": "", "t-": "", "-1": "", "t-x": "", "t-01": "", "t--1": "t--1", "t-99999999999": "", "__cluster_metadata-0": "",
		"t-0.0123456789abcdef0123456789abcdef-delete": "", "t-0.0123456789abcdef0123456789abcdef-future": "",
	} {
		tp, ok := layout.ParsePartitionDir(name)
		if ok != (want != "") || ok && tp.String() != want {
			t.Errorf("ParsePartitionDir(%q) = %v, %t; want %q", name, tp, ok, want)
		}
	}
	long := wire.TopicPartition{Topic: strings.Repeat("x", 249), Partition: 123}
	name := layout.DeleteDirName(long)
	if len(name) != 255 || !layout.IsDeleteDir(name) || !strings.Contains(name, "-123.") {
		t.Fatalf("name of the deleted directory has %d bytes: %s; want 255, with partition 123 and the delete suffix", len(name), name)
	}
	if name := layout.DeleteDirName(tp0); !layout.IsDeleteDir(name) || !strings.HasPrefix(name, "t-0.") || len(name) != 4+32+7 {
		t.Fatalf("name of the deleted directory = %s, want t-0, a dot, 32 digits and -delete", name)
	}
	if layout.IsDeleteDir("some-delete") || layout.IsDeleteDir("t-0.xyz-delete") {
		t.Fatal("IsDeleteDir accepts some-delete or t-0.xyz-delete, want neither")
	}
}

func TestMetaPropertiesMustFit(t *testing.T) {
	for _, c := range []struct{ content, want string }{
		{"version=0\nbroker.id=1\ncluster.id=cluster\n", ""},
		{"#\n#Mon\nbroker.id=1\nversion=0\ncluster.id=cluster\ndirectory.id=x\n", ""},
		{"version=0\n", ""},
		{"version=0\nbroker.id=2\ncluster.id=cluster\n", "broker.id"},
		{"version=0\nbroker.id=1\ncluster.id=other\n", "ZooKeeper"},
		{"version=1\nnode.id=1\ncluster.id=cluster\n", "KRaft"},
		{"version=7\n", "version"},
		{"broker.id=1\n", "version"},
		{"\x00\x01\x02garbage", "no \"=\""},
		{"version=0\nbroker.id=x\n", "broker.id"},
		{"", "version"},
	} {
		mem := vfs.NewMem()
		must(t, mem.MkdirAll("/d", 0o755))
		must(t, vfs.WriteFile(mem, "/d/"+layout.MetaFile, []byte(c.content), 0o644))
		m, err := Open(options(t, mem, newClock()))
		if c.want == "" {
			must(t, err)
			if id, err := metafile.ReadIdentity(mem, []string{"/d"}); err != nil || id != (Identity{BrokerID: 1, ClusterID: "cluster"}) {
				t.Errorf(`identity after a start with %q = %+v, %v; want broker 1 of "cluster"`, c.content, id, err)
			}
			must(t, m.Close())
			continue
		}
		if !errors.Is(err, ErrMeta) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Open with %q: error = %v, want ErrMeta with %q", c.content, err, c.want)
		}
		if ok, _ := vfs.Exists(mem, "/d/"+layout.CleanFile); ok {
			t.Error("a clean mark after a failed start")
		}
	}
	mem := vfs.NewMem()
	must(t, mem.MkdirAll("/d", 0o755))
	must(t, vfs.WriteFile(mem, "/d/"+layout.MetaFile, []byte("version=0\nbroker.id=1\ncluster.id=old\n"), 0o644))
	o := options(t, mem, newClock())
	o.ClusterCreated = true
	if _, err := Open(o); err == nil || !strings.Contains(err.Error(), "ZooKeeper is the store that was reset") {
		t.Errorf("Open in a new cluster: error = %v, want one that says ZooKeeper was reset", err)
	}
}

func TestIdentitiesMustAgree(t *testing.T) {
	mem := vfs.NewMem()
	for dir, text := range map[string]string{"/a": "version=0\nbroker.id=1\n", "/b": "version=0\nbroker.id=2\n", "/c": "version=0\nbroker.id=1\ncluster.id=x\n"} {
		must(t, mem.MkdirAll(dir, 0o755))
		must(t, vfs.WriteFile(mem, dir+"/"+layout.MetaFile, []byte(text), 0o644))
	}
	if id, err := metafile.ReadIdentity(mem, []string{"/missing"}); err != nil || id.BrokerID != -1 {
		t.Errorf("identity of a missing directory = %+v, %v; want broker -1", id, err)
	}
	if id, err := metafile.ReadIdentity(mem, []string{"/a", "/c"}); err != nil || id != (Identity{BrokerID: 1, ClusterID: "x"}) {
		t.Errorf("identity of agreeing directories = %+v, %v; want broker 1 of cluster x", id, err)
	}
	if _, err := metafile.ReadIdentity(mem, []string{"/a", "/b"}); !errors.Is(err, ErrMeta) {
		t.Errorf("identity of two brokers' directories: error = %v, want ErrMeta", err)
	}
}

func TestEveryErrorHasACode(t *testing.T) {
	for err, want := range map[error]wire.Code{
		nil: wire.None, ErrClosed: wire.NotLeaderOrFollower, ErrOffline: wire.KafkaStorageError, ErrOffsetOutOfRange: wire.OffsetOutOfRange,
		ErrUnexpectedOffset: wire.UnknownServerError, ErrBatchTooLarge: wire.RecordListTooLarge, ErrOutOfOrderSequence: wire.OutOfOrderSequenceNumber,
		ErrProducerFenced: wire.InvalidProducerEpoch, ErrInvalidTxnState: wire.InvalidTxnState, ErrCoordinatorFenced: wire.TransactionCoordinatorFenced,
		ErrInvalidBatch: wire.CorruptMessage, ErrInconsistentTopicID: wire.InconsistentTopicID, ErrPolicy: wire.PolicyViolation,
		ErrNotFound: wire.NotLeaderOrFollower, ErrNoDir: wire.KafkaStorageError, wire.InvalidRecord: wire.InvalidRecord,
		&CorruptionError{Cause: segment.ErrTorn}: wire.CorruptMessage, errors.New("disk"): wire.KafkaStorageError,
	} {
		if got := Code(err); got != want {
			t.Errorf("%v is %v, expected %v", err, got, want)
		}
		if err != nil {
			if got := Code(fmt.Errorf("wrapped: %w", err)); got != want {
				t.Errorf("wrapped %v is %v, expected %v", err, got, want)
			}
		}
	}
}

// A directory or segment that somebody gave another name is not passed in silence, nor is
// the reason why a directory can't be used, which is told once for all of its logs.
func TestAStartNamesWhatItLeavesAlone(t *testing.T) {
	s := newScene(t)
	must(t, s.fs.MkdirAll("/d/t_0", 0o755))
	must(t, s.fs.MkdirAll("/d/lost+found", 0o755))
	must(t, vfs.WriteFile(s.fs, "/d/t-0/7.log", nil, 0o644))
	for i := range 20 {
		must(t, s.fs.MkdirAll(fmt.Sprintf("/d/other-%d", i), 0o755))
	}
	start := func(fsys vfs.FS) (string, error) {
		var lines bytes.Buffer
		o := options(t, fsys, newClock())
		o.Logger = slog.New(slog.NewTextHandler(&lines, nil))
		m, err := Open(o)
		if err == nil {
			err = m.Close()
		}
		return lines.String(), err
	}
	must(t, s.fs.Remove("/d/"+layout.RecoveryPointFile)) // so that all are loaded
	text, err := start(s.fs)
	if err != nil || !strings.Contains(text, "path=t_0") || !strings.Contains(text, "file=7.log") || strings.Contains(text, "lost+found") {
		t.Errorf("startup error = %v, log = %q; want no error, and t_0 and 7.log named but not lost+found", err, text)
	}
	must(t, s.fs.Remove("/d/"+layout.RecoveryPointFile))
	text, _ = start(vfs.NewFaulty(s.fs, func(_ vfs.Op, name string, _ int) error {
		if strings.HasPrefix(name, "/d/t-0/") || strings.HasPrefix(name, "/d/other-") {
			return fs.ErrPermission
		}
		return nil
	}))
	if !strings.Contains(text, "belong to the user that runs the broker") || strings.Count(text, "log directory is offline") != 1 {
		t.Errorf(`startup log = %q, want advice on file ownership, and "log directory is offline" once`, text)
	}
}

// When others fill the disk to the last byte, reads go on, and what could not be
// written down meanwhile is when there is room.
func TestADiskThatOthersFill(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	disk := &diskOf{free: 1 << 29}
	disk.FS = vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
		if op == vfs.OpWrite && disk.free == 0 {
			return syscall.ENOSPC
		}
		return nil
	})
	m := open(t, options(t, disk, c))
	l := create(t, m, nil)
	appendPlain(t, l, 2, c.Now().UnixMilli(), "v")
	l.SetHighWatermark(2)
	must(t, l.AssignEpoch(3))
	disk.free = 0
	for range 200 {
		m.Tick(c.advance(time.Second))
	}
	if got := readAll(t, l, 0, 2, 1000); len(got) != 2 || l.Err() != nil {
		t.Fatalf("records on a full disk = %v, log error = %v; want 2 and none", got, l.Err())
	}
	disk.free = 1 << 29
	for range 70 {
		m.Tick(c.advance(time.Second))
	}
	if appendPlain(t, l, 2, c.Now().UnixMilli(), "v"); l.RecoveryPoint() != 2 || string(readFile(t, mem, "/d/"+layout.HighWatermarkFile)) != "0\n1\nt 0 2\n" {
		t.Fatalf("recovery point once there is space = %d, want 2, and 2 in the high watermark checkpoint", l.RecoveryPoint())
	}
	must(t, m.Close())
}

// A sync that runs while the first segment's file is being made does not count for
// its name.
func TestTheNameOfTheFirstSegmentIsSynced(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	var l *Log
	var once sync.Once
	armed := false
	fsys := vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if armed && op == vfs.OpOpen && strings.HasSuffix(name, "00.log") {
			once.Do(func() { must(t, l.checkpoint()) })
		}
		return nil
	})
	m := open(t, options(t, fsys, c))
	l = create(t, m, topicConfig(t, "flush.messages", "1"))
	armed = true
	info, err := l.Append(AppendRequest{Records: plain(t, 1, 0, "v"), LogAppendTime: -1})
	must(t, err)
	after := mem.CrashClone(vfs.LoseUnsynced, nil)
	o := options(t, after, c)
	o.BootID = "other"
	m2 := open(t, o)
	l2, _ := m2.Log(tp0)
	if l2 == nil || l2.EndOffset() != info.LastOffset+1 {
		t.Error("an acknowledged record has gone")
	}
	must(t, m2.Close())
	must(t, m.Close())
}

package keeper

import (
	"encoding/binary"
	"errors"
	"hash/adler32"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
)

func importStore(from, to string) (Moved, error) {
	st, err := Source{Dir: from}.Read()
	if err != nil {
		return Moved{}, err
	}
	return st.Export(to)
}

func TestASnapshotWithoutItsLogsIsRejected(t *testing.T) {
	st, err := StateOf(map[string][]byte{"/a": nil}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	moved, err := st.Export(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	export, err := os.ReadFile(moved.File)
	if err != nil {
		t.Fatal(err)
	}
	unmarked := slices.Concat(fileHeader(snapMagic, -1), export[headerSize:])
	checksumAt := len(unmarked) - 13
	binary.BigEndian.PutUint64(unmarked[checksumAt:], uint64(adler32.Checksum(unmarked[:checksumAt])))
	withDigest := slices.Concat(unmarked, make([]byte, 20), unmarked[checksumAt:])
	log, _ := writeCommits(t, 10, 1, 1, 1)

	type files map[string][]byte
	for name, c := range map[string]struct {
		files               files
		importErr, startErr error
	}{
		"an export":                       {files{"snapshot.1": export}, nil, nil},
		"an export of an earlier release": {files{"snapshot.1": unmarked}, ErrNoLogs, nil},
		"an export in an ensemble":        {files{"snapshot.1": export, epochFile: []byte("1")}, ErrNoLogs, ErrNoLogs},
		"a snapshot with a digest":        {files{"snapshot.0": withDigest}, ErrNoLogs, ErrNoLogs},
		"several snapshots":               {files{"snapshot.1": export, "snapshot.9": unmarked}, ErrNoLogs, ErrNoLogs},
		"logs from before the snapshot":   {files{"snapshot.9": withDigest, "log.1": log}, ErrNoLogs, nil},
		"logs up to the snapshot":         {files{"snapshot.3": withDigest, "log.1": log}, nil, nil},
		"logs beyond the snapshot":        {files{"snapshot.1": withDigest, "log.1": log}, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			err := os.Mkdir(filepath.Join(dir, dataSubdir), 0o700)
			for file, data := range c.files {
				err = errors.Join(err, os.WriteFile(filepath.Join(dir, dataSubdir, file), data, 0o600))
			}
			if err != nil {
				t.Fatal(err)
			}
			if _, err := (Source{Dir: dir}).Read(); !errors.Is(err, c.importErr) {
				t.Errorf("import: %v, want %v", err, c.importErr)
			}
			if _, err := (Source{Dir: dir, WithoutLogs: true}).Read(); err != nil {
				t.Errorf("import without logs: %v", err)
			}
			if _, _, err := ReadStore(vfs.OS, dir, filepath.Join(dir, "mistyped"), slog.Default()); !errors.Is(err, c.startErr) {
				t.Errorf("a member's start: %v, want %v", err, c.startErr)
			}
			o := quiet()
			o.Dir = dir
			if _, err := count(t, o); !errors.Is(err, c.startErr) {
				t.Errorf("a standalone start: %v, want %v", err, c.startErr)
			}
		})
	}
}

func TestASubtreeKeepsItsStatsAndDropsSessions(t *testing.T) {
	const session, zxid = 7, 0x500000009
	acl := []jute.ACL{{Perms: jute.PermRead, ID: jute.ID{Scheme: "sasl", ID: "kafka"}}}
	kept := record{path: "/kafka/a", data: []byte("x"), acl: acl, czxid: 2, mzxid: 3, pzxid: 4, ctime: 5, mtime: 6, version: 7, cversion: 8}
	tree := firstTree()
	for _, r := range []record{{path: "/kafka"}, kept, {path: "/kafka/owned", owner: session}, {path: "/kafka2", mtime: 99}} {
		tree.put(&r)
	}
	whole := newState(image{tree: tree, sessions: map[int64]int32{session: 1000}}, Header{Zxid: zxid})
	if got := whole.LastChange("/kafka").UnixMilli(); got != kept.mtime {
		t.Errorf("the last change is at %d", got)
	}
	dir := t.TempDir()
	moved, err := whole.Subtree("/kafka").Export(dir)
	if err != nil || moved.Sessions != 0 || moved.Zxid != zxid {
		t.Fatalf("export of the subtree = %+v, %v; want no sessions and zxid %d", moved, err, zxid)
	}
	st, err := Source{Dir: dir}.Read()
	if err != nil {
		t.Fatal(err)
	}
	if names := st.Children("/"); !slices.Equal(names, []string{"a", "zookeeper"}) {
		t.Fatalf("children of the root = %v, want a and zookeeper", names)
	}
	if got := st.core.tree.get("/a"); got.stat(0) != kept.stat(0) || !slices.Equal(got.acl, acl) {
		t.Errorf("imported znode /a = %+v, want %+v", got.record, kept)
	}
}

package quorum

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	pb "go.etcd.io/raft/v3/raftpb"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
)

// The files of a member; docs/internals/formats/quorum.md describes them.
const (
	logFile      = "log"
	snapshotFile = "snapshot"
	fetchedFile  = "snapshot.fetched" // being received from the leader
	reserveFile  = "reserve"
	tmpSuffix    = ".tmp"
	newSuffix    = ".new" // a quorum directory that is being created
	oldSuffix    = ".old" // the last one that was set aside
	storeSuffix  = ".before-quorum"

	markerText  = "This directory belongs to a Barnabas quorum. A single server must not start in it.\n"
	reserveSize = 16 << 20
	maxHeader   = 64 << 20 // of a snapshot
)

// snapshotHeader is the first frame of a snapshot file. ZooKeeper's format follows.
type snapshotHeader struct {
	Version int
	At      position
	Roster  roster
	Raft    confState
	Keeper  keeper.Header
	Epochs  []epoch `json:",omitempty"`
}

// confState is Raft's configuration. It differs from the roster during a joint change.
type confState struct {
	Voters, Outgoing, Learners []uint64
}

func (c confState) proto() *pb.ConfState {
	return &pb.ConfState{Voters: c.Voters, VotersOutgoing: c.Outgoing, Learners: c.Learners, AutoLeave: new(len(c.Outgoing) > 0)}
}

// directory is Options.Dir. Its owner holds keeper.Lock.
type directory struct {
	fs   vfs.FS
	root string
}

func (d directory) quorum() string          { return filepath.Join(d.root, keeper.QuorumSubdir) }
func (d directory) store() string           { return filepath.Join(d.root, keeper.StoreSubdir) }
func (d directory) file(name string) string { return filepath.Join(d.quorum(), name) }

// IsDir reports whether dir belongs, or belonged, to a member of a quorum.
func IsDir(fsys vfs.FS, dir string) bool {
	d := directory{fsys, dir}
	if info, err := fsys.Stat(d.store()); err == nil && !info.IsDir() {
		return true
	}
	ok, _ := vfs.Exists(fsys, d.quorum())
	return ok
}

// contents is a quorum directory in memory. The log starts at the snapshot.
type contents struct {
	snapshot snapshotHeader
	size     int64 // of the snapshot
	state    *keeper.State
	log      logContent
}

// readContents reads a quorum directory and changes nothing. If only the log is corrupt,
// it returns the intact part with the error.
func readContents(fsys vfs.FS, dir string) (*contents, error) {
	c, err := readSnapshot(fsys, filepath.Join(dir, snapshotFile))
	if err != nil {
		return nil, err
	}
	c.log, err = readLog(fsys, dir)
	if c.log.Quorum != c.snapshot.Roster.Quorum || c.log.Base.Index > c.snapshot.At.Index {
		if err == nil {
			err = fmt.Errorf("%w: %s: the log does not continue the snapshot", keeper.ErrCorrupt, dir)
		}
		c.log.Base, c.log.entries = c.snapshot.At, nil
	}
	c.log.rebase(c.snapshot.At)
	return c, err
}

func missingIsCorrupt(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", keeper.ErrCorrupt, err)
	}
	return err
}

func readSnapshot(fsys vfs.FS, name string) (_ *contents, err error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, missingIsCorrupt(err)
	}
	defer func() {
		_ = f.Close() // only read
		if err != nil {
			err = fmt.Errorf("%s: %w", name, err)
		}
	}()

	c := &contents{}
	if c.size, err = f.Size(); err != nil {
		return nil, err
	}

	head := make([]byte, frameHead)
	if _, err = f.ReadAt(head, 0); err == nil {
		head = make([]byte, min(frameSize(head, 0), maxHeader))
		_, err = f.ReadAt(head, 0)
	}
	if err != nil && err != io.EOF {
		return nil, err
	}
	n, err := parseHeader(head, &c.snapshot)
	if err != nil {
		return nil, err
	}

	body := io.NewSectionReader(f, int64(n), c.size-int64(n))
	if c.state, err = keeper.ReadState(c.snapshot.Keeper, body, body.Size()); err != nil {
		return nil, err
	}
	return c, nil
}

// writeSnapshot writes and fsyncs a snapshot file and returns its size.
func writeSnapshot(fsys vfs.FS, name string, h snapshotHeader, snap *keeper.Snapshot, stop <-chan struct{}) (size int64, err error) {
	defer snap.Discard()
	h.Version, h.Keeper = formatVersion, snap.Header
	err = writeFile(fsys, name, func(f vfs.File) error {
		head := headerFrame(h)
		_, err := f.WriteAt(head, 0)
		if err == nil {
			err = snap.WriteAt(f, int64(len(head)), stop)
		}
		if err == nil {
			size, err = f.Size()
		}
		return err
	})
	return size, err
}

// writeFile creates a file, and removes it if fill fails.
func writeFile(fsys vfs.FS, name string, fill func(vfs.File) error) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err = errors.Join(fill(f), f.Close()); err != nil {
		_ = fsys.Remove(name) // the next attempt overwrites it anyway
	}
	return err
}

// publish renames durably within a directory.
func publish(fsys vfs.FS, from, to string) error {
	if err := fsys.Rename(from, to); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(to))
}

// create atomically creates the quorum directory, and sets an existing one aside. fill
// writes the snapshot to the given name.
func (d directory) create(node int32, dir uint64, fill func(name string) (snapshotHeader, error)) error {
	next := d.quorum() + newSuffix
	if err := d.fs.RemoveAll(next); err != nil {
		return err
	}
	if err := d.fs.Mkdir(next, 0o700); err != nil {
		return err
	}
	h, err := fill(filepath.Join(next, snapshotFile))
	if err != nil {
		return err
	}
	w, err := createLog(d.fs, next, logContent{
		NodeID: node, Dir: dir, Quorum: h.Roster.Quorum, Base: h.At,
		state: hardState{term: h.At.Term, commit: h.At.Index},
	})
	if err != nil {
		return err
	}
	if err := w.f.Close(); err != nil {
		return err
	}
	if err := d.setAside(); err != nil {
		return err
	}
	return publish(d.fs, next, d.quorum())
}

// found creates a quorum with the state st, whose only voter is the directory of self.
func (d directory) found(self rosterEntry, r roster, st *keeper.State) error {
	self.Voter = true
	r.Quorum, r.Members = fmt.Sprintf("%016x", randomID()), []rosterEntry{self}
	h := snapshotHeader{At: position{1, 1}, Roster: r, Raft: confState{Voters: []uint64{self.Dir}}}
	return d.create(self.NodeID, self.Dir, func(name string) (snapshotHeader, error) {
		_, err := writeSnapshot(d.fs, name, h, st.Snapshot(), nil)
		return h, err
	})
}

// setAside renames the quorum directory, if there is one.
func (d directory) setAside() error {
	if ok, err := vfs.Exists(d.fs, d.quorum()); !ok {
		return err
	}
	if err := d.mark(); err != nil {
		return err
	}
	if err := d.fs.RemoveAll(d.quorum() + oldSuffix); err != nil {
		return err
	}
	return publish(d.fs, d.quorum(), d.quorum()+oldSuffix)
}

// mark replaces a single server's files, which it keeps under another name, with a
// regular file. No single server starts then, and the node never creates a new quorum.
func (d directory) mark() error {
	info, err := d.fs.Stat(d.store())
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case !info.IsDir():
		return d.fs.SyncDir(d.root)
	default:
		name := d.store() + storeSuffix
		for i := 2; ; i++ {
			if taken, _ := vfs.Exists(d.fs, name); !taken {
				break
			}
			name = d.store() + storeSuffix + "." + strconv.Itoa(i)
		}
		if err := publish(d.fs, d.store(), name); err != nil {
			return err
		}
	}
	return vfs.WriteFileAtomic(d.fs, d.store(), []byte(markerText), 0o600, true)
}

// resume prepares a quorum directory for writing. It rewrites the log, which removes a
// torn frame and makes durable whatever was read from the page cache.
func (d directory) resume(c *contents) (*logWriter, error) {
	// The two fsyncs are independent, and a failure of either is an error.
	if err := errors.Join(d.fs.SyncDir(d.root), d.fs.SyncDir(d.quorum())); err != nil {
		return nil, err
	}
	if err := d.mark(); err != nil {
		return nil, err
	}
	for _, name := range []string{d.file(fetchedFile), d.file(snapshotFile + tmpSuffix), d.quorum() + newSuffix} {
		if err := d.fs.RemoveAll(name); err != nil {
			return nil, err
		}
	}
	w, err := createLog(d.fs, d.quorum(), c.log)
	if errors.Is(err, syscall.ENOSPC) {
		// Without the reserve no write may fit, and a copy of the log can exceed it.
		if released := d.fs.Remove(d.file(reserveFile)) == nil; len(c.log.entries) > 0 {
			return overwriteLog(d.fs, d.quorum())
		} else if released {
			return createLog(d.fs, d.quorum(), c.log)
		}
	}
	if err == nil {
		d.reserve()
	}
	return w, err
}

// reserve allocates space for the log to use on a full disk, if there is plenty. Brokers
// that share the disk need the quorum in order to delete anything.
func (d directory) reserve() {
	if ok, _ := vfs.Exists(d.fs, d.file(reserveFile)); ok {
		return
	}
	if free, _, err := d.fs.Free(d.root); err == nil && free > 8*reserveSize {
		_ = writeFile(d.fs, d.file(reserveFile), func(f vfs.File) error { return f.Reserve(0, reserveSize) }) // optional
	}
}

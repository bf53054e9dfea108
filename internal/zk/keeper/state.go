package keeper

import (
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
)

// State is the replicated content of a server that is not running: the tree, the
// sessions and the Header. It is not safe for concurrent use.
type State struct{ core *core }

// Header is the part of a State that ZooKeeper's snapshot format does not hold.
type Header struct {
	Zxid        int64
	Secret      []byte  // key for session passwords
	LastSession int64   // the highest session id so far
	Imported    []int64 // sessions that still have Apache ZooKeeper's password
}

func newState(img image, h Header) *State {
	img.zxid, img.secret = h.Zxid, h.Secret
	return &State{newFollowerCore(img, h)}
}

// NewState returns an empty tree with a new secret.
func NewState() *State {
	return newState(image{tree: firstTree()}, Header{Secret: newSecret()})
}

func newSecret() []byte {
	secret := make([]byte, secretSize)
	_, _ = rand.Read(secret) // never fails
	return secret
}

// ReadState reads a snapshot that Snapshot.WriteAt wrote.
func ReadState(h Header, r io.ReaderAt, size int64) (*State, error) {
	tree, sessions, err := readSnapshot(r, size)
	if err != nil {
		return nil, err
	}
	return newState(image{tree: tree, sessions: sessions}, h), nil
}

// ReadStore reads the files of a stopped single server or Apache ZooKeeper, and changes
// none. logDir is Apache's dataLogDir, or "". The state is nil if the store is empty.
// Apache's files have no secret: own is then false, and the state gets a new one.
func ReadStore(fsys vfs.FS, dir, logDir string, logger *slog.Logger) (st *State, own bool, err error) {
	s := &fileStore{fs: fsys, dir: dir, logDir: logDir, logger: logger, readOnly: true}
	if ok, err := vfs.Exists(fsys, filepath.Join(s.logs(), dataSubdir)); err == nil && !ok {
		s.logDir = "" // a single server keeps its logs in dir
	}
	img, err := s.load()
	if err != nil || img.tree == nil {
		return nil, false, err
	}
	h := Header{Zxid: img.zxid, Secret: img.secret}
	if own = img.secret != nil; !own {
		h.Secret, h.Imported = newSecret(), slices.Collect(maps.Keys(img.sessions))
		// Clients have seen the first zxid of an epoch, even if it has no transaction.
		if text, err := vfs.ReadFile(fsys, s.path(epochFile), 64); err == nil {
			epoch, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 32)
			h.Zxid = max(h.Zxid, epoch<<32)
		}
	}
	return newState(img, h), own, nil
}

// Lock creates dir and takes the lock that a server holds on it.
func Lock(fsys vfs.FS, dir string) (io.Closer, error) {
	if err := vfs.MkdirAllSynced(fsys, dir, 0o700); err != nil {
		return nil, fmt.Errorf("keeper: %w", err)
	}
	return lockDir(fsys, dir)
}

// Header returns the current header.
func (s *State) Header() Header { return s.core.header() }

// Znodes returns the number of nodes in the tree.
func (s *State) Znodes() int { return len(s.core.tree.nodes) }

// Apply applies a batch that Replica.TakeBatch returned.
func (s *State) Apply(batch []byte) error {
	_, err := s.core.replay(batch)
	return err
}

// NextEpoch starts the next zxid epoch.
func (s *State) NextEpoch() { s.core.skipEpochs(1) }

// Fence separates the state from a history that may have continued without it. It skips
// many zxid epochs and replaces the secret, so that no session can be resumed. The sessions
// then expire at once, since new ones would only wait for their ephemeral nodes.
func (s *State) Fence() {
	s.core.skipEpochs(1 << (jute.RecoveryShift - 32))
	s.core.secret = newSecret()
	for _, session := range s.core.sessions {
		session.imported, session.timeout = false, time.Millisecond
	}
}

// Export writes the state as Export does.
func (s *State) Export(to string) (Moved, error) {
	return s.Save(vfs.OS, to)
}

// Snapshot starts a snapshot.
func (s *State) Snapshot() *Snapshot {
	return s.core.startSnapshot(func(f func()) { f() })
}

// Snapshot is a point-in-time view of a State or Replica. WriteAt or Discard must
// return before the next snapshot is started.
type Snapshot struct {
	Header Header
	tree   *tree
	snap   *snapshot
	locked func(func())
}

func (c *core) startSnapshot(locked func(func())) *Snapshot {
	return &Snapshot{Header: c.header(), tree: c.tree, snap: c.beginSnapshot(), locked: locked}
}

// WriteAt writes the snapshot in ZooKeeper's format at offset at, and fsyncs the file.
// It returns ErrClosed once stop is closed.
func (s *Snapshot) WriteAt(f vfs.File, at int64, stop <-chan struct{}) error {
	defer s.Discard()
	w := newSnapshotFile(nil, s.snap, f)
	w.at = at
	for records := make([]*record, 0, recordsAtOnce); ; {
		select {
		case <-stop:
			return ErrClosed
		default:
		}
		s.locked(func() { records = s.tree.take(recordsAtOnce, records[:0]) })
		if len(records) == 0 {
			return w.seal()
		}
		if err := w.write(records); err != nil {
			return err
		}
	}
}

// Discard releases a snapshot that will not be written.
func (s *Snapshot) Discard() {
	s.locked(func() {
		if s.tree.snap == s.snap {
			s.tree.endSnapshot()
		}
	})
}

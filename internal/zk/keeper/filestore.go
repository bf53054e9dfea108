package keeper

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
)

// The files of a store, in Options.Dir. The directory "version-2" is in Apache
// ZooKeeper's format, so either server can start on the other's files.
const (
	dataSubdir    = "version-2"
	lockFile      = "lock"
	secretFile    = "secret"
	newSecretFile = "secret.new"   // until the commit that writes it is durable
	spareFile     = "spare"        // preallocated next log
	newSnapshot   = "snapshot.new" // snapshot in progress

	secretSize = 32
	spareSize  = 16 << 20
	spareAfter = 64 // commits before preallocation starts

	// syncInterval is the number of bytes that background writers write between fsyncs,
	// because a commit's fsync also waits for their dirty pages. With 4 MiB the p99 write
	// latency doubled during a snapshot.
	syncInterval = 256 << 10

	keptSnapshots = 2
	minLogged     = 16 << 20 // bytes of log before a snapshot is worth taking
)

// A member of a quorum keeps its files in QuorumSubdir, and has a regular file in place of
// StoreSubdir, so that no single server starts in its directory.
const (
	StoreSubdir  = dataSubdir
	QuorumSubdir = "quorum"
)

// fileStore keeps the state in transaction logs and snapshots.
//
// A commit is one write and one fsync of the newest log. Extending a file costs an
// extra journal write per fsync, so once the server is busy, new logs are preallocated
// with zeros.
type fileStore struct {
	fs     vfs.FS
	dir    string
	logDir string // where logs are if not in dir (ZooKeeper's dataLogDir); for reading only
	logger *slog.Logger
	lock   io.Closer

	readOnly  bool     // another server's files: never repaired
	importing bool     // Source.Read judges a lack of logs
	unsynced  []string // directories with entries that are not fsynced yet
	log       vfs.File // nil: none yet
	first     bool     // no log exists, so the next one is log.1
	end       int64    // position of the next entry
	allocated int64    // preallocated size of log
	lastZxid  int64    // of the last entry in the logs; 0: unknown
	commits   int      // since this store was opened
	scratch   []byte

	logged   atomic.Int64 // log bytes written since the newest snapshot
	snapSize atomic.Int64 // bytes of the newest snapshot

	spare struct {
		sync.Mutex
		file    vfs.File // ready to become a log
		working bool     // preallocation is in progress
		closed  bool
	}
	wg sync.WaitGroup
}

// openFiles opens or creates the store in dir. Only the lock file is written before
// the first commit.
func openFiles(fsys vfs.FS, dir string, logger *slog.Logger) (*fileStore, error) {
	if ok, _ := vfs.Exists(fsys, filepath.Join(dir, QuorumSubdir)); ok {
		return nil, fmt.Errorf("%w: %s", ErrReplicated, dir)
	}
	data := filepath.Join(dir, dataSubdir)
	if info, err := fsys.Stat(data); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("%w: %s", ErrReplicated, dir)
	}
	unsynced, err := missingParents(fsys, data)
	if err == nil {
		err = fsys.MkdirAll(data, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("keeper: %w", err)
	}
	lock, err := lockDir(fsys, dir)
	if err != nil {
		return nil, err
	}
	return &fileStore{fs: fsys, dir: dir, logger: logger, lock: lock, unsynced: unsynced}, nil
}

func lockDir(fsys vfs.FS, dir string) (io.Closer, error) {
	lock, err := fsys.Lock(filepath.Join(dir, lockFile))
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return nil, fmt.Errorf("%w: %s", ErrLocked, dir)
	case err != nil:
		return nil, fmt.Errorf("keeper: %w", err)
	}
	return lock, nil
}

// missingParents lists the directories that gain an entry when dir is created.
func missingParents(fsys vfs.FS, dir string) ([]string, error) {
	var parents []string
	for {
		ok, err := vfs.Exists(fsys, dir)
		parent := filepath.Dir(dir)
		if err != nil || ok || parent == dir {
			return parents, err
		}
		parents = append(parents, parent)
		dir = parent
	}
}

func (s *fileStore) path(name string) string { return filepath.Join(s.dir, dataSubdir, name) }

func (s *fileStore) logs() string {
	if s.logDir != "" {
		return s.logDir
	}
	return s.dir
}

func (s *fileStore) logPath(zxid int64) string {
	return filepath.Join(s.logs(), dataSubdir, logName(zxid))
}

func logName(zxid int64) string { return "log." + strconv.FormatInt(zxid, 16) }

func snapshotName(zxid int64) string { return "snapshot." + strconv.FormatInt(zxid, 16) }

// files lists the zxids in the names of the logs or snapshots, ascending.
func (s *fileStore) files(prefix string) ([]int64, error) {
	dir := s.dir
	if prefix == "log." {
		dir = s.logs()
	}
	entries, err := s.fs.ReadDir(filepath.Join(dir, dataSubdir))
	if err != nil {
		return nil, err
	}
	var zxids []int64
	for _, e := range entries {
		if digits, ok := strings.CutPrefix(e.Name(), prefix); ok {
			if v, err := strconv.ParseUint(digits, 16, 64); err == nil {
				zxids = append(zxids, int64(v))
			}
		}
	}
	slices.Sort(zxids)
	return zxids, nil
}

func (s *fileStore) close() error {
	s.spare.Lock()
	s.spare.closed = true
	s.spare.Unlock()
	s.wg.Wait()
	var errs []error
	if s.spare.file != nil {
		errs = append(errs, s.spare.file.Close(), s.fs.Remove(filepath.Join(s.dir, spareFile)))
	}
	if s.log != nil {
		errs = append(errs, s.log.Close())
	}
	return errors.Join(append(errs, s.lock.Close())...)
}

func (s *fileStore) size() (snapshots, logs int64) {
	for prefix, sum := range map[string]*int64{"snapshot.": &snapshots, "log.": &logs} {
		zxids, _ := s.files(prefix)
		for _, z := range zxids {
			if info, err := s.fs.Stat(s.path(prefix + strconv.FormatInt(z, 16))); err == nil {
				*sum += info.Size()
			}
		}
	}
	return snapshots, logs
}

func (s *fileStore) commit(b *batch) error {
	secret, err := s.writeSecret(b.secret)
	if err != nil {
		return fmt.Errorf("%w: %w", errNotWritten, err)
	}
	if secret != nil {
		defer func() { _ = secret.Close() }() // fsynced or discarded
	}

	first := slices.IndexFunc(b.txns, func(t *txn) bool { return t.zxid != 0 })
	if err := s.roll(b.txns[first].zxid); err != nil {
		return fmt.Errorf("%w: %w", errNotWritten, err)
	}

	buf, last := s.scratch[:0], s.lastZxid
	var mark []byte
	if s.end == headerSize && last != 0 {
		mark = previousLogMark(last)
	}
	for _, t := range b.txns {
		if t.zxid != 0 {
			buf, last, mark = appendEntry(buf, t, mark), t.zxid, sameCommitMark
		}
	}
	if s.scratch = buf; cap(buf) > 1<<20 {
		s.scratch = nil
	}
	if _, err := s.log.WriteAt(buf, s.end); err != nil {
		return s.rollback(err)
	}

	syncs := []func() error{s.log.Sync}
	if secret != nil {
		syncs = append(syncs, secret.Sync)
	}
	for _, dir := range s.unsynced {
		syncs = append(syncs, func() error { return s.fs.SyncDir(dir) })
	}
	if err := syncConcurrently(syncs); err != nil {
		return fmt.Errorf("keeper: %w", err)
	}

	// The secret gets its name only once the log is durable, so a secret without a log shows that the log was lost.
	if secret != nil {
		err := s.fs.Rename(filepath.Join(s.dir, newSecretFile), filepath.Join(s.dir, secretFile))
		if err = errors.Join(err, s.fs.SyncDir(s.dir)); err != nil {
			return fmt.Errorf("keeper: %w", err)
		}
	}

	s.unsynced, s.lastZxid = nil, last
	s.end += int64(len(buf))
	s.logged.Add(int64(len(buf)))
	if s.commits++; s.commits >= spareAfter && s.end+spareSize/2 > s.allocated {
		s.makeSpare()
	}
	return nil
}

// writeSecret writes the secret, unless it is nil. The caller renames it once the log is
// durable, so a secret without a log shows a loss; see CheckUnused.
func (s *fileStore) writeSecret(secret []byte) (vfs.File, error) {
	if secret == nil {
		return nil, nil
	}
	f, err := s.fs.OpenFile(filepath.Join(s.dir, newSecretFile), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	if _, err := f.WriteAt(secret, 0); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// syncConcurrently runs fsyncs in parallel, so that they share a journal commit.
func syncConcurrently(syncs []func() error) error {
	if len(syncs) == 1 {
		return syncs[0]()
	}
	errs := make([]error, len(syncs))
	var wg sync.WaitGroup
	for i, f := range syncs {
		wg.Go(func() { errs[i] = f() })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// rollback truncates a failed write, so that none of it can be recovered.
func (s *fileStore) rollback(cause error) error {
	err := s.log.Truncate(s.end)
	if err == nil {
		err = s.log.Sync()
	}
	if err != nil {
		return fmt.Errorf("keeper: %w; rollback failed: %w", cause, err)
	}
	s.allocated = 0
	return fmt.Errorf("%w: %w", errNotWritten, cause)
}

// roll creates a log if there is none, or switches to the spare if one is ready and
// the current log is nearly full. It never overwrites an existing log. The caller
// fsyncs the directory.
func (s *fileStore) roll(zxid int64) (err error) {
	if s.log != nil && s.end < s.allocated-spareSize/16 {
		return nil
	}

	s.spare.Lock()
	next := s.spare.file
	s.spare.file = nil
	s.spare.Unlock()
	if s.log != nil && next == nil {
		return nil // keep extending the current log
	}

	name, allocated := s.path(logName(zxid)), int64(spareSize)
	if s.first {
		name = s.path(logName(1))
	}
	if next == nil {
		if next, err = s.fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return err
		}
		allocated = 0
	}

	_, err = next.WriteAt(fileHeader(logMagic, 0), 0)
	if err == nil && allocated > 0 {
		err = s.fs.Rename(filepath.Join(s.dir, spareFile), name)
	}
	if err != nil {
		err = errors.Join(err, next.Close())
		if allocated == 0 {
			err = errors.Join(err, s.fs.Remove(name))
		}
		return err
	}

	if s.log != nil {
		if err := s.log.Close(); err != nil {
			s.logger.Warn("failed to close a transaction log", "err", err)
		}
	}
	s.log, s.first, s.end, s.allocated = next, false, headerSize, allocated
	s.unsynced = append(s.unsynced, filepath.Join(s.dir, dataSubdir))
	return nil
}

// makeSpare preallocates the next log in the background.
func (s *fileStore) makeSpare() {
	s.spare.Lock()
	defer s.spare.Unlock()
	if s.spare.working || s.spare.closed || s.spare.file != nil {
		return
	}
	s.spare.working = true
	s.wg.Go(func() {
		f, err := s.fillSpare()
		s.spare.Lock()
		defer s.spare.Unlock()
		s.spare.working = false
		s.spare.file = f
		if err != nil { // fall back to extending the log
			s.logger.Debug("failed to preallocate a transaction log", "err", err)
		}
	})
}

func (s *fileStore) fillSpare() (vfs.File, error) {
	name := filepath.Join(s.dir, spareFile)
	f, err := s.fs.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	zeros := make([]byte, syncInterval)
	for at := int64(0); at < spareSize && err == nil; at += syncInterval {
		if _, err = f.WriteAt(zeros, at); err == nil {
			err = f.Sync()
		}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), s.fs.Remove(name))
	}
	return f, nil
}

// load recovers the state. If it finds corruption, it changes no file.
func (s *fileStore) load() (image, error) {
	img, err := s.recover()
	if err != nil || s.readOnly {
		return img, err
	}
	if err := s.fs.Remove(filepath.Join(s.dir, spareFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return img, fmt.Errorf("keeper: %w", err)
	}
	return img, nil
}

func (s *fileStore) recover() (image, error) {
	img := image{sessions: map[int64]int32{}}
	secret, err := vfs.ReadFile(s.fs, filepath.Join(s.dir, secretFile), secretSize)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return img, fmt.Errorf("keeper: %w", err)
	}
	if len(secret) == secretSize {
		img.secret = secret
	}

	logs, err := s.files("log.")
	if err != nil {
		return img, fmt.Errorf("keeper: %w", err)
	}
	s.first = len(logs) == 0
	if err := s.loadSnapshot(&img, logs); err != nil {
		return img, err
	}
	if secret != nil && img.secret == nil && (img.tree != nil || len(logs) > 1) {
		return img, fmt.Errorf("%w: %s has %d bytes; remove the file to start, which expires all sessions", ErrCorrupt, secretFile, len(secret))
	}

	if img.tree == nil {
		if len(logs) == 0 {
			return img, CheckUnused(s.fs, s.dir)
		}
		if logs[0] > 1 {
			return img, fmt.Errorf("%w: %s: there is no snapshot and the first log is %s", ErrCorrupt, s.dir, logName(logs[0]))
		}
		img.tree = firstTree()
	}

	logsMayBeElsewhere := len(logs) == 0 && img.secret == nil && s.logDir == ""
	if logsMayBeElsewhere && !s.importing {
		if err := s.checkTakeover(img.zxid); err != nil {
			return img, err
		}
	}
	if len(logs) == 0 && img.secret != nil {
		s.logger.Warn("there is no transaction log; any changes since the snapshot are lost", "dir", s.dir, "snapshot", snapshotName(img.zxid))
	}

	// A log of a later epoch starts at an unrelated zxid, so only a gap within
	// the snapshot's epoch shows that a log is missing.
	if len(logs) > 0 && logs[0] > img.zxid+1 && logs[0]>>32 == img.zxid>>32 {
		return img, fmt.Errorf("%w: %s: the transactions between %s and %s are missing", ErrCorrupt, s.logs(), snapshotName(img.zxid), logName(logs[0]))
	}

	from := 0
	for i, zxid := range logs {
		if zxid <= img.zxid+1 {
			from = i // earlier logs are covered by the snapshot
		}
	}
	for i, zxid := range logs[from:] {
		if err := s.loadLog(&img, zxid, from+i == len(logs)-1); err != nil {
			return img, err
		}
	}
	return img, nil
}

// CheckUnused is for a directory without transactions. It returns ErrCorrupt if a server has
// committed some there.
func CheckUnused(fsys vfs.FS, dir string) error {
	name := filepath.Join(dir, secretFile)
	info, err := fsys.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() < secretSize:
		return nil
	case err != nil:
		return fmt.Errorf("keeper: %w", err)
	}
	return fmt.Errorf("%w: %s has been used, but its transaction log is missing or empty and there is no snapshot; "+
		"restore a backup, or remove %s to start without any znodes", ErrCorrupt, filepath.Join(dir, dataSubdir), name)
}

// loadLog replays one log. The last log stays open for appends.
func (s *fileStore) loadLog(img *image, zxid int64, last bool) error {
	name := logName(zxid)
	mode := os.O_RDWR
	if s.readOnly {
		mode = os.O_RDONLY
	}
	f, err := s.fs.OpenFile(s.logPath(zxid), mode, 0)
	if err != nil {
		return fmt.Errorf("keeper: %w", err)
	}

	tail, size, err := s.replayLog(f, img)
	end, whole := tail.pos, tail.empty()
	if err == nil && last && end == 0 && img.zxid == 0 && s.snapSize.Load() == 0 {
		if err := CheckUnused(s.fs, s.dir); err != nil {
			return errors.Join(err, f.Close())
		}
	}

	switch {
	case err != nil:
		return errors.Join(fmt.Errorf("%s: %w", s.logPath(zxid), err), f.Close())
	case whole && end > 0 && !last, s.readOnly && last:
		return f.Close()
	case !last:
		return errors.Join(fmt.Errorf("%w: %s, byte %d of %d: invalid entry in a log that is not the newest", ErrCorrupt, s.logPath(zxid), end, size), f.Close())
	case end == 0: // its header never reached the disk
		if err := errors.Join(f.Close(), s.fs.Remove(s.path(name))); err != nil {
			return fmt.Errorf("keeper: %w", err)
		}
		s.first = zxid <= 1
		return nil
	}

	s.log, s.end, s.allocated = f, end, size
	if !whole {
		s.logger.Warn("truncating incomplete transaction log tail", "file", name, "position", end, "bytes", size-end)
		s.allocated = 0
		err = f.Truncate(end)
	}

	// The process may have been killed before it fsynced the log or the directory.
	if err = errors.Join(err, f.Sync(), s.fs.SyncDir(filepath.Join(s.dir, dataSubdir))); err != nil {
		return fmt.Errorf("keeper: %w", err)
	}
	return nil
}

// replayLog applies the valid entries of a log to img and returns what follows
// them, which is padding or a torn write, and the file size.
func (s *fileStore) replayLog(f vfs.File, img *image) (tail logTail, size int64, err error) {
	if size, err = f.Size(); err != nil {
		return tail, 0, err
	}
	in := &window{r: f, size: size}
	head, err := in.need(headerSize)
	if err != nil {
		return tail, size, err
	}

	var lastZxid int64
	switch head = head[:min(len(head), headerSize)]; {
	case allZero(head):
	case !bytes.HasPrefix(fileHeader(logMagic, 0), head):
		return tail, size, fmt.Errorf("%w: invalid transaction log header", ErrCorrupt)
	case len(head) == headerSize:
		in.skip(headerSize)
		if err := s.checkFollows(in, img); err != nil {
			return tail, size, err
		}

		// The goroutine sets err and advances the window before it closes entries, so both are safe to use once the
		// loop has ended.
		entries := make(chan []entry, 8)
		go func() {
			defer close(entries)
			err = s.readEntries(in, entries)
		}()
		for batch := range entries {
			for _, e := range batch {
				if lastZxid = e.h.zxid; lastZxid > img.zxid {
					img.replay(e.h, e.t)
					img.zxid = lastZxid
				}
			}
		}
	}

	s.lastZxid = max(s.lastZxid, lastZxid)
	if err == nil {
		tail, err = in.tail()
	}
	if err != nil {
		return tail, size, err
	}
	if err := tail.checkTorn(lastZxid); err != nil {
		return tail, size, fmt.Errorf("%w: invalid entry at byte %d is not a torn write: %w; restore a backup, "+
			"or truncate the file to %[2]d bytes and remove later logs to discard the acknowledged transactions from there on", ErrCorrupt, tail.pos, err)
	}
	return tail, size, nil
}

// checkFollows returns an error if the first entry of a log shows that transactions
// between img and it are missing. Our zxids have gaps, so the entry names its predecessor.
// Apache ZooKeeper logs every zxid of an epoch.
func (s *fileStore) checkFollows(in *window, img *image) error {
	first, err := in.entry()
	if first == nil {
		return err
	}
	previous := previousLog(first)
	if zxid := decodeHeader(jute.NewDecoder(first)).zxid; s.readOnly && img.secret == nil && previous == 0 && zxid>>32 == img.zxid>>32 {
		previous = zxid - 1
	}
	if previous > img.zxid {
		return fmt.Errorf("%w: an earlier transaction log is missing or truncated: this one follows zxid %#x, but the files before it end at %#x",
			ErrCorrupt, previous, img.zxid)
	}
	return nil
}

// entry is one transaction of a log.
type entry struct {
	h txnHeader
	t loggedTxn
}

// readEntries decodes entries up to the first invalid one and sends them in
// batches.
func (s *fileStore) readEntries(in *window, out chan<- []entry) error {
	batch := make([]entry, 0, batchOfNodes)
	defer func() { out <- batch }()
	for {
		b, err := in.entry()
		if b == nil {
			return err
		}
		h, t, ok := decodeEntry(b)
		if !ok {
			return fmt.Errorf("%w: byte %d: transaction %x of type %d is malformed", ErrCorrupt, in.at, h.zxid, h.op)
		}
		if batch = append(batch, entry{h, t}); len(batch) == cap(batch) {
			out <- batch
			batch = make([]entry, 0, batchOfNodes)
		}
		s.logged.Add(int64(len(b)) + entryFixed)
		in.skip(len(b) + entryFixed)
	}
}

// loadSnapshot reads the newest valid snapshot. It falls back to an older one
// only if there are logs to replay on top of it.
func (s *fileStore) loadSnapshot(img *image, logs []int64) error {
	zxids, err := s.files("snapshot.")
	if err != nil {
		return fmt.Errorf("keeper: %w", err)
	}
	for i, zxid := range slices.Backward(zxids) {
		name := snapshotName(zxid)
		f, err := s.fs.OpenFile(s.path(name), os.O_RDONLY, 0)
		if err != nil {
			return fmt.Errorf("keeper: %w", err)
		}
		size, err := f.Size()
		if err == nil {
			img.tree, img.sessions, err = readSnapshot(f, size)
		}
		err = errors.Join(err, f.Close())
		if err == nil {
			img.zxid = zxid
			s.snapSize.Store(size)
			return nil
		}
		if i == 0 || len(logs) == 0 || !errors.Is(err, ErrCorrupt) {
			return fmt.Errorf("%s: %w", name, err)
		}
		s.logger.Error("corrupt snapshot; recovering from the previous snapshot and the transaction logs", "snapshot", name, "err", err)
	}
	return nil
}

func (s *fileStore) due() bool {
	return s.logged.Load() > max(minLogged, s.snapSize.Load()/4)
}

// purge removes old snapshots and the logs that only they need.
func (s *fileStore) purge() error {
	snapshots, err := s.files("snapshot.")
	if err != nil {
		return err
	}
	var errs []error
	for len(snapshots) > keptSnapshots {
		errs = append(errs, s.fs.Remove(s.path(snapshotName(snapshots[0]))))
		snapshots = snapshots[1:]
	}
	logs, err := s.files("log.")
	for len(snapshots) == keptSnapshots && len(logs) > 1 && logs[1] <= snapshots[0]+1 {
		errs = append(errs, s.fs.Remove(s.path(logName(logs[0]))))
		logs = logs[1:]
	}
	return errors.Join(append(errs, err)...)
}

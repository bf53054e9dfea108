package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/stats"
	"barnabas/internal/sys/vfs"
)

// logDir is one log directory: its lock, checkpoints, the queue of logs to be
// synced, and whether it is online.
type logDir struct {
	path     string
	fs       vfs.FS
	cache    *fileCache
	log      *slog.Logger
	events   *logburst.Logger // for what may happen to many partitions at once
	clock    func() time.Time
	lock     io.Closer
	cleanAt  time.Time // when the last stop ended, if it was clean; zero: it was not
	sameBoot bool      // the machine has not restarted since
	links    bool      // a folder in it may lie in another file system
	logs     func() []*Log

	flushTime stats.Histogram

	failure    atomic.Pointer[error]
	bulk       atomic.Bool  // one SyncAll comes instead of single syncs
	full       atomic.Bool  // see checkSpace
	tight      atomic.Bool  // no room is reserved ahead: the disk could get full of it
	scarce     atomic.Bool  // the cleaner stops too
	noRoom     atomic.Bool  // others have filled the disk: a checkpoint would fail
	gaveBack   bool         // what was reserved, since the disk is tight; the manager's tick owns it
	sinceCheck atomic.Int64 // bytes appended since then

	// left is the logs that have left since all checkpoints were last on the disk,
	// which may name them still; guarded by Manager.changing.
	left map[wire.TopicPartition]bool

	setAside setAsideList

	wake chan struct{} // holds at most one token: there is work in mu

	// mu guards what waits to be done; a leaf.
	mu struct {
		sync.Mutex
		queue      []*Log
		touched    map[*Log]struct{} // have something to be written soon
		doomed     []doomed
		notified   bool // OnDirFailure was called
		complaints map[string]complaint
	}

	// checkpoints guards the files below. It is held while one is written, so
	// that an older state never overwrites a newer one.
	checkpoints    sync.Mutex
	highWatermarks offsetCheckpoint
	recoveryPoints offsetCheckpoint
	starts         offsetCheckpoint
	cleaned        offsetCheckpoint
}

// doomed is a file or folder that is to be removed.
type doomed struct {
	path string
	at   time.Time
}

func (d *logDir) now() time.Time { return d.clock() }
func (d *logDir) online() bool   { return d.failure.Load() == nil }

func (d *logDir) err() error {
	if p := d.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// fail takes the directory offline, for good.
func (d *logDir) fail(cause error) {
	if errors.Is(cause, ErrClosed) || errors.Is(cause, ErrOffline) {
		return
	}
	if errors.Is(cause, fs.ErrPermission) {
		cause = fmt.Errorf("%w: the directory and its contents must belong to the user that runs the broker (uid %d)", cause, os.Getuid())
	}
	if d.failure.CompareAndSwap(nil, &cause) {
		d.log.Error("log directory is offline until the broker restarts", "dir", d.path, "err", cause)
		d.poke()
	}
}

// wasTold tells whether OnDirFailure was called.
func (d *logDir) wasTold() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.notified
}

// tellAgain has OnDirFailure called once more.
func (d *logDir) tellAgain() {
	d.mu.Lock()
	d.mu.notified = false
	d.mu.Unlock()
	d.poke()
}

const complaintEvery = 10 * time.Second

// What is complained of.
const (
	cannotWrite = "partition write failed; producers will retry"
	cannotRead  = "partition read failed"
)

// complaint is when something was last logged, and how often it was not since.
type complaint struct {
	at     time.Time
	hidden int
}

// complain logs what failed, at most once in complaintEvery: a full disk or a damaged
// file is no reason to go offline, but somebody has to be told.
func (d *logDir) complain(what string, tp wire.TopicPartition, cause error) {
	if errors.Is(cause, ErrClosed) || errors.Is(cause, ErrOffline) {
		return
	}
	now := d.now()
	d.mu.Lock()
	last := d.mu.complaints[what]
	say := now.Sub(last.at) >= complaintEvery
	if d.mu.complaints == nil {
		d.mu.complaints = map[string]complaint{}
	}
	if say {
		d.mu.complaints[what] = complaint{at: now}
	} else {
		d.mu.complaints[what] = complaint{last.at, last.hidden + 1}
	}
	d.mu.Unlock()
	if say {
		d.log.Error(what, "partition", tp.String(), "dir", d.path, "err", cause, "suppressed", last.hidden)
	}
}

// syncFile makes a file's content durable, syncDir the names in a folder.
func (d *logDir) syncFile(f vfs.File) error {
	if d.bulk.Load() {
		return nil
	}
	return d.synced(f.Sync())
}

func (d *logDir) syncDir(name string) error {
	if d.bulk.Load() {
		return nil
	}
	return d.synced(d.fs.SyncDir(name))
}

// syncWhole makes durable by one sync what was written to the directory, if n logs are
// worth it, all lies in one file system, and there is such a call.
func (d *logDir) syncWhole(n int) bool {
	if n <= 64 || d.links {
		return false
	}
	err := d.fs.SyncAll(d.path)
	return !errors.Is(err, errors.ErrUnsupported) && d.synced(err) == nil
}

// synced takes the directory offline when a sync has failed (invariant 3).
func (d *logDir) synced(err error) error {
	if err != nil {
		d.fail(err)
	}
	return err
}

func (d *logDir) poke() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// enqueue asks for a sync of the log.
func (d *logDir) enqueue(l *Log) {
	if l.queued.Swap(true) {
		return
	}
	d.mu.Lock()
	d.mu.queue = append(d.mu.queue, l)
	d.mu.Unlock()
	d.poke()
}

// work syncs the logs in the queue, and tells once of a failure, and of a log whose
// end was told wrongly.
func (d *logDir) work(o *Options) {
	for {
		d.mu.Lock()
		queue := d.mu.queue
		d.mu.queue = nil
		report := !d.online() && !d.mu.notified
		d.mu.notified = d.mu.notified || report
		d.mu.Unlock()
		if report && o.OnDirFailure != nil {
			o.OnDirFailure(d.path, d.err())
		}
		if len(queue) == 0 {
			return
		}
		for _, l := range queue {
			l.queued.Store(false)
			if l.corrected.Swap(false) && o.OnEndCorrected != nil {
				o.OnEndCorrected(l.tp)
			}
			if err := l.checkpoint(); err != nil && d.online() && !errors.Is(err, ErrClosed) {
				d.log.Error("fsync failed", "partition", l.tp.String(), "err", err)
			}
		}
	}
}

// removeLater removes files or folders after a delay in ms.
func (d *logDir) removeLater(paths []string, delay int64) {
	if len(paths) == 0 {
		return
	}
	at := d.now().Add(time.Duration(min(delay, 1<<40)) * time.Millisecond)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range paths {
		d.mu.doomed = append(d.mu.doomed, doomed{p, at})
	}
}

// removeDue removes what is due.
func (d *logDir) removeDue(now time.Time) {
	var due []string
	d.mu.Lock()
	kept := d.mu.doomed[:0]
	for _, x := range d.mu.doomed {
		if x.at.After(now) {
			kept = append(kept, x)
		} else {
			due = append(due, x.path)
		}
	}
	d.mu.doomed = kept
	d.mu.Unlock()
	for _, path := range due {
		if err := d.fs.RemoveAll(path); err != nil {
			d.log.Warn("failed to remove deleted file", "path", path, "err", err)
		}
	}
}

func lockDir(fsys vfs.FS, path string) (io.Closer, error) {
	lock, err := fsys.Lock(filepath.Join(path, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("log directory %s is in use: log.dirs names it twice, or another broker (Barnabas or Apache Kafka) holds %s: %w", path, lockFile, err)
	}
	return lock, err
}

// CheckUnused returns an error that wraps vfs.ErrLocked when a broker has the log
// directory open. What else is wrong with it, Open tells.
func CheckUnused(fsys vfs.FS, path string) error {
	lock, err := lockDir(fsys, path)
	if errors.Is(err, vfs.ErrLocked) {
		return err
	}
	if err == nil {
		_ = lock.Close()
	}
	return nil
}

// open locks the directory and checks whose it is. Errors that end the start of
// the broker wrap vfs.ErrLocked or ErrMeta.
func (d *logDir) open(o *Options) error {
	if ok, err := vfs.Exists(d.fs, d.path); err != nil {
		return err
	} else if !ok {
		if err := d.fs.MkdirAll(d.path, 0o755); err != nil {
			return err
		}
		if err := d.fs.SyncDir(filepath.Dir(d.path)); err != nil {
			return err
		}
	}
	lock, err := lockDir(d.fs, d.path)
	if err != nil {
		return err
	}
	d.lock = lock
	meta, err := readMeta(d.fs, d.path)
	if err != nil {
		return err
	}
	if meta != nil {
		if err := checkMeta(d.path, meta.identity(), o); err != nil {
			return err
		}
	}
	return writeMeta(d.fs, d.path, meta, o, d.now())
}

// readMarks reads and removes the clean mark, and compares the boot id.
func (d *logDir) readMarks(boot string) error {
	clean := filepath.Join(d.path, cleanFile)
	info, err := d.fs.Stat(clean)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil {
		d.cleanAt = vfs.Changed(info)
		// If it came back after lost power, it would vouch for what is not there.
		if err := errors.Join(d.fs.Remove(clean), d.fs.SyncDir(d.path)); err != nil {
			return err
		}
	}
	last, err := vfs.ReadFile(d.fs, filepath.Join(d.path, bootFile), 4096)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.sameBoot = boot != "" && strings.TrimSpace(string(last)) == boot
	return nil
}

// saveBootID allows the next startup in this boot to skip most checksums. So it is
// written only once every log has passed recovery (invariant 19).
func (d *logDir) saveBootID(boot string) {
	if d.sameBoot || boot == "" || !d.online() {
		return
	}
	for _, l := range d.logs() {
		if l.dir() == d && l.state.Load() != loaded && !(l.found.clean && l.found.known) {
			return
		}
	}
	if err := vfs.WriteFile(d.fs, filepath.Join(d.path, bootFile), []byte(boot+"\n"), 0o644); err != nil {
		d.fail(err)
	}
}

// vouchedFor tells whether a partition's folder is as a clean stop has left it:
// somebody may have deleted or restored files since.
func (d *logDir) vouchedFor(folder string) bool {
	if d.cleanAt.IsZero() {
		return false
	}
	info, err := d.fs.Stat(folder)
	return err == nil && !vfs.Changed(info).After(d.cleanAt)
}

// found is what a start finds in a directory.
type found struct {
	partitions []wire.TopicPartition
	futures    []string // folders of copies that were being made here
	recovery   map[wire.TopicPartition]int64
	starts     map[wire.TopicPartition]int64
	hws        map[wire.TopicPartition]int64
	cleaned    map[wire.TopicPartition]int64
	complete   bool // the recovery points could be read
}

// list reads the checkpoints and the names of the partitions.
func (d *logDir) list(deleteDelay int64) (found, error) {
	var f found
	read := func(c *offsetCheckpoint, name string) (map[wire.TopicPartition]int64, bool, error) {
		*c = offsetCheckpoint{fs: d.fs, path: filepath.Join(d.path, name)}
		offsets, err := c.read()
		if errors.Is(err, errCheckpoint) {
			d.log.Warn("corrupt checkpoint file; rebuilding it from the logs", "err", err)
			return nil, false, nil
		}
		return offsets, true, err
	}
	var err error
	if f.recovery, f.complete, err = read(&d.recoveryPoints, recoveryPointFile); err != nil {
		return f, err
	}
	if f.starts, _, err = read(&d.starts, logStartFile); err != nil {
		return f, err
	}
	if f.hws, _, err = read(&d.highWatermarks, highWatermarkFile); err != nil {
		return f, err
	}
	if f.cleaned, _, err = read(&d.cleaned, cleanerFile); err != nil {
		return f, err
	}
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return f, err
	}
	d.findSetAside(entries)
	here := map[wire.TopicPartition]bool{}
	for _, e := range entries {
		name := e.Name()
		future, isFuture := parseFutureFolder(name)
		switch tp, ok := parseFolder(name); {
		case !d.isFolder(e):
		case isDeleteFolder(name):
			d.removeLater([]string{filepath.Join(d.path, name)}, deleteDelay)
		case ok:
			f.partitions = append(f.partitions, tp)
			here[tp] = true
		case isFuture:
			here[future] = true
			f.futures = append(f.futures, name)
		case strings.HasSuffix(name, futureDirSuffix), strings.HasSuffix(name, strayDirSuffix):
			d.log.Warn("ignoring directory of a stray or future replica", "dir", d.path, "path", name)
		case name != "lost+found" && name != config.KeeperSubdirectory:
			d.log.Warn("ignoring directory: name is not TOPIC-PARTITION", "dir", d.path, "path", name)
		}
	}
	for _, offsets := range []map[wire.TopicPartition]int64{f.recovery, f.starts, f.hws, f.cleaned} {
		for tp := range offsets {
			if !here[tp] {
				d.left[tp] = true
			}
		}
	}
	return f, nil
}

// isFolder tells whether a name is a folder's, or a link to one.
func (d *logDir) isFolder(e fs.DirEntry) bool {
	if e.Type()&fs.ModeSymlink == 0 {
		return e.IsDir()
	}
	info, err := d.fs.Stat(filepath.Join(d.path, e.Name()))
	if err != nil {
		d.log.Warn("ignoring broken symbolic link", "dir", d.path, "name", e.Name(), "err", err)
		return false
	}
	d.links = d.links || info.IsDir()
	return info.IsDir()
}

// save writes one checkpoint with the value of each log.
func (d *logDir) save(c *offsetCheckpoint, durable bool, value func(*Log) (int64, bool)) error {
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	if !d.online() {
		return ErrOffline
	}
	logs := d.logs()
	err := c.write(func(yield func(checkpointEntry) bool) {
		for _, l := range logs {
			if l.dir() != d {
				continue
			}
			if v, ok := value(l); ok && !yield(checkpointEntry{l.tp, v}) {
				return
			}
		}
	}, durable)
	if err != nil {
		d.fail(err)
	}
	return err
}

func (d *logDir) saveHighWatermarks(durable bool) error {
	return d.save(&d.highWatermarks, durable, func(l *Log) (int64, bool) { return l.hw.Load(), true })
}

func (d *logDir) saveRecoveryPoints(durable bool) error {
	return d.save(&d.recoveryPoints, durable, func(l *Log) (int64, bool) { return l.RecoveryPoint(), true })
}

// forget takes a log that has left out of the checkpoints: a new log of the same
// name would be taken for it after a crash. Most new logs have a name that did not
// leave, and wait for no checkpoint. The caller holds Manager.changing.
func (d *logDir) forget(tp wire.TopicPartition) error {
	if len(d.left) < mostLeft && !(d.left[tp] && d.mayName(tp)) {
		return d.err() // what a failed write left is not known
	}
	return d.saveAll()
}

// mostLeft bounds what names that never come again take.
const mostLeft = 10_000

func (d *logDir) mayName(tp wire.TopicPartition) bool {
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	return d.recoveryPoints.mayName(tp) || d.starts.mayName(tp) || d.highWatermarks.mayName(tp) || d.cleaned.mayName(tp)
}

// saveAll takes all logs that have left out of the checkpoints, and their folders' names
// off the disk. The caller holds Manager.changing, so that none leaves meanwhile.
func (d *logDir) saveAll() error {
	err := errors.Join(d.saveRecoveryPoints(true), d.saveStarts(true), d.saveHighWatermarks(true), d.saveCleaned(true))
	if err == nil {
		err = d.syncDir(d.path)
	}
	if err == nil {
		clear(d.left)
	}
	return err
}

// saveStarts writes the start offsets that the first segment's name does not
// tell already.
func (d *logDir) saveStarts(durable bool) error {
	return d.save(&d.starts, durable, func(l *Log) (int64, bool) {
		return l.start.Load(), l.startRaised.Load()
	})
}

// markClean writes the clean mark, as Kafka 3.9 does in ZooKeeper mode.
func (d *logDir) markClean() error {
	name := filepath.Join(d.path, cleanFile)
	return vfs.WriteFileAtomic(d.fs, name, []byte(`{"version":0,"brokerEpoch":-1}`), 0o644, true)
}

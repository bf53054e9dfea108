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
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/setaside"
	"barnabas/internal/storage/throttle"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/stats"
	"barnabas/internal/sys/vfs"
)

// logDir is one log directory: its lock, checkpoints, the queue of logs to be
// synced, and whether it is online.
type logDir struct {
	path      string
	fs        vfs.FS
	volume    segment.Volume
	log       *slog.Logger
	events    *logburst.Logger         // for events that can affect many partitions at once
	failures  logburst.Limiter[string] // by message
	clock     func() time.Time
	policy    RetentionPolicy
	lock      io.Closer
	whole     vfs.Volume // open while lock is held, so that it reports every failed write
	cleanAt   time.Time  // time of the last clean shutdown; zero if it was unclean
	sameCache bool       // the previous run's unsynced writes survived, see samePageCache
	links     bool       // a partition directory may be on another file system
	logs      func() []*Log

	syncsTransactions bool // log.flush.transactions; constant once the directory is open

	compactionLimit func(*Log) int64 // Options.CompactionLimit

	// syncingWhole is held over a sync of whole. The kernel reports a failed write to one caller only.
	syncingWhole sync.Mutex

	flushTime stats.Histogram

	failure atomic.Pointer[error]
	bulk    atomic.Bool // one sync of whole replaces individual fsyncs
	single  atomic.Bool // a sync of whole has failed, so each file gets its own fsync
	full    atomic.Bool // see checkSpace
	low     atomic.Bool // unconfirmed topic configs apply, see mayUseUnconfirmed
	tight   atomic.Bool // too little space to reserve ahead
	scarce  atomic.Bool // the cleaner stops too

	denied     atomic.Bool // a write has found no space, see failUnlessFull
	unwritable atomic.Bool // and so has probeSpace
	unfinished atomic.Bool // and so has the shutdown, see closeFailed

	manifestsPostponed atomic.Bool // see postponeManifest

	usedPercent atomic.Int32 // of the file system

	exhausted atomic.Bool // another process has filled the disk; checkpoints would fail
	released  bool        // reserved space was released since tight was set; owned by the manager's tick
	space     freeSpace

	// left holds the partitions removed since all checkpoints were last durable, which may
	// still list them. Guarded by Manager.changing.
	left map[wire.TopicPartition]bool

	// synchronous is syncedFile, and hasSynced whether it exists. Owned by the manager's tick.
	synchronous checkpoint.OffsetFile
	hasSynced   bool
	// wasSynced has the file's entries from the previous run, until the first tick.
	wasSynced map[wire.TopicPartition]int64
	syncedDue atomic.Bool // a log may belong in it

	changes      atomic.Uint64 // see Manager.Changes
	savedChanges uint64        // at the last periodic checkpoint of high watermarks; owned by the manager's tick

	// unsynced holds the logs that wait for a background flush, none of which is due before flushAt
	// (ms). Owned by the manager's tick.
	unsynced map[*Log]struct{}
	flushAt  int64

	setAside setaside.List
	held     heldFiles
	damage   damageCounters
	recheck  throttle.Allowance
	scrub    scrubCounters

	holdsSetAside    func(*Log, int64) bool // see Options
	leaderIsComplete func(*Log, int64) bool // see Options

	expectRepairs func() // closes Manager.repairsExpected

	deferredSpans deferredSpans

	becameLow chan<- struct{} // signaled when low is set
	wake      chan struct{}   // holds at most one token: there is work in mu
	grew      chan struct{}   // the same for mu.grown
	soon      chan struct{}   // the same for mu.soon
	quiet     chan struct{}   // the same for mu.quiet
	begun     chan struct{}   // the same for mu.begun
	measure   chan struct{}   // the same for checkSpace
	newIDs    chan struct{}   // the same for syncNewTopicIDs
	idScanAt  time.Time       // when that may run again; owned by its goroutine

	// mu guards pending work; a leaf.
	mu struct {
		sync.Mutex
		queue    []*Log
		grown    []grownSegment    // see writeBack
		soon     []*Log            // see stagger
		quiet    []*Log            // see flushQuiet
		touched  []*Log            // logs with pending writes
		begun    map[*Log]struct{} // see saveBegunEpochs
		unhashed []*Log            // see hashQueued
		removals []removal
		notified bool // OnDirFailure was called
	}

	// checkpoints guards the files below. It is held while one is written, so
	// that an older state never overwrites a newer one.
	checkpoints    sync.Mutex
	highWatermarks checkpoint.OffsetFile
	recoveryPoints checkpoint.OffsetFile
	starts         checkpoint.OffsetFile
	cleaned        checkpoint.OffsetFile
}

// removal is a file or directory scheduled for deletion.
type removal struct {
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

// fail takes the directory offline until the broker restarts.
func (d *logDir) fail(cause error) {
	if errors.Is(cause, ErrClosed) || errors.Is(cause, ErrOffline) {
		return
	}
	if errors.Is(cause, fs.ErrPermission) {
		cause = fmt.Errorf("%w: the directory and its contents must belong to the user that runs the broker (uid %d)", cause, os.Getuid())
	}
	if d.failure.CompareAndSwap(nil, &cause) {
		d.log.Error("log directory is offline until the broker restarts", "dir", d.path, "err", cause)
		d.wakeFlusher()
	}
}

// wasNotified reports whether OnDirFailure was called.
func (d *logDir) wasNotified() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.notified
}

// notifyAgain schedules another call of OnDirFailure.
func (d *logDir) notifyAgain() {
	d.mu.Lock()
	d.mu.notified = false
	d.mu.Unlock()
	d.wakeFlusher()
}

// Messages for logFailure.
const (
	cannotWrite = "partition write failed; producers will retry"
	cannotRead  = "partition read failed"
)

// logFailure logs, at a limited rate, an error that leaves the directory online, such
// as a full disk or a corrupt file.
func (d *logDir) logFailure(message string, tp wire.TopicPartition, cause error) {
	if errors.Is(cause, ErrClosed) || errors.Is(cause, ErrOffline) {
		return
	}
	if suppressed, ok := d.failures.Allow(message, d.now()); ok {
		d.log.Error(message, "partition", tp.String(), "dir", d.path, "err", cause, "suppressed", suppressed)
	}
}

// syncFile fsyncs a file, and syncDir a directory.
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

// fewLogs are fsynced one by one, which spares the other files on their file system.
const fewLogs = 64

// syncWhole syncs the whole file system and reports success. It does nothing if n logs
// are too few to benefit, some are on another file system, or the call is unsupported.
func (d *logDir) syncWhole(n int) bool {
	if n <= fewLogs || d.links {
		return false
	}
	d.syncingWhole.Lock()
	defer d.syncingWhole.Unlock()
	if d.single.Load() || !d.online() {
		return false
	}
	err := d.whole.Sync()
	if errors.Is(err, vfs.ErrEarlierFailure) {
		// The next sync would succeed, and vouch for files that this failure has hit.
		d.single.Store(true)
		d.log.Warn("syncfs failed; fsyncing each log until the broker restarts", "dir", d.path, "err", err)
		return false
	}
	return !errors.Is(err, errors.ErrUnsupported) && d.synced(err) == nil
}

// synced takes the directory offline when a sync has failed (invariant 3).
func (d *logDir) synced(err error) error {
	if err != nil {
		d.fail(err)
	}
	return err
}

func (d *logDir) wakeFlusher() { signal(d.wake) }

// signal leaves a token for onSignal.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// enqueue schedules a background flush of the log.
func (d *logDir) enqueue(l *Log) {
	if l.queued.Swap(true) {
		return
	}
	d.mu.Lock()
	d.mu.queue = append(d.mu.queue, l)
	d.mu.Unlock()
	d.wakeFlusher()
}

// maxFlushers is how many logs of a directory are flushed at once: enough for a file
// system to commit their fsyncs together, and an eighth of its admitted writes.
const maxFlushers = 8

// work does all scheduled flushes in the calling goroutine.
func (d *logDir) work(o *Options) {
	d.flushQuiet()
	d.stagger(func(time.Time) bool { return true })
	d.dispatch(o, func(flush func()) { flush() })
}

// dispatch passes the flush of each queued log to run, and calls OnDirFailure once per
// event.
func (d *logDir) dispatch(o *Options, run func(flush func())) {
	for {
		d.mu.Lock()
		queue := d.mu.queue
		d.mu.queue = nil
		report := !d.online() && !d.mu.notified
		d.mu.notified = d.mu.notified || report
		d.mu.Unlock()
		if report {
			d.distrustPageCache()
		}
		if report && o.OnDirFailure != nil {
			o.OnDirFailure(d.path, d.err())
		}
		if len(queue) == 0 {
			return
		}
		for _, l := range queue {
			run(func() { d.flush(l, o) })
		}
	}
}

// flush checkpoints a queued log. It stays queued until its previous flush has ended, so
// that a busy log occupies at most two flushers.
func (d *logDir) flush(l *Log, o *Options) {
	l.flusher.Lock()
	defer l.flusher.Unlock()
	l.queued.Store(false)
	if l.corrected.Swap(false) && o.OnEndCorrected != nil {
		o.OnEndCorrected(l.tp)
	}
	if err := l.checkpoint(); err != nil && d.online() && !errors.Is(err, ErrClosed) && !vfs.NoSpace(err) {
		d.log.Error("fsync failed", "partition", l.tp.String(), "err", err)
	}
}

// removeLater removes files or directories after a delay in ms.
func (d *logDir) removeLater(paths []string, delay int64) {
	if len(paths) == 0 {
		return
	}
	at := d.now().Add(time.Duration(min(delay, 1<<40)) * time.Millisecond)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range paths {
		d.mu.removals = append(d.mu.removals, removal{p, at})
	}
}

// removeDue performs the removals that are due.
func (d *logDir) removeDue(now time.Time) {
	d.removeMatching(func(r removal) bool { return !r.at.After(now) })
}

// removeMatching performs the scheduled removals that match.
func (d *logDir) removeMatching(match func(removal) bool) {
	var due []string
	d.mu.Lock()
	kept := d.mu.removals[:0]
	for _, x := range d.mu.removals {
		if !match(x) {
			kept = append(kept, x)
		} else {
			due = append(due, x.path)
		}
	}
	d.mu.removals = kept
	d.mu.Unlock()
	for _, path := range due {
		err := d.rescueHeld(path)
		if err == nil {
			err = d.fs.RemoveAll(path)
		}
		if err != nil {
			d.log.Warn("failed to remove deleted file", "path", path, "err", err)
		}
	}
}

// open locks the directory and checks meta.properties. Errors that must abort startup
// wrap vfs.ErrLocked or ErrMeta.
func (d *logDir) open(o *Options) error {
	if err := vfs.MkdirAllSynced(d.fs, d.path, 0o755); err != nil {
		return err
	}
	lock, err := layout.LockDir(d.fs, d.path)
	if err != nil {
		return err
	}
	if d.whole, err = d.fs.OpenVolume(d.path); err != nil {
		return errors.Join(err, lock.Close())
	}
	d.lock = lock
	meta, corrupt, err := metafile.ReadCorrected(d.fs, d.path, o.BrokerID)
	if err != nil {
		return err
	}
	if meta != nil {
		if err := metafile.Check(d.path, meta.Identity(), o.identity(), o.ClusterCreated); err != nil {
			return err
		}
	}
	if corrupt {
		d.log.Warn("corrupt meta.properties; rewriting it", "dir", d.path)
		meta = nil
	}
	return metafile.Write(d.fs, d.path, meta, o.identity(), d.now())
}

// readMarkers reads and removes the clean shutdown marker, and compares the page cache id.
func (d *logDir) readMarkers(boot string) error {
	clean := filepath.Join(d.path, layout.CleanFile)
	info, err := d.fs.Stat(clean)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil {
		d.cleanAt = vfs.Changed(info)
		// If it reappeared after a power loss, recovery would be skipped.
		if err := errors.Join(d.fs.Remove(clean), d.fs.SyncDir(d.path)); err != nil {
			return err
		}
	}
	d.sameCache, err = samePageCache(d.fs, d.path, boot)
	return err
}

// unchangedSinceShutdown reports whether a partition directory is as a clean shutdown
// left it. An operator may have deleted or restored files since.
func (d *logDir) unchangedSinceShutdown(path string) bool {
	if d.cleanAt.IsZero() {
		return false
	}
	info, err := d.fs.Stat(path)
	return err == nil && !vfs.Changed(info).After(d.cleanAt)
}

// found is the content of a log directory at startup.
type found struct {
	partitions []wire.TopicPartition
	futures    []string // directories of future logs
	canceled   []string // paths; see canceledPrefix
	recovery   map[wire.TopicPartition]int64
	starts     map[wire.TopicPartition]int64
	hws        map[wire.TopicPartition]int64
	cleaned    map[wire.TopicPartition]int64
	complete   bool // the recovery points could be read
}

// list reads the checkpoints and the names of the partitions.
func (d *logDir) list(deleteDelay int64) (found, error) {
	var f found
	read := func(c *checkpoint.OffsetFile, name string) (map[wire.TopicPartition]int64, bool, error) {
		*c = checkpoint.NewOffsetFile(d.fs, filepath.Join(d.path, name))
		if name == layout.LogStartFile || name == layout.CleanerFile { // the others are compared with the logs
			*c = checkpoint.NewChecksummedFile(d.fs, filepath.Join(d.path, name))
		}
		offsets, err := c.Read()
		if errors.Is(err, checkpoint.ErrMalformed) {
			d.log.Warn("corrupt checkpoint file; rebuilding it from the logs", "err", err)
			return nil, false, nil
		}
		return offsets, true, err
	}
	var err error
	if f.recovery, f.complete, err = read(&d.recoveryPoints, layout.RecoveryPointFile); err != nil {
		return f, err
	}
	if f.starts, _, err = read(&d.starts, layout.LogStartFile); err != nil {
		return f, err
	}
	if len(f.starts) > 0 && d.starts.Integrity() == checkpoint.Corrupt {
		d.log.Warn("corrupt checkpoint file; taking the log start offsets from the manifests", "dir", d.path, "file", layout.LogStartFile)
	}
	if f.hws, _, err = read(&d.highWatermarks, layout.HighWatermarkFile); err != nil {
		return f, err
	}
	if f.cleaned, _, err = read(&d.cleaned, layout.CleanerFile); err != nil {
		return f, err
	}
	if len(f.cleaned) > 0 && d.cleaned.Integrity() == checkpoint.Corrupt {
		d.log.Warn("corrupt checkpoint file; compacting all logs from their start", "dir", d.path, "file", layout.CleanerFile)
		clear(f.cleaned)
	}
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return f, err
	}
	d.removeLater(d.setAside.Load(d.path, entries), 0)
	d.openSynced(entries)
	here := map[wire.TopicPartition]bool{}
	for _, e := range entries {
		name := e.Name()
		future, isFuture := layout.ParseFutureDir(name)
		switch tp, ok := layout.ParsePartitionDir(name); {
		case strings.HasPrefix(name, canceledPrefix) && !e.IsDir():
			f.canceled = append(f.canceled, filepath.Join(d.path, name))
		case !d.isDir(e):
		case layout.IsDeleteDir(name):
			d.removeLater([]string{filepath.Join(d.path, name)}, deleteDelay)
		case ok:
			f.partitions = append(f.partitions, tp)
			here[tp] = true
		case isFuture:
			here[future] = true
			f.futures = append(f.futures, name)
		case strings.HasSuffix(name, layout.FutureDirSuffix), strings.HasSuffix(name, layout.StrayDirSuffix):
			d.log.Warn("ignoring directory of a stray or future replica", "dir", d.path, "path", name)
		case name != "lost+found" && name != config.KeeperSubdirectory && name != layout.KRaftDir:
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

// isDir reports whether an entry is a directory or a link to one.
func (d *logDir) isDir(e fs.DirEntry) bool {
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

// save writes one checkpoint with the value of each log. Any failure takes the directory offline,
// because the old content may contradict the logs.
func (d *logDir) save(c *checkpoint.OffsetFile, durable bool, value func(*Log) (int64, bool)) error {
	err := d.writeCheckpoint(c, durable, value)
	if err != nil {
		d.fail(err)
	}
	return err
}

// refresh is save for a checkpoint that may lag, and so can wait for disk space.
func (d *logDir) refresh(c *checkpoint.OffsetFile, durable bool, value func(*Log) (int64, bool)) error {
	err := d.writeCheckpoint(c, durable, value)
	if err != nil {
		d.failUnlessFull(err)
	}
	return err
}

func highWatermarkOf(l *Log) (int64, bool) { return l.hw.Load(), true }
func recoveryPointOf(l *Log) (int64, bool) { return l.RecoveryPoint(), true }

// raisedStartOf returns a log start offset that is above the first segment's base.
func raisedStartOf(l *Log) (int64, bool) { return l.start.Load(), l.startRaised.Load() }

func (d *logDir) writeCheckpoint(c *checkpoint.OffsetFile, durable bool, value func(*Log) (int64, bool)) error {
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	if !d.online() {
		return ErrOffline
	}
	logs := d.logs()
	return c.Write(func(yield func(checkpoint.Entry) bool) {
		for _, l := range logs {
			if l.dir() != d {
				continue
			}
			if offset, ok := value(l); ok && !yield(checkpoint.Entry{Partition: l.tp, Offset: offset}) {
				return
			}
		}
	}, durable)
}

func (d *logDir) saveHighWatermarks(durable bool) error {
	return d.save(&d.highWatermarks, durable, highWatermarkOf)
}

func (d *logDir) saveRecoveryPoints(durable bool) error {
	return d.save(&d.recoveryPoints, durable, recoveryPointOf)
}

// forget removes a departed partition from the checkpoints, whose entries would be
// applied to a new log of the same name after a crash. Most new logs have an unused
// name and wait for no checkpoint. The caller holds Manager.changing.
func (d *logDir) forget(tp wire.TopicPartition) error {
	if len(d.left) < maxLeft && !(d.left[tp] && d.mayContain(tp)) {
		return d.err() // after a failed write the content is unknown
	}
	return d.saveAll()
}

// maxLeft bounds the memory for names that are never reused.
const maxLeft = 10_000

func (d *logDir) mayContain(tp wire.TopicPartition) bool {
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	return d.recoveryPoints.MayContain(tp) || d.starts.MayContain(tp) || d.highWatermarks.MayContain(tp) || d.cleaned.MayContain(tp)
}

// saveAll durably removes all departed partitions from the checkpoints and the
// directory. The caller holds Manager.changing, so that none departs meanwhile.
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

func (d *logDir) saveStarts(durable bool) error {
	return d.save(&d.starts, durable, raisedStartOf)
}

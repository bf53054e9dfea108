package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/disk"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/throttle"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/sys/wakeup"
)

// eventsPerSecond is how many similar events are logged before the rest is summarized.
const eventsPerSecond = 20

// Manager owns the log directories of a broker.
type Manager struct {
	o        Options
	config   atomic.Pointer[config.Broker] // current
	dirs     []*logDir
	defaults *config.Topic
	good     bool // Open succeeded

	// mu guards the table of logs, never held over I/O.
	mu struct {
		sync.RWMutex
		logs      map[wire.TopicPartition]*Log
		sorted    sortedLogs // invalidated on every change to logs
		moves     map[wire.TopicPartition]*move
		stranded  map[wire.TopicPartition]*Log    // future logs in offline directories
		preferred map[wire.TopicPartition]*logDir // where to create a log
	}

	// changing serializes creation and deletion of logs and is held over their I/O. It
	// guards placed, the number of logs per directory, which is nil after a removal or
	// move.
	changing sync.Mutex
	placed   map[*logDir]int

	found    []*Log              // future logs of the previous run; used during Open
	canceled []string            // paths of the files with canceledPrefix; used during Open
	hidden   []*Log              // see hideCopies
	movers   semaphore.Semaphore // holds a token for each move that copies
	pace     *throttle.Pace      // of all moves together

	scrubPaces []*throttle.Pace // one for each directory; complete once Open returns

	cleaner *cleaner
	visible *regexp.Regexp // topics whose records are visible only after an fsync, or nil

	staleConfig staleConfig

	repairsExpected chan struct{} // see RepairsExpected

	due    schedule
	stop   chan struct{}
	wg     sync.WaitGroup
	closed atomic.Bool
}

// schedule holds when each background task is next due. Each field is owned by the
// goroutine that runs the task.
type schedule struct {
	highWatermarks, recoveryPoints, starts, lagging, retention, urgentRetention, producers, redo time.Time
}

func (o *Options) fill() {
	if o.ConfirmConfig == nil {
		o.ConfirmConfig = func() bool { return true }
	}
	if o.Orphaned == nil {
		o.Orphaned = func(*Log) bool { return false }
	}
	if o.Assigned == nil {
		o.Assigned = func(wire.TopicPartition, wire.UUID) bool { return true }
	}
	if o.Retention == nil {
		o.Retention = unlimited{}
	}

	if o.FS == nil {
		o.FS = vfs.OS
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Stamp == nil {
		o.Stamp = func(now time.Time) time.Time { return now }
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.BootID == "" {
		if b, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err == nil {
			o.BootID = strings.TrimSpace(string(b))
		}
	}
	if o.MaxOpenFiles == 0 {
		o.MaxOpenFiles = 512
	}
}

// Open locks the directories, checks meta.properties and finds the logs. After a clean
// shutdown logs are loaded on first use; otherwise they are recovered now, in
// parallel. Directories that fail go offline. It returns an error if all do, if one is
// locked by another process (vfs.ErrLocked), or if one belongs to another broker or
// cluster (ErrMeta). The caller must call Close.
func Open(o Options) (*Manager, error) {
	o.fill()
	defaults, err := o.Config.Topic(nil)
	if err != nil {
		return nil, err
	}

	m := &Manager{o: o, defaults: defaults, stop: make(chan struct{})}
	m.config.Store(o.Config)
	m.mu.logs, m.mu.moves, m.mu.preferred = map[wire.TopicPartition]*Log{}, map[wire.TopicPartition]*move{}, map[wire.TopicPartition]*logDir{}
	m.mu.stranded = map[wire.TopicPartition]*Log{}

	movers := len(o.Dirs)
	if key := "num.replica.alter.log.dirs.threads"; o.Config.Has(key) {
		movers = max(o.Config.Int(key), 1)
	}
	m.movers, m.pace = semaphore.New(movers), throttle.NewPace(o.Config.Int64("replica.alter.log.dirs.io.max.bytes.per.second"))

	m.cleaner = newCleaner(m)
	m.staleConfig.wake = wakeup.NewSignal()
	m.visible = o.Config.FlushVisibleTopics()
	m.repairsExpected = make(chan struct{})

	expectRepairs := sync.OnceFunc(func() { close(m.repairsExpected) })
	cache := segment.NewFileCache(o.FS, o.MaxOpenFiles)
	for _, path := range o.Dirs {
		path, err := filepath.Abs(path) // the form used by DescribeLogDirs and AlterReplicaLogDirs
		if err != nil {
			return nil, err
		}
		m.dirs = append(m.dirs, m.newLogDir(path, segment.Volume{Cache: cache}, expectRepairs))
	}
	if err := m.openDirs(); err != nil {
		m.unlock()
		return nil, err
	}

	m.recoverAll()
	m.good = true
	// The boot id lets the next startup skip most checksums. It is written only after recovery, so that an
	// interrupted recovery is repeated with the same checks (invariant 19).
	for _, d := range m.dirs {
		d.saveBootID(o.BootID)
		d.saveFlags()
		if d.Online() {
			d.checkSpace()
		}
	}
	m.resumeMoves()

	now := o.Now()
	firstRetention := now.Add(o.Config.Duration("log.initial.task.delay.ms"))
	m.due = schedule{
		highWatermarks: now, recoveryPoints: now, starts: now, lagging: now.Add(10 * time.Minute),
		retention: firstRetention, urgentRetention: firstRetention,
		producers: now.Add(o.Config.Duration("producer.id.expiration.check.interval.ms")),
	}
	if !o.Manual {
		m.start()
	}
	return m, nil
}

// openDirs opens the directories and fills the table.
func (m *Manager) openDirs() error {
	for _, d := range m.dirs {
		err := m.openDir(d)
		if errors.Is(err, vfs.ErrLocked) || errors.Is(err, ErrMeta) || errors.Is(err, ErrExists) {
			return err
		}
		if err != nil {
			d.Fail(err)
		}
	}
	var failures []error
	for _, d := range m.dirs {
		if !d.Online() {
			failures = append(failures, d.Err())
		}
	}
	if len(failures) == len(m.dirs) {
		return fmt.Errorf("%w: %w", ErrNoDir, errors.Join(failures...))
	}
	if len(failures) > 0 {
		m.hideCopies()
	}
	return nil
}

func (m *Manager) openDir(d *logDir) error {
	if err := d.open(&m.o); err != nil {
		return err
	}
	if err := d.readMarkers(m.o.BootID); err != nil {
		return err
	}
	f, err := d.list(m.defaults.FileDeleteDelayMs)
	if err != nil {
		return err
	}
	d.keepMissingListed(f.hws)
	if err := m.replayRedo(d); err != nil {
		return err
	}
	if err := d.retireRedo(); err != nil {
		return err
	}
	m.voidFlags(d)
	for _, tp := range f.partitions {
		l := m.foundLog(&f, tp, newHome(d, tp.String()))
		if other, ok := m.mu.logs[tp]; ok {
			if l, err = m.resolveCopies(other, l); err != nil {
				return err
			}
		}
		m.mu.logs[tp] = l
		m.tableChangedLocked(tp)
	}
	m.canceled = append(m.canceled, f.canceled...)
	for _, name := range f.futures {
		tp, _ := layout.ParseFutureDir(name)
		m.found = append(m.found, m.foundLog(&f, tp, newHome(d, name)))
	}
	return nil
}

// foundLog returns the unloaded log of a directory, with its checkpointed offsets.
func (m *Manager) foundLog(f *found, tp wire.TopicPartition, at *home) *Log {
	l := newLog(tp, at, m.topic(tp.Topic))
	point, ok := f.recovery[tp]
	found := foundOffsets{clean: at.dir.unchangedSinceShutdown(at.files.Path()), known: ok && f.complete, recovery: point}
	switch at.dir.starts.Integrity() {
	case checkpoint.Corrupt: // loading takes it from the manifest
	case checkpoint.Intact:
		found.start, found.startChecked = f.starts[tp], true
	default:
		found.start, found.startChecked = f.starts[tp], f.starts[tp] == 0 || at.dir.cleanAt.IsZero()
	}
	l.useCheckpoints(found, f.hws[tp])
	if at.dir.redo.torn { // it may have been this log's entry
		l.lostTail.raise(tailDropped)
	}
	l.visible = m.flushedFirst(tp)
	l.cleaned.Store(cleanedBefore(f.cleaned, tp))
	return l
}

func (m *Manager) flushedFirst(tp wire.TopicPartition) bool {
	return m.visible != nil && m.visible.MatchString(tp.Topic)
}

// topic returns a topic's configuration.
func (m *Manager) topic(name string) *config.Topic {
	if m.o.Topic != nil {
		if c := m.o.Topic(name); c != nil {
			return c
		}
	}
	return m.defaults
}

// start launches one goroutine for periodic tasks, two for retention and removals, and
// nine per directory, for writeback, new epochs, ids and indexes, free space, its flushes and its redo file.
// Close stops them.
func (m *Manager) start() {
	m.cleaner.configure(m.config.Load())
	m.startScrubbers()

	for _, work := range []func(time.Time){m.tick, m.cleanup} {
		m.wg.Go(func() {
			t := time.NewTicker(time.Second)
			defer t.Stop()
			for {
				select {
				case <-m.stop:
					return
				case <-t.C:
					t.Reset(wakeup.Toward(time.Second, time.Second/10))
					work(m.o.Now())
				}
			}
		})
	}
	m.wg.Go(m.watchLowSpace)

	for _, d := range m.dirs {
		d.ahead = checksAhead{running: semaphore.New(maxChecksAhead), stop: m.stop}

		flushers := semaphore.New(maxFlushers)
		inParallel := func(flush func()) {
			flushers.Take()
			m.wg.Go(func() {
				defer flushers.Release()
				flush()
			})
		}

		m.wg.Go(func() { m.onSignal(d.flushes.Ready(), func() { d.dispatch(&m.o, inParallel) }) })
		m.wg.Go(func() { m.onSignal(d.grown.Ready(), d.writeBack) })
		m.wg.Go(func() { m.onSignal(d.begun.Ready(), d.saveBegunEpochs) })
		m.wg.Go(func() { m.onSignal(d.redo.filled.Ready(), func() { d.maintainRedo(m.stop) }) })
		m.wg.Go(func() { m.onSignal(d.measure, d.checkSpace) })
		m.wg.Go(func() { m.onSignal(d.newIDs, d.syncNewTopicIDs) })
		m.wg.Go(func() { m.onSignal(d.quiet.Ready(), d.flushQuiet) }) // it waits for other programs' writes too
		m.wg.Go(func() { m.onSignal(d.soon.Ready(), func() { d.stagger(m.pause) }) })
		m.wg.Go(func() { m.onSignal(d.unindexed.Ready(), func() { d.writeFirstIndexes(m.pause) }) })
	}
}

// onSignal calls work after each signal, until Close.
func (m *Manager) onSignal(signal wakeup.Signal, work func()) {
	for {
		select {
		case <-m.stop:
			return
		case <-signal:
			work()
		}
	}
}

// Log returns the log of a partition, or false.
func (m *Manager) Log(tp wire.TopicPartition) (*Log, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	l, ok := m.mu.logs[tp]
	return l, ok
}

// Logs returns all logs, sorted by partition. The caller must not modify the slice.
func (m *Manager) Logs() []*Log {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.sorted.of(m.mu.logs)
}

// everyLog is Logs plus the future logs and the hidden ones.
func (m *Manager) everyLog() []*Log {
	logs := append(m.Logs(), m.hidden...)
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, mv := range m.mu.moves {
		logs = append(logs, mv.copy)
	}
	return logs
}

// Create creates a partition's log in the directory set by Prefer, or else in the
// one that emptiest picks. id may be zero, and a nil configuration means
// Options.Topic. An existing log is returned, with ErrInconsistentTopicID if its topic
// id differs.
func (m *Manager) Create(tp wire.TopicPartition, id wire.UUID, c *config.Topic) (*Log, error) {
	m.changing.Lock()
	defer m.changing.Unlock()
	if m.closed.Load() {
		return nil, ErrClosed
	}
	if l, ok := m.Log(tp); ok {
		return l, l.SetTopicID(id)
	}
	if !layout.ValidDirName(tp) {
		return nil, fmt.Errorf("%w: %.300q is not a valid directory name", wire.InvalidTopicException, tp.String())
	}

	for _, d := range m.dirs {
		if err := d.checkNoRecordsInKeeperEntry(tp); err != nil {
			return nil, err
		}
	}

	m.mu.RLock()
	d := m.mu.preferred[tp]
	m.mu.RUnlock()
	if d == nil || !d.Online() || d.belongsToKeeper(tp.String()) {
		d = m.emptiest(tp)
	}
	if d == nil {
		return nil, ErrNoDir
	}
	if err := d.checkKeeperEntry(tp); err != nil {
		return nil, err
	}
	if c == nil {
		c = m.topic(tp.Topic)
	}

	// If the partition has just left another log directory, that removal must be durable first. A power loss
	// could otherwise bring its old directory back, and startup would find the partition twice.
	for _, other := range m.dirs {
		if other != d && other.left[tp] {
			_ = other.saveAll() // a failure takes that directory offline
		}
	}

	l, err := newEmptyLog(tp, newHome(d, tp.String()), id, c)
	if errors.Is(err, fs.ErrExist) {
		if err := d.checkCase(tp); err != nil {
			return nil, fmt.Errorf("%w; leave it there, and reassign %s to another broker or delete topic %s", err, tp, tp.Topic)
		}
		return nil, fmt.Errorf("%w; the directory appeared after startup: move it away, or restart the broker to load it", err)
	}
	if err == nil {
		err = m.markSuccessor(l)
	}
	if err != nil {
		d.creationFailed(filepath.Join(d.Path(), tp.String()), err)
		return nil, err
	}

	l.visible = m.flushedFirst(tp)
	if d.syncsAll {
		l.unlisted.Store(true)
		d.hasNewLog.Store(true)
	}
	m.mu.Lock()
	m.mu.logs[tp] = l
	m.tableChangedLocked(tp)
	delete(m.mu.preferred, tp)
	m.mu.Unlock()
	if m.placed != nil {
		m.placed[d]++
	}
	return l, nil
}

// newEmptyLog creates the directory of a new partition.
func newEmptyLog(tp wire.TopicPartition, at *home, id wire.UUID, c *config.Topic) (*Log, error) {
	d := at.dir
	if err := d.forget(tp); err != nil {
		return nil, err
	}
	l := newLog(tp, at, c)
	if err := l.files().Create(); err != nil {
		return nil, err
	}
	if err := l.markIfRedoInUse(); err != nil {
		return nil, err
	}
	if id.IsZero() {
		l.topicID.Found(id)
	} else if err := l.topicID.Write(l.files(), id); err != nil {
		return nil, err
	}
	l.mu.jitter = jitter(c)
	l.segments.Reset([]*segment.Segment{l.emptySegment(0, d.now().UnixMilli())}, 0, 0)
	l.state.Store(loaded)
	return l, nil
}

// Delete closes a partition's log and renames its directory to *-delete. The files are
// removed after file.delete.delay.ms. It returns ErrNotFound if there is no log.
func (m *Manager) Delete(tp wire.TopicPartition) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	l, ok := m.Log(tp)
	if !ok {
		return ErrNotFound
	}
	name := filepath.Join(l.dir().Path(), layout.DeleteDirName(tp))
	if err := m.detach(l, name); err != nil {
		return err
	}
	l.dir().removeLater([]string{name}, l.config.Load().FileDeleteDelayMs)
	l.dir().events.Info("deleted partition log", "partition", tp.String(), "reason", "topic deleted or replica reassigned", "dir", l.dir().Path())
	return nil
}

// SetConfig applies the broker's current properties; see [Log.SetConfig] for a
// topic's. It must not be called after Close.
func (m *Manager) SetConfig(b *config.Broker) {
	m.config.Store(b)
	m.pace.Set(b.Int64("replica.alter.log.dirs.io.max.bytes.per.second"))
	for _, pace := range m.scrubPaces {
		pace.Set(scrubPace(b))
	}
	m.cleaner.configure(b)
}

// Dirs describes the log directories in the order of Options.Dirs.
func (m *Manager) Dirs() []DirInfo {
	infos := make([]DirInfo, len(m.dirs))
	for i, d := range m.dirs {
		infos[i] = DirInfo{d.Path(), d.Err()}
	}
	return infos
}

// Close flushes all logs, writes the checkpoints and the clean shutdown marker, and
// releases the locks. No log may be used afterwards. A directory with any failure gets
// no marker. Nor does one that is too full for its indexes or checkpoints, but that is no
// error: its records are fsynced, and the next startup rebuilds the rest.
func (m *Manager) Close() error {
	m.changing.Lock()
	again := m.closed.Swap(true)
	m.changing.Unlock()
	if again {
		return nil
	}

	// The wait is outside of changing, which a move's goroutine takes in order to finish.
	close(m.stop)
	m.wg.Wait()
	m.awaitChecksAhead()

	m.changing.Lock()
	defer m.changing.Unlock()
	logs := m.everyLog()
	m.syncAtOnce(logs)

	workers := max(2*runtime.GOMAXPROCS(0), m.config.Load().Int("num.recovery.threads.per.data.dir")*len(m.dirs))
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(workers, len(logs)) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(logs); i = int(next.Add(1)) - 1 {
				if err := logs[i].close(true); err != nil {
					logs[i].dir().closeFailed(fmt.Errorf("close %s: %w", logs[i].tp, err))
				}
			}
		})
	}
	wg.Wait()

	var errs []error
	for _, d := range m.dirs {
		errs = append(errs, m.closeDir(d))
		d.events.Flush()
	}
	m.unlock()
	return errors.Join(errs...)
}

// syncAtOnce chooses one sync of the whole file system over many of single
// files, unless some lie in another one.
func (m *Manager) syncAtOnce(logs []*Log) {
	dirty := map[*logDir]int{}
	for _, l := range logs {
		if l.lacksSync() {
			dirty[l.dir()]++
		}
	}
	for d, n := range dirty {
		device := vfs.Device(d.FS(), d.Path())
		elsewhere := func(l *Log) bool { return l.dir() == d && l.lacksSync() && !l.isOn(device) }
		if n > disk.FewLogs && !slices.ContainsFunc(logs, elsewhere) {
			d.beginBulk(n, logs)
		}
	}
}

func (d *logDir) beginBulk(dirty int, logs []*Log) {
	d.endsAtBulk = map[*Log]int64{}
	for _, l := range logs {
		if l.dir() == d && l.state.Load() == loaded {
			d.endsAtBulk[l] = l.segments.End()
		}
	}
	d.BeginBulk(dirty)
}

func (m *Manager) closeDir(d *logDir) error {
	d.EndBulk()
	d.stopRedo()
	if !d.Online() && d.notified.Load() { // failed earlier, so not a shutdown error
		d.log.Warn("skipping clean shutdown marker for offline log directory", "dir", d.Path())
		return nil
	}
	if !d.Online() {
		return fmt.Errorf("%s: %w", d.Path(), d.Err())
	}
	if err := d.saveLastCheckpoints(); err != nil {
		return err
	}
	if d.redo.tried && !d.unfinished.Load() {
		d.removeRedo()
	}
	for _, l := range d.logs() {
		if l.dir() == d && l.state.Load() == broken {
			return fmt.Errorf("no clean shutdown marker for %s: %w", d.Path(), *l.failure.Load())
		}
	}
	if !m.good {
		return nil
	}
	return d.markClean()
}

func (m *Manager) unlock() {
	for _, d := range m.dirs {
		if d.lock != nil {
			_ = d.Disk.Close()
			_ = d.lock.Close()
			d.lock = nil
		}
	}
}

// sortedLogs caches the table of logs as a sorted slice, so that periodic work
// neither walks a map nor sorts. Manager.mu guards it.
type sortedLogs struct {
	logs  []*Log                // replaced, never modified
	stale []wire.TopicPartition // added, replaced or removed since
}

func (s *sortedLogs) invalidate(tp wire.TopicPartition) { s.stale = append(s.stale, tp) }

// of returns the logs of the table. Appending to the result copies it.
func (s *sortedLogs) of(table map[wire.TopicPartition]*Log) []*Log {
	if len(s.stale) == 0 {
		return s.logs
	}
	slices.SortFunc(s.stale, checkpoint.ComparePartitions)
	merged, rest := make([]*Log, 0, len(table)), s.logs
	for _, tp := range slices.Compact(s.stale) {
		i, found := slices.BinarySearchFunc(rest, tp, func(l *Log, tp wire.TopicPartition) int { return checkpoint.ComparePartitions(l.tp, tp) })
		merged, rest = append(merged, rest[:i]...), rest[i:]
		if found {
			rest = rest[1:]
		}
		if l := table[tp]; l != nil {
			merged = append(merged, l)
		}
	}
	s.logs, s.stale = slices.Clip(append(merged, rest...)), nil
	return s.logs
}

// tableChangedLocked is called after a partition's entry in the table of logs has changed.
func (m *Manager) tableChangedLocked(tp wire.TopicPartition) {
	m.mu.sorted.invalidate(tp)
	for _, d := range m.dirs {
		d.logsChanged()
	}
}

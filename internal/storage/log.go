package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/storage/listing"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/partdir"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/redo"
	"barnabas/internal/storage/rollmark"
	"barnabas/internal/storage/seglist"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/snapshot"
	"barnabas/internal/sys/vfs"
)

// Log is one partition on this broker. All methods may be called from any
// goroutine. The first call that needs the files loads them.
type Log struct {
	tp      wire.TopicPartition
	home    atomic.Pointer[home] // changes, under maintenance, when the log has moved
	config  atomic.Pointer[config.Topic]
	topicID partdir.TopicID

	replicated atomic.Bool // the partition has other replicas
	visible    bool        // consumers see only fsynced records
	copying    bool        // a future log, see move; rolls where the original did
	// swept is set once the previous run's .deleted files are scheduled for removal. Guarded by
	// maintenance.
	swept bool

	// What readers see; read without a lock.
	segments seglist.List
	epochs   leaderepoch.Cache
	hw       atomic.Int64 // high watermark
	unstable atomic.Int64 // first unstable offset, or -1

	// What is durable, and when the rest will be; see flush.go.
	recovery   atomic.Int64 // recovery point
	flushed    atomic.Int64 // records are durable up to here
	inRedo     atomic.Int64 // or up to here, counting the redo file; see redo_log.go
	unlisted   atomic.Bool  // see ensureListed
	foundPlain atomic.Bool  // no marker precedes found.recovery; see MayEndWithMarker
	syncDue    atomic.Int64 // and must be up to here to count as replicated; see transactions_sync.go
	unsynced   atomic.Int64 // bytes appended since the last checkpoint
	unsyncedAt atomic.Int64 // ms of the first append since the last background flush, 0: none
	unflushed  atomic.Int64 // records appended since the last sync
	// syncedFrom is one more than the log end offset at which appends were first seen to
	// wait for their fsync, or 0; see syncedFile.
	syncedFrom atomic.Int64
	touchedIn  atomic.Pointer[logDir] // whose next tick visits it
	queued     atomic.Bool            // waits for the directory's flusher
	staggered  atomic.Bool            // waits to be queued; see stagger
	// awaitsIndexes is set while it is in a directory's queue for writeFirstIndexes.
	awaitsIndexes atomic.Bool

	// Before the log is loaded.
	assigned int32 // the newest epoch given to AssignEpoch, or -1; guarded by maintenance
	found    foundOffsets
	listed   atomic.Pointer[LogStats] // caches Stats

	// Loading, and what it has found; see load.go.
	state            atomic.Int32
	lostTail         lostTail
	failure          atomic.Pointer[error] // why loading failed
	checked, toCheck atomic.Int64          // the progress of recovery, in bytes
	unvalidated      atomic.Pointer[unvalidatedBatch]
	endAtShutdown    atomic.Int64 // if loading found another; -1 after ForgetShortened
	corrected        atomic.Bool  // loading found another end offset than EndOffset had reported

	// Retention and compaction.
	expiryDue atomic.Bool          // asks for a pass that removes the expired tombstones that the last one has kept
	deleted   atomic.Int64         // retention or DeleteRecords has removed the records below it
	cleaned   atomic.Int64         // compacted up to here; -1 if never
	changes   atomic.Uint64        // counts truncations, for the cleaner
	hold      atomic.Pointer[Hold] // the latest, or nil
	trimDelay trimDelay            // guarded by maintenance
	// future is written under maintenance.
	future atomic.Pointer[FutureTimestamp]
	// compaction is the content of layout.CompactionFile, or nil; written under maintenance.
	compaction atomic.Pointer[wire.Compaction]
	// tombstonesHeldAt is when the cleaner last found that it must retain expired
	// tombstones, in ms; 0 if it retains none.
	tombstonesHeldAt atomic.Int64

	// A move to another log directory.
	move        atomic.Pointer[move] // the one in progress, or nil
	truncatedTo atomic.Int64         // lowest truncation offset since it last checked
	appended    atomic.Int64         // see AppendedBytes

	// Damage and repairs.
	acceptedLoss []wire.Loss  // the offsets that a repair may skip; guarded by maintenance
	skippedFrom  atomic.Int64 // the first offset of the skipped segments, or MaxOffset
	awaitsPrefix atomic.Bool  // not every other replica is known to lack those too
	everDamaged  atomic.Bool  // spares healthy logs the search for damaged segments

	// replacing is held, before maintenance, while a repair swaps in a whole-log copy.
	replacing sync.RWMutex
	// flusher is held by the background flush of this log, before maintenance.
	flusher sync.Mutex
	// maintenance serializes loading, syncing, truncating, deleting and closing. It is
	// held over I/O, and not taken to append to or read a loaded log.
	maintenance sync.Mutex

	// mu is the append lock; see the package comment.
	mu struct {
		sync.Mutex
		idle          sync.Cond // broadcast when busy or redo.gathering ends
		busy          bool      // appends are blocked while mu is released for I/O
		appendedEpoch int32     // see noteEpochLocked
		producers     *producerstate.State
		snapshots     []snapshot.Pending // taken at rolls, not written yet
		jitter        int64              // of the active segment, ms
		undatedRolls  int64              // see maySeparateLocked
		redo          redoState
	}
}

// foundOffsets is a log's checkpointed state before it is loaded.
type foundOffsets struct {
	highWatermark int64 // as checkpointed; set by useCheckpoints
	recovery      int64 // recovery point
	start         int64 // log start offset; 0 if not checkpointed

	clean        bool // the directory is unchanged since a clean shutdown
	known        bool // recovery is from a checkpoint
	startChecked bool // start is not from a checkpoint without a valid checksum
}

// hasEnd reports whether recovery is the log end offset, as a clean shutdown has recorded it.
func (f *foundOffsets) hasEnd() bool { return f.clean && f.known }

// The states of a log.
const (
	unloaded int32 = iota
	loaded
	broken // could not be loaded
	closed
)

func newLog(tp wire.TopicPartition, at *home, c *config.Topic) *Log {
	l := &Log{tp: tp}
	l.home.Store(at)
	l.config.Store(c)
	l.mu.idle.L = &l.mu
	l.mu.producers = producerstate.New()
	l.epochs.MarkSaved(nil, true)
	l.assigned = -1
	l.unstable.Store(-1)
	l.truncatedTo.Store(math.MaxInt64)
	l.cleaned.Store(-1)
	l.skippedFrom.Store(segment.MaxOffset)
	return l
}

// useCheckpoints sets the offsets that apply until the log is loaded.
func (l *Log) useCheckpoints(f foundOffsets, highWatermark int64) {
	f.highWatermark = highWatermark
	l.found = f
	l.recovery.Store(f.recovery)
	l.flushed.Store(f.recovery)
	l.segments.SetStart(f.start, 0) // the segments are not known yet

	// A restart ends the delay of a deletion, as it does for whole segments.
	l.trimDelay = trimDelay{waited: f.start, waiting: f.start}

	if f.hasEnd() {
		highWatermark = min(highWatermark, f.recovery)
	}
	l.hw.Store(highWatermark)
}

// Partition returns the topic and partition.
func (l *Log) Partition() wire.TopicPartition { return l.tp }

// Dir returns the log directory that holds the partition.
func (l *Log) Dir() string { return l.dir().Path() }

// Config returns the topic's current configuration.
func (l *Log) Config() *config.Topic { return l.config.Load() }

// SetConfig replaces the topic's configuration; it takes effect at the next
// append, roll or round of retention.
func (l *Log) SetConfig(c *config.Topic) {
	l.config.Store(c)
	l.dir().logsChanged()
	if l.unsyncedAt.Load() != 0 { // flush.ms may have changed
		l.touch()
	}
}

// Err returns nil while the log is usable, and otherwise ErrOffline, ErrClosed or the
// load error.
func (l *Log) Err() error {
	if l.state.Load() == unloaded && l.dir().Online() {
		return nil
	}
	return l.ready()
}

// ready loads the log if necessary and returns an error if it is unusable.
func (l *Log) ready() error {
	if l.state.Load() == unloaded && l.dir().Online() {
		return l.load()
	}
	return l.readyLoaded()
}

func (l *Log) readyLoaded() error {
	switch l.state.Load() {
	case closed:
		return ErrClosed
	case broken:
		return *l.failure.Load()
	}
	if !l.dir().Online() {
		return fmt.Errorf("%w: %s", ErrOffline, l.dir().Path())
	}
	return nil
}

// StartOffset returns the first offset that may be read.
func (l *Log) StartOffset() int64 {
	if l.ready() != nil {
		return l.found.start
	}
	return l.segments.Start()
}

// EndOffset returns the log end offset (LEO). After a clean shutdown it does not load
// the log.
func (l *Log) EndOffset() int64 {
	if l.state.Load() == unloaded && l.found.hasEnd() {
		return l.found.recovery
	}
	_ = l.ready() // on failure, return the last known value
	return l.segments.End()
}

// SyncsEachAppend reports whether each append waits for its fsync.
func (l *Log) SyncsEachAppend() bool { return l.flushFirst(l.config.Load()) }

// flushFirst is SyncsEachAppend under a given config.
func (l *Log) flushFirst(c *config.Topic) bool { return c.FlushMessages <= 1 || l.visible }

// HighWatermark returns the value last set, initially the checkpointed one (or 0),
// clamped to the log's range.
func (l *Log) HighWatermark() int64 { return l.hw.Load() }

// SetHighWatermark sets the offset below which the log is replicated. It is
// checkpointed every few seconds, and no segment above it is deleted. It may decrease,
// as on a new follower.
func (l *Log) SetHighWatermark(offset int64) {
	if l.hw.Swap(offset) != offset {
		l.highWatermarkMoved()
	}
}

// RaiseHighWatermark is SetHighWatermark for a leader, whose high watermark never
// decreases: of concurrent calls the largest offset wins.
func (l *Log) RaiseHighWatermark(offset int64) {
	for old := l.hw.Load(); offset > old; old = l.hw.Load() {
		if l.hw.CompareAndSwap(old, offset) {
			l.highWatermarkMoved()
			return
		}
	}
}

// highWatermarkMoved recomputes the first unstable offset.
func (l *Log) highWatermarkMoved() {
	l.dir().changes.Add(1)
	if l.unstable.Load() < 0 {
		return
	}
	l.mu.Lock()
	l.unstable.Store(l.mu.producers.FirstUnstable(l.hw.Load()))
	l.mu.Unlock()
}

// LastStableOffset returns the first offset of the earliest transaction that is
// still open below the high watermark, or the high watermark; never less than
// the start.
func (l *Log) LastStableOffset() int64 {
	_ = l.ready()
	hw := l.hw.Load()
	if first := l.unstable.Load(); first >= 0 {
		return min(hw, max(first, l.segments.Start()))
	}
	return hw
}

// AbortedTransactions returns the aborted transactions with records in [from, upTo),
// for read_committed. It returns ErrOffsetOutOfRange if from is below the log start
// offset, since the index entries are deleted with the records.
func (l *Log) AbortedTransactions(from, upTo int64) ([]AbortedTxn, error) {
	if err := l.ready(); err != nil {
		return nil, err
	}
	var out []AbortedTxn
	segs := l.segments.All()
	for i := max(segment.Floor(segs, from), 0); i < len(segs); i++ {
		if err := l.loadTxns(segs[i]); err != nil {
			return nil, err
		}
		if err := l.checkMarkers(segs[i], from, upTo); err != nil {
			return nil, err
		}
		var done bool
		if out, done = segs[i].Txns.Collect(out, from, upTo); done {
			break
		}
	}
	if from < l.segments.Start() { // the start advances before segments are deleted
		return nil, ErrOffsetOutOfRange
	}
	return out, nil
}

// RecoveryPoint returns the offset up to which the records, indexes and epochs are
// durable. Recovery after a crash begins there.
func (l *Log) RecoveryPoint() int64 {
	return l.recovery.Load()
}

// FlushedOffset returns the offset up to which the records are durable. It is never
// below RecoveryPoint.
func (l *Log) FlushedOffset() int64 {
	_ = l.ready()
	return l.flushed.Load()
}

// Size returns the bytes of all segments.
func (l *Log) Size() int64 {
	_ = l.ready()
	return l.segments.Size()
}

// SegmentTime is where a segment starts and when its file was last written, in
// milliseconds.
type SegmentTime struct{ Start, Modified int64 }

// SegmentTimes lists the segments, the oldest first, for ListOffsets v0. Empty
// ones but the first are left out.
func (l *Log) SegmentTimes() ([]SegmentTime, error) {
	if err := l.ready(); err != nil {
		return nil, err
	}
	var times []SegmentTime
	for i, s := range l.segments.All() {
		if i > 0 && s.Size.Load() == 0 {
			continue
		}
		info, err := l.dir().FS().Stat(s.Path())
		if errors.Is(err, fs.ErrNotExist) {
			if s.Size.Load() == 0 { // not created yet
				times = append(times, SegmentTime{max(s.Base, l.segments.Start()), s.Created})
			}
			continue // deleted meanwhile
		}
		if err != nil {
			return nil, err
		}
		times = append(times, SegmentTime{max(s.Base, l.segments.Start()), info.ModTime().UnixMilli()})
	}
	return times, nil
}

// LatestEpoch returns the newest leader epoch known, or -1. An emptied log knows that of its last record.
func (l *Log) LatestEpoch() int32 {
	_ = l.ready()
	latest := l.epochs.Latest()
	if last, ok := l.epochs.LastDeleted(); ok && latest < 0 {
		return last.Epoch
	}
	return latest
}

// EpochForOffset returns the leader epoch of an offset, or -1.
func (l *Log) EpochForOffset(offset int64) int32 {
	_ = l.ready()
	return l.epochs.ForOffset(offset)
}

// AssignEpoch records that a leader epoch starts at the log end offset. Repeating the
// latest epoch has no effect. The checkpoint file is written within about a second.
func (l *Log) AssignEpoch(epoch int32) error {
	if l.assignUnloaded(epoch) {
		return nil
	}
	if err := l.ready(); err != nil {
		return err
	}
	l.ForgetDeletedAfter(epoch)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.epochs.Assign(epoch, l.segments.End())
	l.unvalidated.Store(nil) // a leader keeps it
	l.touch()
	return nil
}

// assignUnloaded defers the assignment until the log is loaded, if its end is known
// from a clean shutdown. A broker that becomes leader of thousands of partitions opens
// none of them.
func (l *Log) assignUnloaded(epoch int32) bool {
	if l.state.Load() != unloaded || !l.found.hasEnd() {
		return false
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != unloaded || !l.dir().Online() {
		return false
	}
	l.assigned = max(l.assigned, epoch)
	return true
}

// EndOffsetForEpoch implements OffsetForLeaderEpoch like Kafka's LeaderEpochFileCache:
// it returns the end offset of the largest epoch not above the requested one.
func (l *Log) EndOffsetForEpoch(epoch int32) EpochEnd {
	if l.ready() != nil {
		return EpochEnd{Epoch: -1, EndOffset: -1}
	}
	return l.epochs.EndFor(epoch, l.segments.End())
}

// TopicID returns the id in partition.metadata, zero when there is none.
func (l *Log) TopicID() wire.UUID {
	if id, known := l.topicID.Get(); known {
		return id
	}
	id, err := metafile.ReadTopicID(l.dir().FS(), l.path())
	var failed *fs.PathError
	if errors.As(err, &failed) && !errors.Is(err, vfs.ErrTooLong) {
		l.dir().Fail(err) // or a deleted topic's log could be taken for its successor's
	} else if err != nil {
		l.dir().log.Warn("ignoring corrupt partition.metadata", "partition", l.tp.String(), "err", err)
	}
	return l.topicID.Found(id)
}

// SetTopicID stores the topic's id in partition.metadata when there is none
// yet; ErrInconsistentTopicID when there is another.
func (l *Log) SetTopicID(id wire.UUID) error {
	has := l.CorrectedTopicID(id)
	if has == id || id.IsZero() {
		return nil
	}
	if !has.IsZero() {
		return fmt.Errorf("%w: %s has topic id %s, expected %s. To keep its records in the topic, remove its partition.metadata; otherwise move the directory away. Then restart the broker", ErrInconsistentTopicID, l.path(), has, id)
	}
	return l.writeTopicID(id)
}

func (l *Log) writeTopicID(id wire.UUID) error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() == closed {
		return ErrClosed
	}
	if !l.dir().Online() {
		return fmt.Errorf("%w: %s", ErrOffline, l.dir().Path())
	}
	if err := l.topicID.Write(l.files(), id); err != nil {
		return err
	}
	l.listing().SetTopicID(id)
	return nil
}

// withAppendLock runs f while it holds mu.
func (l *Log) withAppendLock(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// lockIdle acquires mu once busy is clear.
func (l *Log) lockIdle() {
	l.mu.Lock()
	for l.mu.busy {
		l.mu.idle.Wait()
	}
}

// blockAppends blocks appends without holding mu, until unblockAppends.
func (l *Log) blockAppends() {
	l.lockIdle()
	l.mu.busy = true
	l.mu.Unlock()
}

func (l *Log) unblockAppends() {
	l.mu.Lock()
	l.mu.busy = false
	l.mu.idle.Broadcast()
	l.mu.Unlock()
}

// home is a partition directory with the owners of the files in it. A move gives the log the home of its
// copy as a whole, so state that describes files belongs here, and state that describes records in Log.
type home struct {
	dir       *logDir
	files     partdir.Dir
	snapshots snapshot.Files
	mark      rollmark.Mark
	listing   listing.Writer
	marker    redo.Marker
}

// newHome returns the home of that name in a log directory. It does no I/O.
func newHome(d *logDir, name string) *home {
	h := &home{dir: d}
	h.files.Init(d.Disk, &d.volume, name)
	h.snapshots.Init(&h.files)
	h.mark.Init(&h.files)
	h.listing.Init(&h.files)
	h.marker.Init(&h.files)
	return h
}

func (l *Log) dir() *logDir               { return l.home.Load().dir }
func (l *Log) files() *partdir.Dir        { return &l.home.Load().files }
func (l *Log) snapshots() *snapshot.Files { return &l.home.Load().snapshots }
func (l *Log) mark() *rollmark.Mark       { return &l.home.Load().mark }
func (l *Log) listing() *listing.Writer   { return &l.home.Load().listing }
func (l *Log) redoMarker() *redo.Marker   { return &l.home.Load().marker }
func (l *Log) path() string               { return l.files().Path() }

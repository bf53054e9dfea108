package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// Log is one partition on this broker. All methods may be called from any
// goroutine. The first call that needs the files loads them.
type Log struct {
	tp   wire.TopicPartition
	home atomic.Pointer[home] // changes when the log has moved

	visible bool // consumers see only fsynced records
	copying bool // a future log, see move; rolls where the original did

	config  atomic.Pointer[config.Topic]
	topicID atomic.Pointer[wire.UUID] // nil: not read yet
	state   atomic.Int32
	failure atomic.Pointer[error] // why loading failed

	// See unsynced.go.
	replicated    atomic.Bool
	mark          int64       // the offset in the mark's name, or -1; guarded by maintenance
	marked        atomic.Bool // the mark is durable, so rolls need no fsync
	markRequested atomic.Bool // a checkpoint was queued to create it

	// Read without a lock.
	segments atomic.Pointer[[]*segment.Segment] // by base offset; the last is active
	tail     segment.Tail
	start    atomic.Int64 // first readable offset
	hw       atomic.Int64 // high watermark
	recovery atomic.Int64 // recovery point
	flushed  atomic.Int64 // records are durable up to here
	syncDue  atomic.Int64 // and must be up to here to count as replicated; see transactions_sync.go
	unstable atomic.Int64 // first unstable offset, or -1
	epochs   leaderepoch.Cache

	touchedIn atomic.Pointer[logDir] // whose next tick visits it

	// Unsynced state.
	unsynced        atomic.Int64 // bytes appended since the last checkpoint
	unsyncedAt      atomic.Int64 // ms of the first append since the last background flush, 0: none
	unflushed       atomic.Int64 // records appended since the last sync
	queued          atomic.Bool  // waits for the directory's flusher
	staggered       atomic.Bool  // waits to be queued; see stagger
	entriesUnsynced atomic.Bool  // the partition directory needs an fsync
	dirUnsynced     atomic.Bool  // so does the log directory, for this partition's entry
	idUnsynced      atomic.Bool  // so does partition.metadata
	tailDropped     atomic.Bool  // recovery has removed batches, which may have been acknowledged
	tailCorrupt     atomic.Bool  // and they were more than a write that a crash cut short
	tailDamaged     atomic.Bool  // and a power loss does not explain them either
	corrected       atomic.Bool  // loading found another end offset than EndOffset had reported
	endAtShutdown   atomic.Int64 // if loading found another; -1 after ForgetShortened
	startRaised     atomic.Bool  // DeleteRecords moved start above the first segment

	move        atomic.Pointer[move] // the move in progress, or nil
	cleaned     atomic.Int64         // compacted up to here; -1 if never
	changes     atomic.Uint64        // counts truncations, for the cleaner
	truncatedTo atomic.Int64         // lowest truncation offset since a move last checked

	hold atomic.Pointer[Hold] // the latest, or nil

	// compaction is the content of compactionFile, or nil; written under maintenance.
	compaction atomic.Pointer[wire.Compaction]
	// tombstonesHeldAt is when the cleaner last found that it must retain expired
	// tombstones, in ms; 0 if it retains none.
	tombstonesHeldAt atomic.Int64
	// expiryDue asks for a pass that removes the expired tombstones that the last one has kept.
	expiryDue atomic.Bool
	// replacing is held, before maintenance, while a repair swaps in a whole-log copy.
	replacing sync.RWMutex
	future    atomic.Pointer[FutureTimestamp] // written under maintenance

	// Recovery progress, in bytes.
	checked, toCheck atomic.Int64

	// found holds the checkpointed offsets of the previous run.
	found foundOffsets
	// listed caches Stats while the log is not loaded.
	listed atomic.Pointer[LogStats]

	// flusher is held by the background flush of this log, before maintenance.
	flusher sync.Mutex
	// syncing is held over the fsync of a segment; see syncSegment.
	syncing sync.Mutex

	// maintenance serializes loading, syncing, truncating, deleting and closing. It is
	// held over I/O, and not taken to append to or read a loaded log.
	maintenance sync.Mutex

	// swept is set once the previous run's .deleted files of an unloaded log are scheduled
	// for removal. Guarded by maintenance.
	swept bool

	// snapshotAt is the offset of the newest producer snapshot file, or -1.
	// snapshotUnsynced is set if it may not be durable. sinceSnapshot estimates the bytes
	// that loading would replay after it. Guarded by maintenance.
	snapshotAt       int64
	snapshotUnsynced bool
	sinceSnapshot    int64
	// looseSnapshots are the offsets of the snapshot files that may not be at a segment's base. Guarded
	// by maintenance.
	looseSnapshots []int64

	// assigned is the newest epoch given to AssignEpoch before the log was loaded,
	// -1 for none. Guarded by maintenance.
	assigned int32

	// syncedFrom is one more than the log end offset at which appends were first seen to
	// wait for their fsync, or 0; see syncedFile.
	syncedFrom atomic.Int64

	// everDamaged spares healthy logs the search for damaged segments.
	everDamaged atomic.Bool
	// acceptedLoss are the offsets that a repair may skip. Guarded by maintenance.
	acceptedLoss []wire.Loss
	unconfirmed  atomic.Pointer[unconfirmedBatch]

	listing     listing
	manifestDue atomic.Bool  // the next checkpoint saves the manifest
	deleted     atomic.Int64 // retention or DeleteRecords has removed the records below it
	// skippedFrom is the first offset of listing.skipped, or MaxOffset. awaitsPrefix is set
	// until every other replica is known to lack them too.
	skippedFrom  atomic.Int64
	awaitsPrefix atomic.Bool

	// mu is the append lock; see the package comment.
	mu struct {
		sync.Mutex
		idle      sync.Cond // signalled when busy ends
		busy      bool      // appends are blocked while mu is released for I/O
		producers *producerstate.State
		snapshots []pendingSnapshot // taken at rolls, not written yet
		jitter    int64             // of the active segment, ms

		appendedEpoch int32 // see noteEpochLocked
	}
}

// home is the location of a log.
type home struct {
	segment.Directory
	dir *logDir
}

// home returns the location of a partition directory in d.
func (d *logDir) home(name string) home {
	return home{segment.Directory{Volume: &d.volume, Path: filepath.Join(d.path, name)}, d}
}

func (l *Log) dir() *logDir { return l.home.Load().dir }
func (l *Log) path() string { return l.home.Load().Path }

type pendingSnapshot struct {
	offset int64
	data   []byte
}

// foundOffsets is a log's checkpointed state before it is loaded.
type foundOffsets struct {
	highWatermark int64 // as checkpointed; set by useCheckpoints

	clean    bool  // the directory is unchanged since a clean shutdown
	known    bool  // recovery is from a checkpoint
	recovery int64 // recovery point
	start    int64 // log start offset; 0 if not checkpointed

	// startChecked is set unless start is from a checkpoint without a valid checksum.
	startChecked bool
}

// The states of a log.
const (
	unloaded int32 = iota
	loaded
	broken // could not be loaded
	closed
)

var noSegments = new([]*segment.Segment)

func newLog(tp wire.TopicPartition, at home, c *config.Topic) *Log {
	l := &Log{tp: tp}
	l.home.Store(&at)
	l.config.Store(c)
	l.mu.idle.L = &l.mu
	l.mu.producers = producerstate.New()
	l.epochs.MarkSaved(nil, true)
	l.snapshotAt, l.assigned, l.mark = -1, -1, -1
	l.unstable.Store(-1)
	l.truncatedTo.Store(math.MaxInt64)
	l.cleaned.Store(-1)
	l.skippedFrom.Store(segment.MaxOffset)
	l.listing.durable, l.listing.saved = noSegment, noSegment
	l.segments.Store(noSegments)
	return l
}

// useCheckpoints sets the offsets that apply until the log is loaded.
func (l *Log) useCheckpoints(f foundOffsets, highWatermark int64) {
	f.highWatermark = highWatermark
	l.found = f
	l.recovery.Store(f.recovery)
	l.flushed.Store(f.recovery)
	l.start.Store(f.start)
	l.startRaised.Store(f.start > 0)
	if f.clean && f.known {
		highWatermark = min(highWatermark, f.recovery)
	}
	l.hw.Store(highWatermark)
}

// Partition returns the topic and partition.
func (l *Log) Partition() wire.TopicPartition { return l.tp }

// Dir returns the log directory that holds the partition.
func (l *Log) Dir() string { return l.dir().path }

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
	if l.state.Load() == unloaded && l.dir().online() {
		return nil
	}
	return l.ready()
}

// ready loads the log if necessary and returns an error if it is unusable.
func (l *Log) ready() error {
	if l.state.Load() == unloaded && l.dir().online() {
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
	if !l.dir().online() {
		return fmt.Errorf("%w: %s", ErrOffline, l.dir().path)
	}
	return nil
}

// StartOffset returns the first offset that may be read.
func (l *Log) StartOffset() int64 {
	if l.ready() != nil {
		return l.found.start
	}
	return l.start.Load()
}

// EndOffset returns the log end offset (LEO). After a clean shutdown it does not load
// the log.
func (l *Log) EndOffset() int64 {
	if l.state.Load() == unloaded && l.found.clean && l.found.known {
		return l.found.recovery
	}
	_ = l.ready() // on failure, return the last known value
	return l.tail.End.Load()
}

// CommitEnd returns the offset up to which this replica's records may count as
// replicated: the log end offset, or the flushed offset with flush.messages=1, for
// log.flush.visible.topics, and while a transactional batch waits for its fsync.
func (l *Log) CommitEnd() int64 {
	if l.flushFirst(l.config.Load()) && l.ready() == nil {
		return l.flushed.Load()
	}
	end := l.EndOffset() // first, so that syncDue covers every batch below it
	due := l.syncDue.Load()
	if flushed := l.flushed.Load(); flushed < due {
		return min(flushed, end)
	}
	return end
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
		return min(hw, max(first, l.start.Load()))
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
	segs := *l.segments.Load()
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
	if from < l.start.Load() { // the start advances before segments are deleted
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
	var n int64
	for _, s := range *l.segments.Load() {
		n += s.Size.Load()
	}
	return n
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
	for i, s := range *l.segments.Load() {
		if i > 0 && s.Size.Load() == 0 {
			continue
		}
		info, err := l.dir().fs.Stat(s.Path())
		if errors.Is(err, fs.ErrNotExist) {
			if s.Size.Load() == 0 { // not created yet
				times = append(times, SegmentTime{max(s.Base, l.start.Load()), s.Created})
			}
			continue // deleted meanwhile
		}
		if err != nil {
			return nil, err
		}
		times = append(times, SegmentTime{max(s.Base, l.start.Load()), info.ModTime().UnixMilli()})
	}
	return times, nil
}

// LatestEpoch returns the newest leader epoch known, or -1.
func (l *Log) LatestEpoch() int32 {
	_ = l.ready()
	return l.epochs.Latest()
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
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epochs.Assign(epoch, l.tail.End.Load())
	l.unconfirmed.Store(nil) // a leader keeps it
	l.touch()
	return nil
}

// assignUnloaded defers the assignment until the log is loaded, if its end is known
// from a clean shutdown. A broker that becomes leader of thousands of partitions opens
// none of them.
func (l *Log) assignUnloaded(epoch int32) bool {
	if l.state.Load() != unloaded || !l.found.clean || !l.found.known {
		return false
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != unloaded || !l.dir().online() {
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
	return l.epochs.EndFor(epoch, l.tail.End.Load())
}

// TopicID returns the id in partition.metadata, zero when there is none.
func (l *Log) TopicID() wire.UUID {
	if id := l.topicID.Load(); id != nil {
		return *id
	}
	id, err := metafile.ReadTopicID(l.dir().fs, l.path())
	var failed *fs.PathError
	if errors.As(err, &failed) && !errors.Is(err, vfs.ErrTooLong) {
		l.dir().fail(err) // or a deleted topic's log could be taken for its successor's
	} else if err != nil {
		l.dir().log.Warn("ignoring corrupt partition.metadata", "partition", l.tp.String(), "err", err)
	}
	l.topicID.CompareAndSwap(nil, &id)
	return *l.topicID.Load()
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
	if !l.dir().online() {
		return fmt.Errorf("%w: %s", ErrOffline, l.dir().path)
	}
	if err := metafile.WriteTopicID(l.dir().fs, l.path(), id); err != nil {
		return err
	}
	l.topicID.Store(&id)
	l.listing.topicID = id
	l.idUnsynced.Store(true)
	l.entriesUnsynced.Store(true)
	return nil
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

func (l *Log) active() *segment.Segment {
	segs := *l.segments.Load()
	return segs[len(segs)-1]
}

package storage

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/throttle"
)

// move transfers a log to another log directory while it is in use (KIP-113,
// AlterReplicaLogDirs). Batches are copied segment by segment into a future log,
// topic-P.<32 hex digits>-future, and a restart resumes the copy. Once it has caught
// up it replaces the log, see promote. The Log keeps its in-memory state and switches
// to the copy's segments, transparently to its users.
type move struct {
	log, copy  *Log
	stop       chan struct{} // closed on cancellation; guarded by Manager.changing
	stuck      atomic.Bool   // failed and not retried
	seen       uint64        // log.changes when the copy was last compared with the log
	reconciled bool
	buf        []byte
	credit     throttle.Credit // in bytes, under a marked throttle
}

// moveChunk is how much is copied at a time.
const moveChunk = 1 << 20

// Prefer selects the directory in which a partition's log will be created. It returns
// ErrNoSuchDir or ErrOffline for an unusable directory.
func (m *Manager) Prefer(tp wire.TopicPartition, dir string) error {
	d, err := m.dirNamed(dir)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.mu.logs[tp]; l != nil && l.dir() == d {
		return nil
	}
	if mv := m.mu.moves[tp]; mv != nil && mv.copy.dir() == d {
		return nil
	}
	m.mu.preferred[tp] = d
	return nil
}

func (m *Manager) dirNamed(path string) (*logDir, error) {
	for _, d := range m.dirs {
		if d.Path() != path {
			continue
		}
		if !d.Online() {
			return nil, fmt.Errorf("%w: %s", ErrOffline, path)
		}
		return d, nil
	}
	return nil, fmt.Errorf("%w: %s", ErrNoSuchDir, path)
}

// Move starts moving a partition's log to another log directory, and cancels a move to
// a different one. Naming the current directory only cancels. Errors: ErrNoSuchDir,
// ErrOffline, ErrNotFound, or an error of the log or file system.
func (m *Manager) Move(tp wire.TopicPartition, dir string) error {
	d, err := m.dirNamed(dir)
	if err != nil {
		return err
	}

	m.changing.Lock()
	defer m.changing.Unlock()
	if m.closed.Load() {
		return ErrClosed
	}

	l, ok := m.Log(tp)
	if !ok {
		return ErrNotFound
	}
	if err := l.ready(); err != nil {
		return err
	}

	if mv := m.moveOf(tp); mv != nil {
		if mv.copy.dir() == d && !mv.stuck.Load() {
			return nil
		}
		m.cancelMove(mv)
	}
	if m.cancelStranded(l); l.dir() == d {
		return nil
	}
	if err := d.checkKeeperEntry(tp); err != nil {
		return err
	}
	if err := d.checkCase(tp); err != nil {
		return err
	}

	at := newHome(d, layout.FutureDirName(tp))
	c, err := newEmptyLog(tp, at, l.TopicID(), l.config.Load())
	if err == nil {
		err = m.inheritSuccessor(l, c)
	}
	if err != nil {
		d.creationFailed(at.files.Path(), err)
		return err
	}

	m.o.Logger.Info("moving partition to another log directory", "partition", tp.String(), "from", l.dir().Path(), "to", d.Path())
	m.beginMove(l, c)
	return nil
}

// beginMove starts to copy, with changing held.
func (m *Manager) beginMove(l, c *Log) {
	c.copying = true
	m.placed = nil
	mv := &move{log: l, copy: c, stop: make(chan struct{})}
	l.move.Store(mv)
	l.dir().logsChanged()
	m.mu.Lock()
	m.mu.moves[l.tp] = mv
	delete(m.mu.preferred, l.tp)
	m.mu.Unlock()
	if !m.o.Manual {
		m.wg.Go(func() { m.runMove(mv) })
	}
}

func (m *Manager) moveOf(tp wire.TopicPartition) *move {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.moves[tp]
}

// Future is the copy of a log that is being moved.
type Future struct {
	Partition wire.TopicPartition
	Dir       string
	Size      int64
	Lag       int64 // offsets behind the log
}

// Futures describes the moves in progress.
func (m *Manager) Futures() []Future {
	m.mu.RLock()
	moves := make([]*move, 0, len(m.mu.moves))
	for _, mv := range m.mu.moves {
		moves = append(moves, mv)
	}
	m.mu.RUnlock()
	all := make([]Future, len(moves))
	for i, mv := range moves {
		all[i] = Future{Partition: mv.log.tp, Dir: mv.copy.dir().Path(), Size: mv.copy.Size(), Lag: mv.log.EndOffset() - mv.copy.EndOffset()}
	}
	return all
}

// cancelMove stops a move and removes the copy, with changing held. Its goroutine may
// still be running and finds the copy closed. The removal is durable, because the log
// may be truncated or compacted before a crash. A failure takes the copy's directory
// offline and does not affect the log; the caller then calls cancelStranded.
func (m *Manager) cancelMove(mv *move) {
	m.forgetMove(mv)
	close(mv.stop)
	_ = mv.copy.close(false) // cannot fail without a flush
	mv.copy.discardCopy()
	m.placed = nil
	if !mv.copy.dir().Online() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.mu.stranded[mv.log.tp] = mv.copy
	}
}

// discardCopy removes the directory of an unused copy, with changing held.
func (l *Log) discardCopy() {
	d := l.dir()
	d.left[l.tp] = true
	name, err := l.moveAside()
	if err == nil {
		err = d.FS().SyncDir(d.Path())
	}
	if err != nil {
		d.Fail(err)
		return
	}
	d.removeLater([]string{name}, 0)
}

func (m *Manager) forgetMove(mv *move) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.moves[mv.log.tp] == mv {
		delete(m.mu.moves, mv.log.tp)
		if mv.stuck.Load() && !mv.copy.dir().Online() {
			m.mu.stranded[mv.log.tp] = mv.copy
		}
	}
	mv.log.move.CompareAndSwap(mv, nil)
}

// retryMove is how long a move waits when the disk is full or the log awaits a repair.
const retryMove = time.Second

// runMove copies until the copy replaces the log, the move is canceled, or a log
// fails. At most num.replica.alter.log.dirs.threads moves copy at a time.
func (m *Manager) runMove(mv *move) {
	tp := mv.log.tp.String()
	for {
		done, n, err := m.stepMove(mv)
		var wait time.Duration
		switch {
		case errors.Is(err, errAborted):
			return
		case errors.Is(err, ErrDamaged), errors.Is(err, ErrDiskFull), errors.Is(err, syscall.ENOSPC) && mv.copy.dir().Online():
			wait = retryMove
		case err != nil:
			m.failMove(mv, err)
			return
		case done:
			m.o.Logger.Info("moved partition to another log directory", "partition", tp, "dir", mv.log.dir().Path())
			return
		}
		if !m.paceMove(mv, n, wait) {
			return
		}
	}
}

// paceMove waits after a step that has copied n bytes, for least or longer. It returns false if the
// move must stop. A marked throttle does not count what was appended meanwhile (invariant 36).
func (m *Manager) paceMove(mv *move, n int, least time.Duration) bool {
	stalled := least > 0
	if stalled || !m.config.Load().ThrottleIsMarked("replica.alter.log.dirs.io.max.bytes.per.second") {
		mv.credit = throttle.Credit{}
	}
	mv.credit.Earn(mv.log.AppendedBytes())

	unpaid := int(mv.credit.Spend(int64(n)))
	if n > 0 && unpaid == 0 {
		return true // without waiting for the debt of other moves
	}
	return m.pace.Wait(unpaid, least, m.o.Now, m.stop, mv.stop)
}

func (m *Manager) stepMove(mv *move) (done bool, n int, err error) {
	select {
	case m.movers <- struct{}{}:
		defer m.movers.Release()
	case <-m.stop:
		return false, 0, errAborted
	case <-mv.stop:
		return false, 0, errAborted
	}
	var last bool
	mv.verifyNext()
	n, last, err = mv.step()
	if last && err == nil {
		done, err = m.finishMove(mv)
	}
	if err == segment.ErrStale { // a segment was deleted during the copy
		err = mv.log.waitForMaintenance()
		m.recheckRemoved(mv.log)
	} else if err != nil && err != errAborted && mv.verifyNext() { // the step may have begun in another segment
		err = ErrDamaged
	}
	return done, n, err
}

// verifyNext verifies the batches that are copied next, and reports whether the log is
// damaged. The copy checks only their CRCs, and could not have them repaired.
func (mv *move) verifyNext() bool {
	mv.log.Verify(max(mv.copy.EndOffset(), mv.log.segments.Start()), moveChunk)
	return mv.log.Damaged()
}

// failMove marks a move as failed. DescribeLogDirs still shows it, with its lag.
func (m *Manager) failMove(mv *move, err error) {
	select {
	case <-m.stop:
		return
	case <-mv.stop:
		return
	default:
	}
	mv.stuck.Store(true)
	m.o.Logger.Error("failed to move partition to another log directory; restart or send AlterReplicaLogDirs to retry",
		"partition", mv.log.tp.String(), "from", mv.log.dir().Path(), "to", mv.copy.dir().Path(), "err", err)
	if !mv.copy.dir().Online() {
		m.forgetMove(mv)
	}
}

// step copies one chunk. last reports that the copy has reached the end that the log
// had before the call.
func (mv *move) step() (n int, last bool, err error) {
	l, c := mv.log, mv.copy
	if err := errors.Join(l.ready(), c.ready()); err != nil {
		return 0, false, err
	}
	if l.Damaged() { // the copy would hide it
		return 0, false, ErrDamaged
	}

	if changes := l.changes.Load(); !mv.reconciled || changes != mv.seen {
		if err := mv.reconcile(); err != nil {
			return 0, false, err
		}
		mv.reconciled, mv.seen = true, changes
	}

	c.SetConfig(l.config.Load())
	// Retention has overtaken the copy, nothing is copied yet, or a power loss undid
	// retention.
	if start := l.StartOffset(); c.segments.End() < start || c.segments.First().Base > start {
		first, err := l.batchStart(start)
		if err == nil && first != c.segments.End() {
			err = c.TruncateFullyAndStartAt(first)
		}
		if err != nil {
			return 0, false, err
		}
	}

	end := l.segments.End()
	n, err = mv.copyPiece()
	c.SetHighWatermark(min(l.hw.Load(), c.segments.End()))
	return n, n == 0 || c.segments.End() >= end, err
}

// batchStart returns the first offset of the batch that contains an offset, or that offset
// if none does. A move copies no earlier batch: those below the log start offset are
// neither verified nor repaired.
func (l *Log) batchStart(offset int64) (int64, error) {
	s, base, err := l.piece(offset, 0)
	if err != nil {
		return 0, err
	}
	defer s.Release()
	if s.Len == 0 {
		return offset, nil
	}
	var header [record.BatchHeaderSize]byte
	if n, err := s.ReadAt(header[:min(s.Len, len(header))], 0); n < min(s.Len, len(header)) {
		return 0, err
	}
	if b := record.Batch(header[:]); b.Magic() >= 2 { // a compressed older message has only its last offset
		base = b.BaseOffset()
	}
	return min(base, offset), nil
}

// copyPiece copies batches of one segment.
func (mv *move) copyPiece() (int, error) {
	from := mv.copy.segments.End()
	s, base, err := mv.log.piece(from, moveChunk)
	if err != nil {
		return 0, err
	}
	defer s.Release()

	if base > from || base == from && s.Len > 0 {
		if err := mv.copy.rollTo(base); err != nil {
			return 0, err
		}
	}
	if s.Len == 0 {
		return 0, nil
	}

	if cap(mv.buf) < s.Len {
		mv.buf = make([]byte, s.Len)
	}
	b := mv.buf[:s.Len]
	if n, err := s.ReadAt(b, 0); n < len(b) {
		return 0, err
	}

	// A piece may end inside a batch. That batch is left to the next call, which starts at the copy's end.
	whole := 0
	for sp := record.Split(b); sp.Next(); {
		whole += len(sp.Batch())
	}
	if whole == 0 {
		return 0, mv.log.missing(from)
	}

	if _, err := mv.copy.AppendFollower(b[:whole]); err != nil {
		return 0, err
	}
	return whole, nil
}

// piece returns batches of one segment from offset on, and the segment's base offset.
// At the log end the slice is empty and the base is the active segment's.
func (l *Log) piece(offset int64, most int) (Slice, int64, error) {
	view, segs := l.segments.View(-1, -1)
	for i := max(segment.Floor(segs, offset), 0); i < len(segs) && segs[i].Base <= view.Base; i++ {
		s := segs[i]
		at, ok, err := s.Locate(offset, s.Readable(view))
		if err != nil {
			return Slice{}, 0, err
		}
		if ok {
			out, err := l.slice(Slice{}, s, at.Pos, at.Size, s.Readable(view), most, true)
			return out, s.Base, err
		}
	}
	return Slice{}, max(view.Base, offset), nil
}

// rollTo rolls a new segment at base, which is at or beyond the log end.
func (l *Log) rollTo(base int64) error {
	l.lockIdle()
	defer l.mu.Unlock()
	if l.state.Load() != loaded {
		return ErrClosed
	}
	active := l.segments.Active()
	if base <= active.Base || base < l.segments.End() {
		return nil
	}
	if active.Size.Load() == 0 { // its file may not exist yet
		ref, err := l.openActiveLocked(active)
		if err != nil {
			return err
		}
		ref.Release()
	}
	return l.rollLocked(base, l.dir().now().UnixMilli())
}

// truncateCopy truncates the future log before the log itself: after a crash in
// between, the epochs alone might not reveal that they diverge.
func (l *Log) truncateCopy(offset int64) {
	if mv := l.move.Load(); mv != nil && mv.copy.ready() == nil {
		_ = mv.copy.TruncateTo(max(offset, 0)) // a failure takes the copy's directory offline
	}
}

// skipTo advances the log end offset over a gap.
func (l *Log) skipTo(end int64) {
	l.lockIdle()
	defer l.mu.Unlock()
	l.segments.SkipTo(end)
}

// reconcile truncates the copy where it diverges from the log: at any truncation since
// the last call and, for a copy from an earlier run, by leader epochs like a follower.
func (mv *move) reconcile() error {
	l, c := mv.log, mv.copy
	if err := c.TruncateTo(min(l.truncatedTo.Swap(math.MaxInt64), c.segments.End())); err != nil || mv.reconciled {
		return err
	}

	// Its disk may have been offline while tombstones were removed, or while the topic was
	// re-created, which only a topic id reveals.
	if c.Size() > 0 && (l.config.Load().Compact || l.cleaned.Load() >= 0 || l.TopicID().IsZero()) {
		return c.TruncateFullyAndStartAt(l.segments.First().Base)
	}

	for {
		if end := l.segments.End(); c.segments.End() > end {
			if err := c.TruncateTo(end); err != nil {
				return err
			}
		}

		epoch := c.epochs.Latest()
		if epoch < 0 { // records of old formats have none
			return c.TruncateTo(l.hw.Load())
		}
		has := l.epochs.EndFor(epoch, l.segments.End())
		if has.Epoch < 0 {
			return c.TruncateFullyAndStartAt(l.segments.First().Base)
		}
		if has.Epoch == epoch {
			return c.TruncateTo(has.EndOffset)
		}

		own := c.epochs.EndFor(has.Epoch, c.segments.End())
		if err := c.TruncateTo(max(min(has.EndOffset, own.EndOffset), 0)); err != nil {
			return err
		}
		c.epochs.TruncateFromEnd(c.segments.End())
		if c.epochs.Latest() == epoch {
			return c.TruncateFullyAndStartAt(l.segments.First().Base)
		}
	}
}

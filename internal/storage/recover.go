package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/vfs"
)

// keepTruncated is how long the bytes that recovery truncates are kept.
const keepTruncated = 7 * 24 * time.Hour

// sameCacheCheck is how many bytes at the end of a log are checksummed after a process
// crash: the page cache has survived, and only the last write can be torn. After a
// power loss, everything from the recovery point on is.
const sameCacheCheck = 64 << 20

// maxOffset exceeds any real offset; a larger one is corrupt.
const maxOffset = 1 << 62

// recoverAll loads the logs that are not covered by a clean shutdown.
func (m *Manager) recoverAll() {
	var todo []*Log
	for _, l := range m.mu.logs {
		if !l.found.clean || !l.found.known || l.found.startDoubt != startTrusted {
			todo = append(todo, l)
		}
	}
	if len(todo) == 0 {
		return
	}
	began := m.o.Now()
	m.o.Logger.Info("recovering logs after unclean shutdown or external changes", "logs", len(todo))
	workers := max(runtime.GOMAXPROCS(0), m.o.Config.Int("num.recovery.threads.per.data.dir")*len(m.dirs))
	var next, done atomic.Int64
	var wg, reporter sync.WaitGroup
	over := make(chan struct{})
	reporter.Go(func() { m.logProgress(todo, &done, over) })
	for range min(workers, len(todo)) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(todo); i = int(next.Add(1)) - 1 {
				if err := todo[i].ready(); err != nil && !errors.Is(err, ErrOffline) { // a directory failure was already logged
					m.o.Logger.Error("log recovery failed", "partition", todo[i].tp.String(), "err", err)
				}
				done.Add(1)
			}
		})
	}
	wg.Wait()
	close(over)
	reporter.Wait()
	syncRecovered(todo)
	saveRestoredStarts(todo)
	m.o.Logger.Info("log recovery completed", "logs", len(todo), "duration", m.o.Now().Sub(began).Round(time.Millisecond))
}

// syncRecovered syncs at once the logs whose records count as replicated only when
// flushed. Otherwise each would need its own fsync before it could lead or follow.
func syncRecovered(logs []*Log) {
	loose := map[*logDir][]*Log{}
	for _, l := range logs {
		if l.flushFirst(l.config.Load()) && l.flushed.Load() < l.tail.end.Load() {
			loose[l.dir()] = append(loose[l.dir()], l)
		}
	}
	for d, logs := range loose {
		if !d.syncWhole(len(logs)) {
			continue
		}
		for _, l := range logs {
			l.flushed.Store(l.tail.end.Load())
		}
	}
}

// progressInterval is how often recovery progress is logged.
const progressInterval = 5 * time.Second

// logProgress periodically logs how many logs are recovered, and the progress of the
// one with most bytes left.
func (m *Manager) logProgress(todo []*Log, done *atomic.Int64, over <-chan struct{}) {
	t := time.NewTicker(progressInterval)
	defer t.Stop()
	for {
		select {
		case <-over:
			return
		case <-t.C:
		}
		longest, most := todo[0], int64(-1)
		for _, l := range todo {
			if left := l.toCheck.Load() - l.checked.Load(); left > most && l.state.Load() == unloaded {
				longest, most = l, left
			}
		}
		m.o.Logger.Info("log recovery in progress", "done", done.Load(), "logs", len(todo),
			"partition", longest.tp.String(), "bytes", longest.checked.Load(), "total_bytes", longest.toCheck.Load())
	}
}

// durableEnd returns the offset that recovery starts at. The checkpoint may be lost or too low,
// and truncating at a corrupt batch would then remove durable records, perhaps their last intact
// copy. The manifest lists a segment only once the recovery point has passed it.
func (l *Log) durableEnd(segs []*segment, m manifest) int64 {
	point := l.found.recovery
	if l.copying || point >= segs[len(segs)-1].base {
		return point
	}
	for _, e := range m.entries {
		// Another broker may have left the entry stale.
		i := floorSegment(segs, e.base)
		if e.end <= point || i < 0 || i+1 == len(segs) || e.base != segs[i].base || e.end != segs[i+1].base {
			continue
		}
		size := segs[i].size.Load()
		damaged := size < e.size && e.base <= point && l.found.listed // its entry may be inferred, so it covers no earlier segment
		if size == e.size || damaged || segs[i].foreign() {
			point = e.end
		}
	}
	return point
}

// recover validates the log and rebuilds its indexes from the recovery point on, and
// truncates it at the first corrupt batch (invariant 5).
func (l *Log) recover(segs []*segment, point int64) ([]*segment, int64, error) {
	segs, err := l.dropOverlappingEmpty(segs)
	if err != nil {
		return nil, 0, err
	}
	i := max(floorSegment(segs, point), 0)
	for _, s := range segs[i:] {
		l.toCheck.Add(s.size.Load())
	}
	end, done := int64(-1), int64(0)
	for ; i < len(segs); i++ {
		s, err := l.fixName(segs, i, end)
		if err != nil {
			return nil, 0, err
		}
		segs[i] = s
		if s.base < end {
			if i+1 == len(segs) || segs[i+1].base != end { // leave no gap: the leader has the missing records
				return l.setAsideSegments(segs, i, end, belowEnd(end))
			}
			if segs, err = l.setAsideOverlapping(segs, i, end); err != nil { // it duplicates records of the previous segment
				return nil, 0, err
			}
			i--
			continue
		}
		until := int64(-1)
		if i+1 < len(segs) {
			until = segs[i+1].base
		}
		if end >= 0 && end < s.base {
			if l.followsTornTail(s) {
				return l.endAtTornTail(segs, i, end)
			}
			if s.base > point && allEmpty(segs[i:]) && !l.dir().sameCache && !l.config.Load().Compact {
				// The empty files became durable but the records before them did not. With such a base
				// as its log end, a follower would never fetch those.
				return l.dropEmpty(segs, i, end)
			}
			l.warnGap(s, end)
			if s.base > point {
				if err := l.dropStateOfGap(segs[:i], segs[i:], end); err != nil {
					return nil, 0, err
				}
			}
		}
		next, good, cause, err := l.recoverSegment(s, max(point, s.base), until)
		if err != nil {
			return nil, 0, err
		}
		end = max(next, s.base)
		done += s.size.Load()
		l.checked.Store(done)
		s.dirty.Store(s.size.Load() > 0)
		if cause == nil {
			if ts := s.maxTimestamp.Load(); i+1 < len(segs) && ts > s.lastTimeEntry {
				s.times.appendTime(ts, int32(s.maxOffset.Load()-s.base))
			}
			continue
		}
		if i+1 < len(segs) { // first, while the corrupt batch still marks the place
			if segs, _, err = l.setAsideSegments(segs, i+1, end, errors.New("it follows a corrupt batch")); err != nil {
				return nil, 0, err
			}
		}
		return segs, end, l.truncateCorrupt(s, good, end, cause)
	}
	return segs, end, nil
}

// truncatedName returns an unused name for the bytes of a segment from pos on.
func (l *Log) truncatedName(s *segment, pos int64) (string, error) {
	l.hasCuts.Store(true)
	name := fmt.Sprintf("%s.%d%s", s.path(), pos, cutSuffix)
	for n := 2; ; n++ {
		if exists, err := vfs.Exists(l.dir().fs, name); err != nil || !exists {
			return name, err
		}
		name = fmt.Sprintf("%s.%d-%d%s", s.path(), pos, n, cutSuffix)
	}
}

// warnGap logs once that the offsets between from and a segment's base are missing, as
// after a segment file was removed or truncated. Compaction also leaves gaps.
func (l *Log) warnGap(s *segment, from int64) {
	if !l.config.Load().Compact && !s.gap.Swap(true) {
		l.dir().log.Warn("offset gap in log: a segment is missing or truncated, or the topic was once compacted", "partition", l.tp.String(), "first_offset", from, "end_offset", s.base, "path", l.path())
		l.doubt(offsetRange{s.base - 1, s.base})
	}
}

// recoverSegment scans a segment. good is the size of its valid prefix, and cause the
// fault of the next batch. until is the base offset of the next segment.
func (l *Log) recoverSegment(s *segment, point, until int64) (end, good int64, cause, err error) {
	start, ok, err := l.adoptUpTo(s, point-1)
	if err != nil {
		return 0, 0, nil, err
	}
	if s.size.Load() == 0 {
		return s.base, 0, nil, nil
	}
	if !ok {
		s.offsets.replace(nil)
		s.times.replace(nil)
		start = 0
	}
	sums := l.readOffsetSums()[s.base].upTo(s.size.Load())
	if _, err := l.restoreMoved(s, sums, start, l.recoveredEnd(until)); err != nil {
		return 0, 0, nil, err
	}
	walk := func(start int64) {
		for again := true; again; again = err == errRestored { // each time an offset was restored
			end, good, cause, err = l.walk(s, sums, start, until)
		}
	}
	walk(start)
	if err == nil && start > 0 && good == start {
		// The last index entry is wrong; scan the whole file.
		s.offsets.replace(nil)
		s.times.replace(nil)
		s.maxTimestamp.Store(-1)
		s.lastTimeEntry = -1
		walk(0)
	}
	s.knownMax.Store(true)
	return end, good, cause, err
}

// lastIndexed returns the offset of the last index entry, or -1. In an index written
// by a Kafka follower, the offset may be several batches after the entry's position.
func (s *segment) lastIndexed() (int64, error) {
	var e [offsetEntry]byte
	has, err := s.offsets.last(e[:])
	if err != nil || !has {
		return -1, err
	}
	return s.base + int64(binary.BigEndian.Uint32(e[:])), nil
}

// walk validates and indexes the batches from position start on.
func (l *Log) walk(s *segment, sums offsetSums, start, until int64) (end, good int64, cause, err error) {
	ref, err := s.file.acquire()
	if err != nil {
		return 0, 0, nil, err
	}
	defer ref.release()
	window, scratch := scanBuffers.Get().(*[]byte), scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(window)
	defer scanBuffers.Put(scratch)
	s.readFirstTimestamp(ref, *window)
	size := s.size.Load()
	checkFrom := start
	if l.dir().sameCache {
		checkFrom = max(start, size-sameCacheCheck)
	}
	ix := newIndexer(int(l.config.Load().IndexIntervalBytes))
	if ix.after, err = s.lastIndexed(); err != nil {
		return 0, 0, nil, err
	}
	ix.maxTs, ix.maxOff, ix.lastTs = s.maxTimestamp.Load(), s.maxOffset.Load(), s.lastTimeEntry
	end = s.base
	sc := scan(ref.file, start, size, *window)
	before, run := scannedBatch{pos: -1}, raisedRun{}
	batches := epochFilter{previous: -1, emit: func(h headerEpoch) { l.epochs.recovered(h.epoch, h.base) }}
	for {
		ok, serr := sc.step()
		if serr != nil {
			cause = serr
			break
		}
		if !ok {
			break
		}
		if sc.pos == start && start > 0 && sc.header.BaseOffset() > ix.after { // the index or the batch is wrong
			cause, sc.next = errOrder, sc.pos
			break
		}
		if cause, err = l.checkBatch(&sc, end, checkFrom, *scratch); cause == errOrder && err == nil {
			err = l.restore(s, ref, &sc, before, end, until, *scratch)
		}
		if sc.pos == start && start > 0 && sc.next == size && sc.header.LastOffset() != ix.after && cause == nil {
			cause = errOrder // only a scan of the whole file shows a gap or an overlap before it
		}
		if err == errRestored {
			return 0, 0, nil, err
		}
		if cause != nil || err != nil {
			sc.next = sc.pos
			break
		}
		l.checked.Add(sc.size)
		before = scannedBatch{sc.pos, sc.header.BaseOffset(), sc.header.LastOffset(), end}
		if sc.pos == start && start > 0 {
			before.before = before.base // the preceding batches were not scanned
		}
		l.addToRun(&run, before, before.base > before.before && l.doubtGap(&sc, sums, end) && sc.header.Magic() >= 2) // a compressed message only seems to follow a gap
		end = sc.header.LastOffset() + 1
		batches.add(headerEpochOf(sc.header))
		ix.add(s.base, sc.header, sc.pos, sc.size)
	}
	if doubted := until < 0 && run.batches > 0; err == nil && !isIOError(cause) && (cause == nil || doubted) {
		if err = l.restoreLast(s, ref, before, until, *scratch); err == nil && doubted && run.batches > 1 && run.batches <= maxRestoredRun && run.end != l.found.recovery {
			err = l.restoreLast(s, ref, run.scannedBatch, until, *scratch)
		}
		if err != nil {
			return 0, 0, nil, err
		}
		if doubted {
			l.doubtTail(offsetRange{run.before, run.end})
		}
	}
	if isIOError(cause) {
		return 0, 0, nil, cause
	}
	batches.flush()
	s.offsets.extend(ix.offsets)
	s.times.extend(ix.times)
	s.sinceIndex, s.lastTimeEntry = ix.since, ix.lastTs
	s.maxTimestamp.Store(ix.maxTs)
	s.maxOffset.Store(ix.maxOff)
	return end, sc.next, cause, err
}

func (l *Log) checkBatch(sc *scanner, end, checkFrom int64, scratch []byte) (cause, err error) {
	h := sc.header
	if h.Magic() >= 2 && h.BaseOffset() < end || h.LastOffset() < end || h.LastOffset() < h.BaseOffset() || h.LastOffset() >= maxOffset {
		return errOrder, nil
	}
	if sc.next <= checkFrom {
		return nil, nil
	}
	err = sc.check(scratch)
	if errors.Is(err, errChecksum) || errors.Is(err, errOrder) {
		return err, nil
	}
	return nil, err
}

// truncateCorrupt truncates a segment to good bytes. It saves the rest in
// <base>.log.<position>.cut, unless that is all zeros or there is no disk space.
func (l *Log) truncateCorrupt(s *segment, good, end int64, cause error) error {
	aside, err := l.truncatedName(s, good)
	if err != nil {
		return err
	}
	l.tailDropped.Store(true)
	size := s.size.Load()
	kept, err := copyTail(l.dir(), s, good, size, aside)
	if err != nil {
		return err
	}
	if kept {
		l.dir().removeLater([]string{aside}, keepTruncated.Milliseconds())
	} else {
		aside = ""
	}
	l.dir().log.Warn("truncated log at first corrupt batch", "partition", l.tp.String(), "segment", s.base,
		"position", good, "bytes", size-good, "log_end_offset", end, "below_recovery_point", end < l.found.recovery, "saved_to", aside, "cause", cause)
	ref, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer ref.release()
	// If the bytes reappeared after another crash and a roll, they would be below the
	// recovery point.
	if err := errors.Join(ref.file.Truncate(good), ref.file.Sync()); err != nil {
		return err
	}
	s.size.Store(good)
	return nil
}

// copyTail writes bytes [from, to) of a segment to a file; false when they are
// all zeros, or the file can't be written.
func copyTail(d *logDir, s *segment, from, to int64, name string) (bool, error) {
	if free, total, err := d.fs.Free(d.path); err == nil && free-(to-from) < keepFree(total) {
		d.log.Error("no disk space to save the corrupt log tail", "file", name, "bytes", to-from)
		return false, nil
	}
	ref, err := s.file.acquire()
	if err != nil {
		return false, err
	}
	defer ref.release()
	out, err := d.fs.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		d.log.Error("failed to save the corrupt log tail", "bytes", to-from, "err", err)
		return false, nil
	}
	buf := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(buf)
	some := false
	var unwritten error
	for at := from; at < to && unwritten == nil; {
		b := (*buf)[:min(int64(len(*buf)), to-at)]
		if _, err := s.knownSectors(ref.file).ReadAt(b, at); err != nil {
			return false, errors.Join(err, out.Close())
		}
		for _, c := range b {
			some = some || c != 0
		}
		_, unwritten = out.WriteAt(b, at-from)
		at += int64(len(b))
	}
	if unwritten == nil && some {
		unwritten = errors.Join(d.syncFile(out), d.syncDir(filepath.Dir(name)))
	}
	if unwritten = errors.Join(unwritten, out.Close()); unwritten != nil {
		d.log.Error("failed to save the corrupt log tail", "file", name, "bytes", to-from, "err", unwritten)
	}
	if unwritten != nil || !some {
		return false, d.fs.Remove(name)
	}
	return true, nil
}

func allEmpty(segs []*segment) bool {
	return !slices.ContainsFunc(segs, func(s *segment) bool { return s.size.Load() > 0 })
}

// dropEmpty removes the segments from index i on, which hold nothing.
func (l *Log) dropEmpty(segs []*segment, i int, end int64) ([]*segment, int64, error) {
	for _, s := range segs[i:] {
		l.dir().log.Warn("removing empty segment that follows lost records", "partition", l.tp.String(), "segment", s.base, "log_end_offset", end)
		s.close()
		if err := l.removeFiles(s.base, logSuffix, indexSuffix, timeIndexSuffix, txnIndexSuffix); err != nil {
			return nil, 0, err
		}
	}
	return segs[:i:i], end, l.dir().fs.SyncDir(l.path())
}

// setAsideOverlapping sets aside the segment at index i, which starts below the end of
// the previous one, and returns the others.
func (l *Log) setAsideOverlapping(segs []*segment, i int, end int64) ([]*segment, error) {
	before, _, err := l.setAsideSegments(segs[:i+1], i, end, belowEnd(end))
	return append(before, segs[i+1:]...), err
}

func belowEnd(end int64) error {
	return fmt.Errorf("base offset is below the previous segment's end offset %d", end)
}

// setAsideSegments sets whole segments aside, from index i on.
func (l *Log) setAsideSegments(segs []*segment, i int, end int64, cause error) ([]*segment, int64, error) {
	l.tailDropped.Store(true)
	for _, s := range backward(segs[i:]) {
		aside, err := l.truncatedName(s, 0)
		if err != nil {
			return nil, 0, err
		}
		l.dir().log.Warn("recovery removed a segment from the log", "partition", l.tp.String(), "segment", s.base, "bytes", s.size.Load(), "log_end_offset", end, "saved_to", aside, "cause", cause)
		if err := l.moveSegment(s, aside); err != nil {
			return nil, 0, err
		}
	}
	if err := l.dir().fs.SyncDir(l.path()); err != nil {
		return nil, 0, err
	}
	return segs[:i:i], end, nil
}

// moveSegment renames a segment's file to one that is kept for keepTruncated, and removes its indexes.
func (l *Log) moveSegment(s *segment, aside string) error {
	d := l.dir()
	if err := d.fs.SetModTime(s.path(), d.now()); err != nil { // keepTruncated counts from now
		d.log.Warn("failed to set modification time; the file may expire early", "file", aside, "err", err)
	}
	if err := d.fs.Rename(s.path(), aside); err != nil {
		return err
	}
	d.removeLater([]string{aside}, keepTruncated.Milliseconds())
	defer s.close()
	return l.removeFiles(s.base, indexSuffix, timeIndexSuffix, txnIndexSuffix)
}

// dropStateOfGap discards state derived from the records missing after end, the end
// offset of the last of segs. A power loss can drop the tail of an unreplicated log's
// segment and keep its transaction index and later snapshots (invariant 22).
func (l *Log) dropStateOfGap(segs, later []*segment, end int64) error {
	s := segs[len(segs)-1]
	if err := l.loadTxnsHeld(segs, s); err != nil {
		return err
	}
	s.txns.truncate(end)
	if err := l.flushTxns([]*segment{s}); err != nil {
		return err
	}
	if l.config.Load().Compact { // the gap may be the cleaner's, which relies on the snapshots
		return nil
	}
	if err := l.removeSnapshots(func(offset int64) bool { return offset > end }); err != nil {
		return err
	}
	// No snapshot may outlive the indexes below it. Replay rebuilds them.
	if err := l.dir().fs.SyncDir(l.path()); err != nil {
		return err
	}
	for _, s := range later {
		if err := l.removeFiles(s.base, txnIndexSuffix); err != nil {
			return err
		}
	}
	return l.dir().fs.SyncDir(l.path())
}

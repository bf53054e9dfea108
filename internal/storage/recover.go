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

// keepCut is how long what recovery took off a log is kept aside.
const keepCut = 7 * 24 * time.Hour

// sameBootCheck is how many bytes at the end of a log have their checksums
// verified when only the process was killed: the page cache has survived, and
// just the last write can be torn. After lost power all are, from the recovery
// point on.
const sameBootCheck = 64 << 20

// maxOffset is beyond what any log gets to: a larger offset is damage.
const maxOffset = 1 << 62

// recoverAll loads the logs that no clean stop vouches for.
func (m *Manager) recoverAll() {
	var todo []*Log
	for _, l := range m.mu.logs {
		if !l.found.clean || !l.found.known {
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
	var wg, telling sync.WaitGroup
	over := make(chan struct{})
	telling.Go(func() { m.tellOfRecovery(todo, &done, over) })
	for range min(workers, len(todo)) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(todo); i = int(next.Add(1)) - 1 {
				if err := todo[i].ready(); err != nil && !errors.Is(err, ErrOffline) { // that of a directory was told
					m.o.Logger.Error("log recovery failed", "partition", todo[i].tp.String(), "err", err)
				}
				done.Add(1)
			}
		})
	}
	wg.Wait()
	close(over)
	telling.Wait()
	syncRecovered(todo)
	m.o.Logger.Info("log recovery completed", "logs", len(todo), "duration", m.o.Now().Sub(began).Round(time.Millisecond))
}

// syncRecovered syncs the logs of which only what is on the disk counts as replicated:
// each would have to be, one by one, before its partition is led or followed.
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

// recoveryTold is how often the log says how far recovery is.
const recoveryTold = 5 * time.Second

// tellOfRecovery says until it is over how many logs are done, and how far the one
// is that has most before it.
func (m *Manager) tellOfRecovery(todo []*Log, done *atomic.Int64, over <-chan struct{}) {
	t := time.NewTicker(recoveryTold)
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

// recover checks the log from the recovery point on, makes the indexes anew
// from there, and cuts at the first bad batch (invariant 5).
func (l *Log) recover(segs []*segment) ([]*segment, int64, error) {
	segs, err := l.withoutEmptyNames(segs)
	if err != nil {
		return nil, 0, err
	}
	point := l.found.recovery
	i := max(floorSegment(segs, point), 0)
	for _, s := range segs[i:] {
		l.toCheck.Add(s.size.Load())
	}
	end, done := int64(-1), int64(0)
	for ; i < len(segs); i++ {
		s, err := l.named(segs, i, end)
		if err != nil {
			return nil, 0, err
		}
		segs[i] = s
		if s.base < end {
			if i+1 == len(segs) || segs[i+1].base != end { // a hole would stay: the leader has what is missing
				return l.cutSegments(segs, i, end, belowEnd(end))
			}
			if segs, err = l.cutOne(segs, i, end); err != nil { // it repeats what is in the one before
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
			if s.base > point && allEmpty(segs[i:]) && !l.dir().sameBoot && !l.config.Load().Compact {
				// The names came to the disk, the records in front of them did not:
				// with such a base for the log's end, a follower would never ask for
				// those.
				return l.dropEmpty(segs, i, end)
			}
			l.sayGap(s, end)
			if s.base > point {
				if err := l.dropStateOfGap(segs[:i], end); err != nil {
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
			if segs, _, err = l.cutSegments(segs, i+1, end, errors.New("it follows a corrupt batch")); err != nil {
				return nil, 0, err
			}
		}
		return segs, end, l.cut(s, good, end, cause)
	}
	return segs, end, nil
}

// cutName returns an unused name for the bytes of a segment from pos on.
func (l *Log) cutName(s *segment, pos int64) (string, error) {
	name := fmt.Sprintf("%s.%d%s", s.path(), pos, cutSuffix)
	for n := 2; ; n++ {
		if exists, err := vfs.Exists(l.dir().fs, name); err != nil || !exists {
			return name, err
		}
		name = fmt.Sprintf("%s.%d-%d%s", s.path(), pos, n, cutSuffix)
	}
}

// sayGap tells once that there are no records from an offset up to a segment's
// base, as when a segment's file was removed or cut. Compaction leaves gaps, too.
func (l *Log) sayGap(s *segment, from int64) {
	if !l.config.Load().Compact && !s.gap.Swap(true) {
		l.dir().log.Warn("offset gap in log: a segment is missing or truncated, or the topic was once compacted", "partition", l.tp.String(), "first_offset", from, "end_offset", s.base, "path", l.folder())
	}
}

// recoverSegment walks a segment; good is how many of its bytes are whole
// batches, cause why the next one is not. until is the base of the next segment.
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
	for again := true; again; { // each time an offset was restored
		end, good, cause, err = l.walk(s, start, until)
		again = err == errRestored
	}
	if err == nil && start > 0 && good == start {
		// The last entry led astray: the file itself decides.
		s.offsets.replace(nil)
		s.times.replace(nil)
		s.maxTimestamp.Store(-1)
		s.lastTimeEntry = -1
		end, good, cause, err = l.walk(s, 0, until)
	}
	s.knownMax.Store(true)
	return end, good, cause, err
}

// lastIndexed returns the offset of the last index entry, -1 when there is none.
// In a follower's index of Apache Kafka the entry may name an offset that lies
// some batches behind its position.
func (s *segment) lastIndexed() (int64, error) {
	var e [offsetEntry]byte
	has, err := s.offsets.last(e[:])
	if err != nil || !has {
		return -1, err
	}
	return s.base + int64(binary.BigEndian.Uint32(e[:])), nil
}

// walk goes over the batches from start on.
func (l *Log) walk(s *segment, start, until int64) (end, good int64, cause, err error) {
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
	if l.dir().sameBoot {
		checkFrom = max(start, size-sameBootCheck)
	}
	ix := newIndexer(int(l.config.Load().IndexIntervalBytes))
	if ix.after, err = s.lastIndexed(); err != nil {
		return 0, 0, nil, err
	}
	ix.maxTs, ix.maxOff, ix.lastTs = s.maxTimestamp.Load(), s.maxOffset.Load(), s.lastTimeEntry
	end = s.base
	sc := scan(ref.file, start, size, *window)
	before := passed{pos: -1}
	for {
		ok, serr := sc.step()
		if serr != nil {
			cause = serr
			break
		}
		if !ok {
			break
		}
		if cause, err = l.checkBatch(&sc, end, checkFrom, *scratch); cause == errOrder && err == nil {
			err = l.restore(s, ref, &sc, before, end, until, *scratch)
		}
		if err == errRestored {
			return 0, 0, nil, err
		}
		if cause != nil || err != nil {
			sc.next = sc.pos
			break
		}
		l.checked.Add(sc.size)
		before = passed{sc.pos, sc.header.BaseOffset(), sc.header.LastOffset(), end}
		if sc.pos == start && start > 0 {
			before.before = before.base // what is in front of it was not walked
		}
		end = sc.header.LastOffset() + 1
		l.epochs.recovered(sc.header.LeaderEpoch(), sc.header.BaseOffset())
		ix.add(s.base, sc.header, sc.pos, sc.size)
	}
	if cause == nil && err == nil {
		if err = l.restoreLast(s, ref, before, until, *scratch); err != nil {
			return 0, 0, nil, err
		}
	}
	if ofDisk(cause) {
		return 0, 0, nil, cause
	}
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

// cut takes what is behind good bytes off a segment and keeps it aside in
// <base>.log.<position>.cut, unless it is all zeros or there is no room for it.
func (l *Log) cut(s *segment, good, end int64, cause error) error {
	size := s.size.Load()
	aside, err := l.cutName(s, good)
	if err != nil {
		return err
	}
	kept, err := copyTail(l.dir(), s, good, size, aside)
	if err != nil {
		return err
	}
	if kept {
		l.dir().removeLater([]string{aside}, keepCut.Milliseconds())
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
	// Were the bytes to come back after the next crash, in a segment that had been
	// rolled meanwhile, they would lie below the recovery point.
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
		if _, err := ref.file.ReadAt(b, at); err != nil {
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
	return segs[:i:i], end, l.dir().fs.SyncDir(l.folder())
}

// cutOne sets the segment at index i aside, which begins below the end of the one
// before it, and returns the others.
func (l *Log) cutOne(segs []*segment, i int, end int64) ([]*segment, error) {
	before, _, err := l.cutSegments(segs[:i+1], i, end, belowEnd(end))
	return append(before, segs[i+1:]...), err
}

func belowEnd(end int64) error {
	return fmt.Errorf("base offset is below the previous segment's end offset %d", end)
}

// cutSegments sets whole segments aside, from index i on.
func (l *Log) cutSegments(segs []*segment, i int, end int64, cause error) ([]*segment, int64, error) {
	for _, s := range backward(segs[i:]) {
		aside, err := l.cutName(s, 0)
		if err != nil {
			return nil, 0, err
		}
		if err := l.dir().fs.SetModTime(s.path(), l.dir().now()); err != nil { // keepCut counts from now
			l.dir().log.Warn("failed to set modification time; the file may expire early", "file", aside, "err", err)
		}
		l.dir().log.Warn("recovery removed a segment from the log", "partition", l.tp.String(), "segment", s.base, "bytes", s.size.Load(), "log_end_offset", end, "saved_to", aside, "cause", cause)
		if err := l.dir().fs.Rename(s.path(), aside); err != nil {
			return nil, 0, err
		}
		l.dir().removeLater([]string{aside}, keepCut.Milliseconds())
		if err := l.removeFiles(s.base, indexSuffix, timeIndexSuffix, txnIndexSuffix); err != nil {
			return nil, 0, err
		}
		s.close()
	}
	if err := l.dir().fs.SyncDir(l.folder()); err != nil {
		return nil, 0, err
	}
	return segs[:i:i], end, nil
}

// dropStateOfGap discards state derived from the records missing after end, the end
// offset of the last of segs. A power loss can drop the tail of an unreplicated log's
// segment and keep its transaction index and later snapshots (invariant 22).
func (l *Log) dropStateOfGap(segs []*segment, end int64) error {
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
	return l.dir().fs.SyncDir(l.folder())
}

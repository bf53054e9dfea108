package storage

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// Recovery cannot tell a flipped bit from a torn tail, and truncates at both. The intact
// batches in its .cut files may be the last copy of committed records. So the log can resume:
// it takes the corrupt batches from a peer, and the others from those files (invariant 30).
//
// Replicas have the same bytes, so the bytes that the log has gained since the truncation
// give the position of its next batch in a file. Only a batch at that position is appended;
// one that a search has found may be part of a record's value. Nothing else is stored, so a
// restart changes nothing.
//
// Two logs that have a batch of the same leader epoch at one offset agree up to it. That keeps
// the records of a diverged peer, or of a file from an earlier crash, apart from this log's.

const (
	resumeBytes = 1 << 20  // of one append
	cutEndBytes = 64 << 10 // of a file's end, in CutEnd's first attempt
	// maxFalseHeaders bounds the checksums that one search computes in vain.
	maxFalseHeaders = 64
)

// cutFile is a .cut file that the log has not outgrown.
type cutFile struct {
	vfs.File
	path string
	size int64
	next int64 // the position that corresponds to the log end offset; -1 if the file begins later
}

// resumption compares the end of a log with its .cut files.
type resumption struct {
	files    []cutFile
	end      int64
	last     record.Batch // the header of the log's last batch; nil if there is none, or it is out of reach
	lastSize int64
	epoch    int32 // of that batch, or -1
	maxEpoch int32

	window, scratch []byte
}

// HasCuts reports whether the log may have .cut files. It does no I/O.
func (l *Log) HasCuts() bool { return l.hasCuts.Load() }

// Cut reports whether [Log.Resume] may find more batches. No batch can be of a later leader
// epoch than the partition's current one.
func (l *Log) Cut(leaderEpoch int32) (cut wire.Cut, err error) {
	err = l.withResumption(leaderEpoch, func(r *resumption) error {
		if set, err := r.ownBatches(1); err != nil || len(set) > 0 {
			cut = wire.CutContinues
			return err
		}
		for _, f := range r.files {
			if later, err := r.laterBatch(f); err != nil || later.epoch >= 0 {
				cut = wire.CutBlocked
				return err
			}
		}
		return nil
	})
	if err != nil {
		return wire.CutNone, err
	}
	return cut, nil
}

// mayResume reports whether the segments must keep their sizes, which give the position in a .cut
// file. That ends when the log has outgrown the file or has become a leader's.
func (l *Log) mayResume() bool {
	if l.doneResuming.Load() {
		return false
	}
	if cut, _ := l.Cut(math.MaxInt32); cut == wire.CutNone { // an unreadable file restores nothing
		l.doneResuming.Store(true) // only recovery truncates to such a file, and the search may have read all of it
	}
	return !l.doneResuming.Load()
}

// CutEnd returns a log end that [Log.Resume] cannot exceed with the batches of the .cut files. It
// reads only as much of their ends as it needs.
func (l *Log) CutEnd(leaderEpoch int32) (end wire.LogEnd, err error) {
	end.Epoch = -1
	err = l.withResumption(leaderEpoch, func(r *resumption) error {
		for _, f := range r.files {
			first := max(f.next, 0)
			for n, from, sure := int64(cutEndBytes), f.size, false; from > first && !sure; n *= 4 {
				from = max(f.size-n, first)
				if sure, err = r.raiseEnd(&end, f, from); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return end, err
}

// Resume appends some of the batches that recovery has truncated, and reports whether there
// were any. They come from the .cut files or, failing that, from peer: the batches that follow
// this log's end in a log with the same prefix. The caller changes the log in no other way meanwhile.
func (l *Log) Resume(peer []byte, leaderEpoch int32) (grew bool, err error) {
	if !l.doubtfulTail().empty() {
		if err := l.dropTailFor(peer, leaderEpoch); err != nil || !l.doubtfulTail().empty() {
			return false, err
		}
	}
	err = l.withResumption(leaderEpoch, func(r *resumption) error {
		set, err := r.ownBatches(resumeBytes)
		if err == nil && len(set) == 0 && len(peer) > 0 {
			set, err = r.confirmed(peer)
		}
		if err != nil || len(set) == 0 {
			return err
		}
		_, err = l.AppendFollower(set) // a failed fsync leaves the records in the log
		if grew = l.EndOffset() > r.end; grew {
			for s, epoch := record.Split(set), r.epoch; s.Next(); epoch = s.Batch().LeaderEpoch() {
				if b := s.Batch(); b.LeaderEpoch() != epoch && epoch >= 0 { // its checksum omits the epoch
					l.doubt(offsetRange{b.BaseOffset(), b.NextOffset()})
				}
			}
		}
		return err
	})
	return grew, err
}

// dropTailFor sets aside the last batches, whose offsets may be raised, if a peer has the last one
// and its batches can take their place.
func (l *Log) dropTailFor(peer []byte, leaderEpoch int32) error {
	var has bool
	err := l.withResumption(leaderEpoch, func(r *resumption) error {
		set, err := r.confirmed(peer)
		for s := record.Split(set); r.last != nil && s.Next(); {
			has = has || s.Batch().CRC() == r.last.CRC()
		}
		return err
	})
	if has {
		_, err = l.DropDoubtfulTail()
	}
	return err
}

// RetireCuts renames the .cut files that reach beyond the log end, so that [Log.Resume] ignores
// them. They are kept as long as before.
func (l *Log) RetireCuts() error {
	return l.withResumption(-1, func(r *resumption) error {
		if err := l.Flush(); err != nil { // they may have the only durable copy of the log's last batches
			return err
		}
		d := l.dir()
		for _, f := range r.files {
			if f.next == f.size {
				continue
			}
			name := fmt.Sprintf("%s.diverged-%d%s", strings.TrimSuffix(f.path, cutSuffix), d.now().UnixMilli(), cutSuffix)
			if err := d.fs.Rename(f.path, name); err != nil {
				return err
			}
			d.redirectRemoval(f.path, name)
			d.events.Info("the leader lacks records that recovery had truncated; they will not be restored", "partition", l.tp.String(), "saved_to", name)
		}
		return d.syncDir(l.path())
	})
}

// redirectRemoval keeps the scheduled removal of a renamed file.
func (d *logDir) redirectRemoval(from, to string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, r := range d.mu.removals {
		if r.path == from {
			d.mu.removals[i].path = to
		}
	}
}

// withResumption calls f unless no .cut file reaches the log end.
func (l *Log) withResumption(leaderEpoch int32, f func(*resumption) error) error {
	if err := l.ready(); err != nil || !l.hasCuts.Load() {
		return err
	}
	entries, err := l.dir().fs.ReadDir(l.path())
	if err != nil {
		return err
	}
	view, segs := l.published(-1, -1)
	r := resumption{end: view.end, epoch: l.epochs.forOffset(view.end - 1), maxEpoch: leaderEpoch}
	for _, e := range entries {
		base, pos, ok := parseCutName(e.Name())
		if !ok {
			continue
		}
		next, ok := bytesSince(segs, base, pos, r.end)
		info, err := e.Info()
		if !ok || err != nil || next > info.Size() { // it has expired, or is of no more use
			continue
		}
		path := filepath.Join(l.path(), e.Name())
		file, err := l.dir().fs.OpenFile(path, os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		defer file.Close()
		r.files = append(r.files, cutFile{file, path, info.Size(), next})
	}
	if len(r.files) == 0 {
		return nil
	}
	if err := r.readLast(segs); err != nil {
		return err
	}
	if tail := l.doubtfulTail(); !tail.empty() { // as in LogEnd
		r.end, r.epoch = tail.first, l.epochs.forOffset(tail.first-1)
		for i := range r.files {
			r.files[i].next = -1
		}
	}
	window, scratch := lookupBuffers.Get().(*[]byte), scanBuffers.Get().(*[]byte)
	defer lookupBuffers.Put(window)
	defer scanBuffers.Put(scratch)
	r.window, r.scratch = *window, *scratch
	return f(&r)
}

// parseCutName is the inverse of truncatedName.
func parseCutName(name string) (base, pos int64, ok bool) {
	name, isCut := strings.CutSuffix(name, cutSuffix)
	segment, rest, _ := strings.Cut(name, logSuffix+".")
	digits, _, _ := strings.Cut(rest, "-")
	pos, err := strconv.ParseInt(digits, 10, 64)
	base, ok = parseOffsetName(segment, "")
	return base, pos, ok && isCut && err == nil
}

// bytesSince returns the size of the log from a position in the segment that began at base,
// or -1 if the log ends before it. The log may have rolled elsewhere since.
func bytesSince(segs []*segment, base, pos, end int64) (n int64, ok bool) {
	i := floorSegment(segs, base)
	switch {
	case base > end || base == end && pos > 0:
		return -1, true
	case base == end || i < 0:
		return 0, i >= 0
	}
	if segs[i].base != base {
		at, ok, err := segs[i].locate(base, segs[i].size.Load())
		if err != nil || !ok || at.base != base { // a read reports the error
			return 0, false
		}
		pos += at.pos
	}
	for _, s := range segs[i:] {
		n += s.size.Load()
	}
	return max(n-pos, -1), true
}

func (r *resumption) readLast(segs []*segment) error {
	i := floorSegment(segs, r.end-1)
	if i < 0 {
		return nil
	}
	at, ok, err := segs[i].locate(r.end-1, segs[i].size.Load())
	if err != nil || !ok {
		return onlyIOError(err) // the segment may have damage of its own
	}
	ref, err := segs[i].file.acquire()
	if err != nil {
		return err
	}
	defer ref.release()
	r.lastSize = at.size
	r.last, err = headerAt(ref.file, at.pos, at.pos+at.size)
	return err
}

// had reports whether the file has the header of b, or most of it, at a distance from the log end.
func (f cutFile) had(b record.Batch, distance int64) (bool, error) {
	if f.next < 0 {
		return false, nil
	}
	h, err := headerAt(f, f.next+distance, f.size)
	return wasHeaderOf(h, b), err
}

// follows reports whether a batch can come next in a log. A compacted one cannot: the log
// might miss a tombstone.
func (r *resumption) follows(h record.Batch, end int64, epoch int32) bool {
	return h.Magic() == 2 && h.BaseOffset() == end && h.Count() == h.LastOffsetDelta()+1 && max(epoch, 0) <= h.LeaderEpoch() && h.LeaderEpoch() <= r.maxEpoch
}

// ownBatches returns about limit bytes of intact batches that continue the log.
func (r *resumption) ownBatches(limit int) ([]byte, error) {
	for _, f := range r.files {
		set, err := r.batchesOf(f, limit)
		if err != nil {
			return nil, err
		}
		if len(set) == 0 {
			continue
		}
		if record.Batch(set).LeaderEpoch() == r.epoch {
			return set, nil
		}
		for _, before := range r.files {
			if r.last != nil && (before == f || f.next == 0 && before.next == before.size) {
				if had, err := before.had(r.last, -r.lastSize); had || err != nil {
					return set, err
				}
			}
		}
	}
	return nil, nil
}

func (r *resumption) batchesOf(f cutFile, limit int) (set []byte, err error) {
	if f.next < 0 {
		return nil, nil
	}
	sc := scan(f, f.next, f.size, r.window)
	for end, epoch := r.end, r.epoch; len(set) < limit; {
		if ok, err := sc.step(); !ok || !r.follows(sc.header, end, epoch) {
			return set, onlyIOError(err)
		}
		if err := sc.check(r.scratch); err != nil {
			return set, onlyIOError(err)
		}
		b, err := sc.whole()
		if err != nil {
			return nil, err
		}
		if b.LeaderEpoch() > epoch { // it may be corrupt
			next, err := headerAt(f, sc.next, f.size)
			if err != nil || next != nil && r.follows(next, b.NextOffset(), epoch) && next.LeaderEpoch() < b.LeaderEpoch() {
				return set, err
			}
		}
		set, end, epoch = append(set, b...), b.NextOffset(), b.LeaderEpoch()
	}
	return set, nil
}

func onlyIOError(err error) error {
	if isIOError(err) {
		return err
	}
	return nil
}

// laterBatch returns the file's first intact batch beyond the log end. The epoch is -1 if there is none.
func (r *resumption) laterBatch(f cutFile) (headerEpoch, error) {
	sc, err := r.find(f, f.next+1, r.end+1)
	if sc == nil {
		return headerEpoch{epoch: -1, base: maxOffset}, onlyIOError(err)
	}
	return headerEpochOf(sc.header), nil
}

// find returns a scanner at the first intact batch from a position and an offset on, or nil. It
// fails with errChecksum if it gives up.
func (r *resumption) find(f cutFile, from, offset int64) (*scanner, error) {
	buf := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(buf)
	for misses := 0; from+record.BatchHeaderSize <= f.size; {
		chunk := (*buf)[:min(int64(len(*buf)), f.size-from)]
		if n, err := f.ReadAt(chunk, from); n < len(chunk) {
			return nil, err
		}
		for i := 0; i+record.BatchHeaderSize <= len(chunk); i++ {
			h := record.Batch(chunk[i:])
			if h.Magic() != 2 || h.BaseOffset() < offset || h.BaseOffset() >= maxOffset || !r.follows(h, h.BaseOffset(), r.epoch) {
				continue
			}
			sc := scan(f, from+int64(i), f.size, r.window)
			_, err := sc.step()
			if err == nil {
				if err = sc.check(r.scratch); errors.Is(err, errChecksum) {
					misses++
				}
			}
			if err == nil {
				return &sc, nil
			}
			if isIOError(err) || misses > maxFalseHeaders {
				return nil, err
			}
		}
		from += int64(len(chunk) - record.BatchHeaderSize + 1)
	}
	return nil, nil
}

// raiseEnd raises an end to that of the intact batches from a position on. It reports whether two
// of them are consecutive: a single one may have a corrupt offset, or be part of a record's value.
func (r *resumption) raiseEnd(end *wire.LogEnd, f cutFile, from int64) (sure bool, err error) {
	for {
		sc, err := r.find(f, from, r.end)
		if sc == nil {
			return sure, err
		}
		for {
			epoch, next := sc.header.LeaderEpoch(), sc.header.NextOffset()
			end.Epoch, end.Offset, from = max(end.Epoch, epoch), max(end.Offset, next), sc.next
			if ok, _ := sc.step(); !ok || !r.follows(sc.header, next, epoch) || sc.check(r.scratch) != nil {
				break // find reports an I/O error
			}
			sure = true
		}
	}
}

// confirmed returns a peer's batches up to the last that a file shows to be from the same
// history as its own. Any others would keep the log from reaching the rest of the file. So could
// those from a file's next intact batch on: the peer may have diverged later in the same epoch.
func (r *resumption) confirmed(set []byte) ([]byte, error) {
	keep, lacking := 0, int64(maxOffset)
	for _, f := range r.files {
		later, err := r.laterBatch(f)
		if err != nil {
			return nil, err
		}
		lacking = min(lacking, later.base)
		end, epoch, n := r.end, r.epoch, 0
		for s := record.Split(set); s.Next() && r.follows(s.Batch(), end, epoch) && s.Batch().Check() == nil; {
			b := s.Batch()
			had := b.LeaderEpoch() == later.epoch
			if !had {
				if had, err = f.had(b, int64(n)); err != nil {
					return nil, err
				}
			}
			if end, epoch, n = b.NextOffset(), b.LeaderEpoch(), n+len(b); had {
				keep = max(keep, n)
			}
		}
	}
	n := 0
	for s := record.Split(set[:keep]); s.Next() && s.Batch().BaseOffset() < lacking; {
		n += len(s.Batch())
	}
	return set[:n], nil
}

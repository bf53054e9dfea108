package storage

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"barnabas/internal/sys/vfs"
)

// The manifest lists the inactive segments that a log should hold, so that loading
// can tell a missing or shortened file from retention, compaction and truncation. A
// segment is listed once it is durable, and unlisted durably before it is removed or
// rewritten. A log with a single segment has no manifest; see manifest_lost.go for other
// logs without one.
//
//	version: 0
//	cleaned: -1            the cleaner's checkpoint at the time
//	0 100 16384            base offset, end offset, bytes
//	epoch: 3 0             the leader epochs up to the last end offset; see epochs_missing.go
//	guess: 20 40 false     first offset, end offset, guess.last
//	first: 0 15f0e3c9a 15f0e3c9a
//	                       base offset, fingerprints; also of later segments
//	unconfirmed: 0         base offset of a fingerprint that no replica has confirmed
//	crc: 0a1b2c3d          CRC-32C of everything above
//
// Kafka and older releases ignore the file and leave it stale. So an entry counts only
// if nothing that they maintain explains its absence; see applyManifest and noteSuffix.
//
// The gaps of a compacted log do not show what is missing, so it has a second copy. That
// is not fsynced: it is read only if the first is lost, and may be stale like any manifest.
const (
	manifestFile    = ".barnabas_segments"
	manifestCopy    = ".barnabas_segments_copy"
	withdrawnFile   = ".barnabas_segments_withdrawn" // see writeManifest
	manifestHeader  = "version: 0\ncleaned: %d\n"
	manifestLine    = "%d %d %d\n"
	manifestEpoch   = "epoch: %d %d\n"
	manifestGuess   = "guess: %d %d %t\n"
	manifestFirst   = "first: %d %x %x\n"
	manifestUnsure  = "unconfirmed: %d\n"
	manifestTrailer = "crc: %08x\n"
)

// anySize is the listed size of a segment that the cleaner is replacing.
const anySize = 1

type manifest struct {
	cleaned int64
	entries []manifestEntry
	epochs  []epochStart
	guesses []guess

	fingerprints map[int64]fingerprints // by base offset
}

// end returns the end offset of the last entry, or -1.
func (m manifest) end() int64 {
	if len(m.entries) == 0 {
		return -1
	}
	return m.entries[len(m.entries)-1].end
}

type manifestEntry struct{ base, end, size int64 }

func (m manifest) encode() []byte {
	b := fmt.Appendf(nil, manifestHeader, m.cleaned)
	for _, e := range m.entries {
		b = fmt.Appendf(b, manifestLine, e.base, e.end, e.size)
	}
	for _, e := range m.epochs {
		b = fmt.Appendf(b, manifestEpoch, e.epoch, e.start)
	}
	for _, g := range m.guesses {
		b = fmt.Appendf(b, manifestGuess, g.first, g.end, g.last)
	}
	for _, base := range slices.Sorted(maps.Keys(m.fingerprints)) {
		b = fmt.Appendf(b, manifestFirst, base, m.fingerprints[base].current, m.fingerprints[base].next)
		if m.fingerprints[base].unconfirmed {
			b = fmt.Appendf(b, manifestUnsure, base)
		}
	}
	return fmt.Appendf(b, manifestTrailer, crc32.Checksum(b, castagnoli))
}

func decodeManifest(data []byte) (m manifest, ok bool) {
	r := bytes.NewReader(data)
	if _, err := fmt.Fscanf(r, manifestHeader, &m.cleaned); err != nil {
		return manifest{}, false
	}
	m.fingerprints = map[int64]fingerprints{}
	for line := range bytes.Lines(data[len(data)-r.Len():]) {
		scan := func(format string, fields ...any) bool {
			r.Reset(line)
			_, err := fmt.Fscanf(r, format, fields...)
			return err == nil
		}
		var segment manifestEntry
		var e epochStart
		var g guess
		var f fingerprints
		switch {
		case line[0] == manifestFirst[0] && scan(manifestFirst, &segment.base, &f.current, &f.next):
			m.fingerprints[segment.base] = f
		case line[0] == manifestUnsure[0] && scan(manifestUnsure, &segment.base):
			f = m.fingerprints[segment.base]
			f.unconfirmed = true
			m.fingerprints[segment.base] = f
		case scan(manifestLine, &segment.base, &segment.end, &segment.size):
			m.entries = append(m.entries, segment)
		case scan(manifestEpoch, &e.epoch, &e.start):
			m.epochs = append(m.epochs, e)
		case scan(manifestGuess, &g.first, &g.end, &g.last):
			m.guesses = append(m.guesses, g)
		}
	}
	return m, bytes.Equal(m.encode(), data)
}

// saveManifest lists the durable inactive segments, and the checksums of the transaction
// indexes. The caller holds maintenance.
func (l *Log) saveManifest() error { return errors.Join(l.unlist(0, 0), l.saveTxnSums()) }

// unlist saves the manifest without the segments that overlap the offsets [from, to),
// which are about to be removed or rewritten. The caller holds maintenance.
func (l *Log) unlist(from, to int64) error { return l.relist(from, to, false) }

// relist is unlist. With replaced, the offsets stay listed as one segment of anySize, which
// holds both before and after the cleaner's swap.
func (l *Log) relist(from, to int64, replaced bool) error {
	m := manifest{cleaned: l.cleaned.Load()}
	segs := *l.segments.Load()
	for i := 0; i+1 < len(segs); i++ {
		s, end := segs[i], segs[i+1].base
		if s.base < to && end > from {
			if s.expected = 0; replaced && s.base == from {
				m.entries = append(m.entries, manifestEntry{from, to, anySize})
			}
			continue
		}
		if end <= l.recovery.Load() {
			if s.expected == 0 {
				_ = s.txns.load(l.dir().fs) // so that it gets a checksum; readers report an error
			}
			if s.expected <= anySize || !s.fingerprints().known() { // otherwise a larger file is not the segment's
				s.expected = max(s.expected, s.size.Load())
			}
		}
		if s.expected > 0 {
			m.entries = append(m.entries, manifestEntry{s.base, end, s.expected})
		}
	}
	newFingerprints := l.listFingerprints(&m, from, to, replaced)
	if !l.listEpochs(&m) && !newFingerprints && slices.Equal(m.entries, l.manifest.entries) && (len(m.entries) == 0 || m.cleaned <= l.manifest.cleaned) {
		return nil
	}
	if l.state.Load() == loaded { // otherwise the saved one may be stale
		if err := l.noteStart(len(m.entries) > 0 && !l.dir().exhausted.Load(), true); err != nil {
			return err
		}
	}
	if err := l.writeManifest(m); err != nil {
		l.dir().fail(err)
		return err
	}
	return nil
}

// listEpochs sets the epochs and guesses of a manifest, and reports whether they differ from the
// saved ones above the log start offset.
func (l *Log) listEpochs(m *manifest) (changed bool) {
	if len(m.entries) == 0 {
		return false
	}
	upTo := min(m.end()+1, l.tail.end.Load())
	m.epochs = slices.DeleteFunc(l.epochs.all(), func(e epochStart) bool { return e.start >= upTo })
	m.guesses = l.allGuesses()
	return len(l.changedEpochs(l.manifest.epochs, upTo)) > 0 || !slices.Equal(m.guesses, l.manifest.guesses)
}

// writeManifest withdraws the file if it lists nothing or there is no disk space for it: retention
// must work on a full disk. As withdrawnFile it shows that the log has not lost it,
// whatever log-start-offset-checkpoint still notes.
func (l *Log) writeManifest(m manifest) error {
	d, path := l.dir(), filepath.Join(l.path(), manifestFile)
	withdrawn := filepath.Join(l.path(), withdrawnFile)
	if len(m.entries) > 0 && !d.exhausted.Load() {
		err := vfs.WriteFile(d.fs, path+tmpSuffix, m.encode(), 0o644)
		if err == nil {
			d.stampManifest(path + tmpSuffix)
		}
		if err == nil && (l.manifestCopied || m.cleaned >= 0 || l.config.Load().Compact) {
			l.manifestCopied = true
			err = vfs.WriteFile(d.fs, filepath.Join(l.path(), manifestCopy), m.encode(), 0o644)
			d.stampManifest(filepath.Join(l.path(), manifestCopy))
		}
		if err == nil {
			if err := l.syncNamed(manifestFile + tmpSuffix); err != nil {
				return err
			}
			err = d.fs.Rename(path+tmpSuffix, path)
		}
		if err == nil && l.manifestWithdrawn {
			if err := errors.Join(d.syncDir(l.path()), d.fs.RemoveAll(withdrawn)); err != nil {
				return err
			}
			l.manifestWithdrawn = false
		}
		if err == nil {
			l.manifest = m
			return d.syncDir(l.path())
		}
		if !errors.Is(err, syscall.ENOSPC) {
			return err
		}
	}
	l.manifest = manifest{}
	if l.manifestCopied {
		if err := d.fs.Remove(filepath.Join(l.path(), manifestCopy)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		l.manifestCopied = false
	}
	err := d.fs.Rename(path, withdrawn)
	if l.manifestWithdrawn = l.manifestWithdrawn || err == nil; errors.Is(err, syscall.ENOSPC) {
		err = d.fs.Remove(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.syncDir(l.path())
}

// applyManifest compares the segments on disk with the manifest, while the log loads.
// It puts an empty segment in place of each missing one, so that the log start offset
// does not move. The end of the log is not its concern: [Survey] checks that.
// firstEpoch is where the first checkpointed leader epoch starts, or -1.
func (l *Log) applyManifest(segs []*segment, f listing, firstEpoch int64, sums map[int64]txnSum) ([]*segment, error) {
	retained := l.epochs.firstOffset(segs[0].base)
	if firstEpoch >= 0 { // recovery replaces a corrupt first epoch by one that starts later
		retained = min(retained, firstEpoch)
	}
	m, path := f.listed, f.listedIn
	if !f.manifest {
		if m = l.inferAbsentManifest(segs, f, firstEpoch, sums[startBase].entries > 0); len(m.entries) == 0 || l.copying {
			return segs, nil
		}
		retained = 0
	}
	lost := filepath.Base(path) != manifestFile
	if lost {
		m.fingerprints = nil
		l.dir().log.Warn("corrupt or missing segment manifest; rebuilding it", "file", filepath.Join(l.path(), manifestFile))
	}
	if f.manifest && path == "" {
		if l.found.listed && (firstEpoch < 0 || !l.dir().cleanAt.IsZero()) { // after a crash, the epochs are newer
			retained = min(retained, l.found.listedStart)
		}
		m = l.inferManifest(segs, retained, nil, true)
	} else if !lost {
		m.entries = append(m.entries, l.inferUnlisted(segs, m.end())...)
	}
	if l.manifest = m; path == "" { // the placeholders replace the evidence
		if err := l.writeManifest(m); err != nil {
			return nil, err
		}
	}
	// Retention, by any broker, moves the first leader epoch up to the log start offset.
	// That explains no segment after one that still exists, and a corrupt checkpoint none:
	// neither one that is malformed, nor one whose first epoch starts beyond that offset.
	if l.epochs.malformed() || firstEpoch > max(segs[0].base, l.found.start) {
		retained = 0
	}
	// Nor does one without the epochs that the records have.
	if firstEpoch < 0 && len(m.epochs) > 0 && epochAt(segs, segs[0].base).epoch >= 0 {
		retained = 0
	}
	// This release unlists what it deletes. Another broker may have restarted the log beyond its
	// end before its first checkpoint, but then no listed segment precedes the first one.
	// No broker leaves that checkpoint corrupt, so a corrupt one is no sign of retention either.
	if (l.found.listed || l.found.startDoubt == startCorrupt) && slices.ContainsFunc(m.entries, func(e manifestEntry) bool { return e.end == segs[0].base }) {
		retained = 0
	}
	var placed []*segment
	timeless := l.copiedWhileCleaned(f)
	for _, e := range m.entries {
		i := floorSegment(segs, e.base)
		compacted := i >= 0 && l.cleaned.Load() > m.cleaned && e.base < l.cleaned.Load() // a cleaner keeps the first segment's name
		deleted := e.end <= l.found.start || i < 0 && e.end <= retained
		if l.copying || compacted || deleted || i+1 == len(segs) || segs[i+1].base < e.end {
			continue
		}
		if i >= 0 && (segs[i].base != e.base || segs[i].size.Load() < e.size) && !slices.Contains(placed, segs[i]) &&
			segs[i].expected != anySize && path != "" && (timeless || l.cleanedSince(segs[i], path)) {
			if timeless && segs[i].endsBefore(segs[i+1].base) { // only the peers can tell it from a loss
				l.doubtGapBefore(segs[i+1].base)
			}
			continue
		}
		if i < 0 || segs[i].base != e.base {
			if i >= 0 && segs[i].size.Load() != segs[i].expected { // otherwise it is unchanged, but for a corrupt offset
				if _, merged, _ := segs[i].locate(e.base, segs[i].size.Load()); merged { // an error is found by readers
					continue
				}
			}
			s, err := l.placeholder(e.base, segs[i+1])
			if err != nil {
				return nil, err
			}
			i++
			segs, placed = slices.Insert(segs, i, s), append(placed, s)
		}
		segs[i].expected = e.size
	}
	if lost || len(placed) > 0 { // so that the next load does not take them for a cleaner's output
		return segs, l.writeManifest(m)
	}
	return segs, nil
}

// hidesLostTail reports whether the last segment is listed, with a lower end than its batches have.
// Then its successor was removed, and a raised offset makes the log look complete.
func (l *Log) hidesLostTail(last *segment, f listing, end int64) bool {
	m := f.listed
	return l.found.listed && filepath.Base(f.listedIn) == manifestFile && m.end() < end &&
		slices.Contains(m.entries, manifestEntry{last.base, m.end(), last.size.Load()})
}

// readManifest returns the first intact copy of the manifest and its path, or no path.
func (l *Log) readManifest() (manifest, string, error) {
	for _, name := range []string{manifestFile, manifestCopy} {
		path := filepath.Join(l.path(), name)
		data, err := vfs.ReadFile(l.dir().fs, path, maxSmallFile)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return manifest{}, "", err
		}
		if m, ok := decodeManifest(data); ok {
			return m, path, nil
		}
	}
	return manifest{}, "", nil
}

// cleanedSince reports whether a cleaner has replaced a segment since the manifest was
// written. Kafka and older releases checkpoint only at the end of a pass, so one that
// was interrupted shows only in the file: it is new, with an old modification time.
func (l *Log) cleanedSince(s *segment, manifestPath string) bool {
	if !l.mayHaveCleaner() {
		return false
	}
	file, err1 := l.dir().fs.Stat(s.path())
	listed, err2 := l.dir().fs.Stat(manifestPath)
	return err1 == nil && err2 == nil && vfs.Changed(file).After(l.listedAt(listed)) && vfs.Changed(file).After(file.ModTime())
}

// copiedWhileCleaned reports whether another broker's cleaner may have been interrupted in a log
// that was then copied without its times, so that cleanedSince cannot tell. A broker that stopped
// before it dropped the log's note has not removed the replaced files either.
func (l *Log) copiedWhileCleaned(f listing) bool {
	ranSince := !l.found.listed && l.found.startDoubt != startCorrupt || f.replacing && l.dir().cleanAt.IsZero()
	if !ranSince || f.listedIn == "" || !l.mayHaveCleaner() {
		return false
	}
	listed, err := l.dir().fs.Stat(f.listedIn)
	return err == nil && !stamped(listed)
}

func (l *Log) mayHaveCleaner() bool { return l.config.Load().Compact || l.cleaned.Load() >= 0 }

// listedAt returns when a manifest was written. chown and copies renew its change time, so that
// counts only if no other broker can have run since.
func (l *Log) listedAt(manifest fs.FileInfo) time.Time {
	if l.found.listed && !l.dir().cleanAt.IsZero() {
		return vfs.Changed(manifest)
	}
	return manifest.ModTime()
}

// manifestStamp divides a manifest's modification time, unless it was copied without its times.
const manifestStamp = 10 * time.Microsecond

// stampManifest rounds a file's modification time up to manifestStamp. After a failure it looks copied.
func (d *logDir) stampManifest(path string) {
	if info, err := d.fs.Stat(path); err == nil && !stamped(info) {
		_ = d.fs.SetModTime(path, info.ModTime().Truncate(manifestStamp).Add(manifestStamp))
	}
}

func stamped(info fs.FileInfo) bool { return info.ModTime().Nanosecond()%int(manifestStamp) == 0 }

// placeholder creates an empty segment that retention deletes no later than next.
func (l *Log) placeholder(base int64, next *segment) (*segment, error) {
	d := l.dir()
	s := newSegment(l.home.Load(), base, d.now().UnixMilli())
	info, err := d.fs.Stat(next.path())
	if err != nil {
		return nil, err
	}
	if err := vfs.WriteFile(d.fs, s.path(), nil, 0o644); err != nil {
		return nil, err
	}
	return s, errors.Join(d.keepModTime(s.path(), info.ModTime()), d.syncDir(l.path()))
}

// checkManifest completes loading: it inspects the segments that were damaged or are shorter than
// listed, and unlists those that recovery has removed before their offsets are reused.
func (l *Log) checkManifest() error {
	segs, listed := *l.segments.Load(), 0
	for i, s := range segs[:len(segs)-1] {
		if s.size.Load() < s.expected || l.wasDamaged(s) {
			if err := errors.Join(l.restoreOffsets(s), l.inspectInactive(s, segs[i+1].base)); err != nil {
				return err
			}
		}
		if s.expected > 0 {
			listed++
		}
	}
	if m := l.manifest; listed != len(m.entries) || l.listEpochs(&m) || l.listFingerprints(&m, 0, 0, false) || listed == 0 && len(segs) > 1 && l.found.listed {
		if err := l.saveManifest(); err != nil {
			return err
		}
	}
	return l.noteStart(len(l.manifest.entries) > 0, false)
}

// firstOffset returns where the oldest epoch starts, or otherwise if there is none.
func (e *epochs) firstOffset(otherwise int64) int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.mu.entries) == 0 {
		return otherwise
	}
	return e.mu.entries[0].start
}

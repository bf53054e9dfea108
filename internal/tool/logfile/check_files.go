package logfile

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/sys/vfs"
)

// checkedSegment is a segment's file.
type checkedSegment struct {
	name  string
	base  int64 // from the file name
	first int64 // offset of its first batch; -1: not known
	empty bool
	doubt bool // the name and the first batch's offset disagree
}

// start is the offset of the first batch as far as known.
func (s checkedSegment) start() int64 {
	if s.first >= 0 {
		return s.first
	}
	return s.base
}

// begins is the offset at which the previous segment must end.
func (s checkedSegment) begins() int64 { return max(s.base, s.first) }

// segmentsOf lists a partition's segments in offset order, as broker startup would
// find them. A complete .swap file from an interrupted compaction replaces its source
// segments, unless the first of them exists and a .cleaned file at or below it shows
// that the swap had not begun.
func (k *checker) segmentsOf(dir string) ([]checkedSegment, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	var segments, swaps []checkedSegment
	cleaned := int64(-1)
	for _, e := range entries {
		number, suffix, _ := strings.Cut(e.Name(), ".")
		base, err := strconv.ParseInt(number, 10, 64)
		s := checkedSegment{name: filepath.Join(dir, e.Name()), base: base, first: -1}
		if err != nil || base < 0 {
			if suffix == "log" {
				k.note(s.name, "ignored by the broker: a segment's name is its base offset in 20 digits")
			}
			continue
		}

		if len(number) != 20 && suffix == "log" {
			k.bad(s.name, "ignored by the broker: its name does not have 20 digits%s", k.repair.says("; the copy has the right name"))
		}
		switch suffix {
		case "log":
			segments = append(segments, s)
		case "log.swap":
			swaps = append(swaps, s)
		case "log.cleaned":
			if cleaned < 0 || base < cleaned {
				cleaned = base
			}
		}
	}

	for _, s := range swaps {
		hasSource := slices.ContainsFunc(segments, func(x checkedSegment) bool { return x.base == s.base })
		if hasSource && cleaned >= 0 && s.base >= cleaned {
			k.note(s.name, "output of an interrupted compaction; the original segments still exist")
			continue
		}
		end, whole, err := validUpTo(s.name)
		if err != nil {
			k.unreadable(s.name, err)
			continue
		}

		switch {
		case whole:
			k.note(s.name, "complete compaction output: at startup it replaces the segments from %d up to %d", s.base, end)
		case hasSource:
			k.bad(s.name, "incomplete compaction output")
			continue
		default:
			k.bad(s.name, "incomplete compaction output, and its source segment is gone: at startup it takes that segment's place")
		}

		segments = slices.DeleteFunc(segments, func(x checkedSegment) bool {
			return x.base == s.base || x.base >= s.base && x.base < end
		})
		segments = append(segments, s)
	}

	for i := range segments {
		_ = segments[i].begin() // the scan reports an unreadable file
	}
	slices.SortFunc(segments, func(a, b checkedSegment) int {
		return cmp.Or(cmp.Compare(a.start(), b.start()), cmp.Compare(a.base, b.base))
	})
	return segments, nil
}

// begin finds the offset of the segment's first batch. It stays -1 if that is
// uncertain: old formats store another offset, and no checksum covers the base offset,
// so one batch alone is not trusted. The second batch must follow the first, and
// without a gap if the file name disagrees.
func (s *checkedSegment) begin() error {
	f, err := os.Open(s.name)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Size() == 0 {
		s.empty = err == nil
		return err
	}
	first, err := validBatch(f, 0)
	if err != nil || first == nil {
		return err
	}
	s.doubt = first.LastOffset() < s.base
	if first.Magic() < 2 {
		return nil
	}
	second, err := validBatch(f, int64(len(first)))
	switch {
	case err != nil || second == nil || second.BaseOffset() < first.NextOffset():
	case first.BaseOffset() < s.base && second.BaseOffset() > first.NextOffset():
	default:
		s.first, s.doubt = first.BaseOffset(), false
	}
	return err
}

// validBatch reads the batch at a position, or returns nil if it is not valid.
func validBatch(f io.ReaderAt, pos int64) (record.Batch, error) {
	head := make([]byte, record.BatchHeaderSize)
	n, err := f.ReadAt(head, pos)
	if err != nil && err != io.EOF {
		return nil, err
	}
	size, err := record.EntrySize(head[:n])
	if err != nil || size == 0 || size > maxBatchBytes {
		return nil, nil
	}
	b := make(record.Batch, size)
	switch n, err := f.ReadAt(b, pos); {
	case n < size && (err == nil || err == io.EOF):
		return nil, nil
	case n < size:
		return nil, err
	case b.Check() != nil:
		return nil, nil
	}
	return b, nil
}

// validUpTo returns the offset after the valid batches at the start of a file, or -1
// if there are none, and whether they fill the file.
func validUpTo(name string) (end int64, whole bool, err error) {
	end = -1
	f, err := os.Open(name)
	if err != nil {
		return end, false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return end, false, err
	}
	for pos := int64(0); pos < info.Size(); {
		b, err := validBatch(f, pos)
		if err != nil || b == nil {
			return end, false, err
		}
		end = b.NextOffset()
		pos += int64(len(b))
	}
	return end, end >= 0, nil
}

// validWithin counts the valid batches in a range of a file, whatever their offsets.
func validWithin(f io.ReaderAt, pos, end, next int64) (n int64, err error) {
	for pos < end {
		b, err := validBatch(f, pos)
		if err != nil {
			return n, err
		}
		if b != nil {
			n++
			pos += int64(len(b))
			continue
		}
		if pos, err = nextBatch(f, pos, end, max(next-1<<31, 0), maxBatchBytes); err != nil {
			return n, err
		}
	}
	return n, nil
}

// indexEntries are the offset index entries that the segment scan has not reached.
type indexEntries struct {
	k    *checker
	name string
	base int64
	at   int // of the first of left
	left []byte
}

func (k *checker) index(name string, base int64) *indexEntries {
	data, err := os.ReadFile(name) // the broker rebuilds a missing index
	if err == nil && len(data)%8 != 0 {
		k.bad(name, "size %d is not a multiple of the entry size", len(data))
		data = nil
	}
	return &indexEntries{k: k, name: name, base: base, left: data}
}

// passes checks the entries up to a batch. An entry at its position holds its last
// offset, or that of the same append, which may span several batches. An entry at a
// position where no batch begins is wrong.
func (x *indexEntries) passes(at, last int64) {
	for len(x.left) > 0 {
		offset, pos := x.base+int64(binary.BigEndian.Uint32(x.left)), int64(binary.BigEndian.Uint32(x.left[4:]))
		if offset == x.base && pos == 0 { // zeros that a crash left
			x.left = nil
			return
		}
		if pos > at {
			return
		}
		if pos < at || last > offset {
			x.k.bad(x.name, "entry %d wrongly maps offset %d to position %d", x.at, offset, pos)
			x.left = nil
			return
		}
		x.left = x.left[8:]
		x.at++
	}
}

// ofLogDir checks the small files of a log directory.
func (k *checker) ofLogDir(dir string) {
	lock := filepath.Join(dir, ".lock")
	if _, err := os.Stat(lock); err == nil {
		held, err := vfs.OS.Lock(lock)
		if errors.Is(err, vfs.ErrLocked) {
			k.note(dir, "in use by a broker: writes in progress may look corrupt")
		} else if err == nil {
			_ = held.Close()
		}
	}
	meta := filepath.Join(dir, "meta.properties")
	if _, err := os.ReadFile(meta); err != nil && !errors.Is(err, fs.ErrNotExist) {
		k.bad(meta, "%s", unread(err))
	} else if _, err := metafile.ReadIdentity(vfs.OS, []string{dir}); err != nil {
		k.bad(meta, "%v%s", err, k.repair.says("; omitted from the copy"))
	}
	for _, name := range []string{"recovery-point-offset-checkpoint", "replication-offset-checkpoint", "log-start-offset-checkpoint", "cleaner-offset-checkpoint"} {
		k.checkpoint(filepath.Join(dir, name))
	}
}

func (k *checker) checkpoint(name string) {
	switch b, err := os.ReadFile(name); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		k.bad(name, "%s", unread(err))
	case !wholeCheckpoint(b):
		k.bad(name, "corrupt checkpoint%s", k.repair.says("; omitted from the copy"))
	}
}

// ofPartition checks the files beside the segments.
func (k *checker) ofPartition(dir string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		k.unreadable(dir, err)
		return
	}

	k.lostSegments(dir, entries)
	for _, e := range entries {
		name := filepath.Join(dir, e.Name())
		fault := ""
		switch filepath.Ext(name) {
		case ".snapshot":
			fault = faultOf(name, snapshotFault)
		case ".timeindex":
			fault = faultOf(name, timeIndexFault)
		case ".txnindex":
			fault = faultOf(name, txnIndexFault)
		case ".metadata":
			if fault = faultOf(name, metadataFault); fault != "" {
				fault += k.repair.says("; omitted from the copy")
			}
		case "":
			if e.Name() == "leader-epoch-checkpoint" {
				k.checkpoint(name)
			}
		}
		if fault != "" {
			k.bad(name, "%s", fault)
		}
	}
}

// lostSegments reports missing segments whose indexes remain. An interrupted deletion
// leaves the segment under another name.
func (k *checker) lostSegments(dir string, entries []fs.DirEntry) {
	has, told := map[string]bool{}, map[string]bool{}
	for _, e := range entries {
		has[e.Name()] = true
	}
	for _, e := range entries {
		stem, suffix, _ := strings.Cut(e.Name(), ".")
		switch name := stem + ".log"; {
		case suffix != "index" && suffix != "timeindex", has[name], has[name+".deleted"], has[name+".swap"], told[name]:
		default:
			told[name] = true
			k.bad(filepath.Join(dir, name), "the segment is missing: only its indexes exist")
		}
	}
}

func faultOf(name string, fault func([]byte) string) string {
	data, err := os.ReadFile(name)
	if err != nil {
		return unread(err)
	}
	return fault(data)
}

// timeIndexFault checks that timestamps and offsets grow, up to the zeros that a crash
// left.
func timeIndexFault(b []byte) string {
	if len(b)%12 != 0 {
		return "size is not a multiple of the entry size"
	}
	for i := 12; i < len(b); i += 12 {
		ts, offset := int64(binary.BigEndian.Uint64(b[i:])), binary.BigEndian.Uint32(b[i+8:])
		if ts == 0 && offset == 0 {
			return ""
		}
		if ts < int64(binary.BigEndian.Uint64(b[i-12:])) || offset < binary.BigEndian.Uint32(b[i-4:]) {
			return "entry " + strconv.Itoa(i/12) + " goes back"
		}
	}
	return ""
}

func txnIndexFault(b []byte) string {
	if len(b)%34 != 0 {
		return "size is not a multiple of the entry size"
	}
	last := int64(-1)
	for i := 0; i < len(b); i += 34 {
		from, to := int64(binary.BigEndian.Uint64(b[i+10:])), int64(binary.BigEndian.Uint64(b[i+18:]))
		if binary.BigEndian.Uint16(b[i:]) != 0 || from < 0 || to < from || to < last {
			return "entry " + strconv.Itoa(i/34) + " can't be true"
		}
		last = to
	}
	return ""
}

func metadataFault(b []byte) string {
	if text := string(b); !strings.HasPrefix(text, "version: 0\n") || !strings.Contains(text, "topic_id: ") {
		return "missing or invalid topic id"
	}
	return ""
}

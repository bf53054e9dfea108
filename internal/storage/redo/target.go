package redo

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// A marker does not prove that a segment is as the entries have left it. Kafka ignores markers, and drops
// the flag only with its first checkpoint. So the segment itself must have room for each batch (invariant 5).

// target is what is known of the segment that a marker's entries belong to.
type target struct {
	boundary int64 // the end of the latest batch that is in the segment, or will be
	next     int64 // the offset after that batch
}

// segmentFile is a target's file as it was found, or with the earlier entries applied.
type segmentFile struct {
	fsys vfs.FS
	dir  string
	base int64
	file vfs.File // nil if it is missing
	size int64
}

func (f *segmentFile) path(suffix string) string {
	return filepath.Join(f.dir, layout.OffsetName(f.base, suffix))
}

func (f *segmentFile) open() (err error) {
	file, err := f.fsys.OpenFile(f.path(layout.LogSuffix), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	f.file = file
	f.size, err = file.Size()
	return err
}

func (f *segmentFile) close() {
	if f.file != nil {
		_ = f.file.Close() // nothing was written
	}
}

// read returns as many of the bytes at a position as the file has.
func (f *segmentFile) read(position int64, length int) ([]byte, error) {
	if position >= f.size {
		return nil, nil
	}
	data := make([]byte, min(int64(length), f.size-position))
	n, err := f.file.ReadAt(data, position)
	if err == io.EOF {
		err = nil
	}
	return data[:n], err
}

// intactAt returns the batch at a position, or nil if none with a valid checksum begins there.
func (f *segmentFile) intactAt(position int64) (record.Batch, error) {
	head, err := f.read(position, record.MinEntryPrefix)
	size, invalid := record.EntrySize(head)
	if err != nil || invalid != nil || len(head) < record.MinEntryPrefix || position+int64(size) > f.size {
		return nil, err
	}
	data, err := f.read(position, size)
	if err != nil || record.Batch(data).Check() != nil {
		return nil, err
	}
	return data, nil
}

// indexedBefore returns the position of an intact batch shortly before another position, or 0. The index
// is only a hint, which spares the reading of the whole segment.
func (f *segmentFile) indexedBefore(position int64) int64 {
	const mostTries = 8
	index, _ := vfs.ReadFile(f.fsys, f.path(layout.IndexSuffix), layout.MaxSmallFile)
	tries := 0
	for i := len(index)/segment.OffsetEntry - 1; i >= 0 && tries < mostTries; i-- {
		entry := index[i*segment.OffsetEntry:]
		offset, at := f.base+int64(binary.BigEndian.Uint32(entry)), int64(binary.BigEndian.Uint32(entry[4:]))
		if at == 0 || at >= position {
			continue
		}
		tries++
		if b, _ := f.intactAt(at); b != nil && b.BaseOffset() <= offset {
			return at
		}
	}
	return 0
}

// place passes on those batches of a run that belong into their segment, and notes which others it lacks.
func (s *pass) place(p *partition, r run) error {
	f := &segmentFile{fsys: s.FS, dir: p.path, base: r.Base}
	defer f.close()
	if err := f.open(); err != nil {
		return err
	}
	found, err := f.read(r.Position, len(r.data))
	if err != nil {
		return err
	}

	accepted := 0
	batches := record.Split(r.data)
	for batches.Next() {
		b, at := batches.Batch(), batches.Position()
		position := r.Position + int64(at)
		present := bytes.HasPrefix(found[min(at, len(found)):], b)
		if !present && p.fate == replay {
			if err := p.checkRoom(f, b, position); err != nil {
				return err
			}
		}

		expired := len(p.bases) > 0 && b.LastOffset() < p.bases[0]
		switch {
		case p.fate == replay:
			accepted = batches.Whole()
			if end := position + int64(len(b)); end > p.target.boundary {
				p.target = target{boundary: end, next: b.NextOffset()}
			}
		case !present && !expired:
			s.noteLacking(p, b)
		}
	}

	if p.fate == replay { // bytes that are no batch were already corrupt when they were appended
		accepted = len(r.data)
	}
	if accepted == 0 || s.Apply == nil || f.file == nil {
		return nil
	}
	return s.Apply(r.Entry, r.data[:accepted])
}

// checkRoom ends the replay of a partition unless a batch can be written at its position.
func (p *partition) checkRoom(f *segmentFile, b record.Batch, position int64) error {
	if f.file == nil || position > max(f.size, p.target.boundary) {
		p.fate, p.reason = compare, "which follow missing ones"
		return nil
	}
	if position < p.target.boundary { // an earlier entry has had it
		return nil
	}

	displaced, err := p.isDisplaced(f, b, position)
	if displaced {
		p.fate, p.reason, p.lacks.displaced = compare, "whose segment has other records in their place", true
	}
	return err
}

// isDisplaced reports whether intact batches contradict one that the segment lacks at its position.
func (p *partition) isDisplaced(f *segmentFile, b record.Batch, position int64) (bool, error) {
	if i, _ := slices.BinarySearch(p.bases, f.base+1); i < len(p.bases) && b.LastOffset() >= p.bases[i] {
		return true, nil
	}

	// The batches before it must end at its position, and below its offset.
	at, next := p.target.boundary, p.target.next
	if at < position {
		at = max(at, f.indexedBefore(position))
	}
	for at < position {
		before, err := f.intactAt(at)
		if err != nil {
			return false, err
		}
		if before == nil { // damage, which says nothing about what follows
			at, next = position, 0
			break
		}
		at, next = at+int64(len(before)), before.NextOffset()
	}
	if at > position || next > b.BaseOffset() {
		return true, nil
	}

	other, err := f.intactAt(position)
	return other != nil && !isTornCopy(other, b), err
}

// isTornCopy reports whether a batch is another with some bytes zeroed. The checksum does not cover the
// offset, so a batch that has lost its first sector can look intact.
func isTornCopy(found, whole []byte) bool {
	if len(found) != len(whole) {
		return false
	}
	for i, b := range found {
		if b != 0 && b != whole[i] {
			return false
		}
	}
	return true
}

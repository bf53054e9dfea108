package redo

import (
	"path/filepath"

	"barnabas/internal/storage/layout"
)

// Format is a version of the file and its markers.
type Format struct {
	file         string
	blockSize    int
	markerSuffix string
}

var (
	// Current has a checksum for each sector, which a disk writes whole or not at all.
	Current = Format{file: layout.RedoFile, blockSize: blockSize}
	// Release13 is only read. A power loss can tear its blocks, and replacing a marker leaves two for a while.
	Release13 = Format{file: layout.RedoFile13, blockSize: pageSize, markerSuffix: layout.DeletedSuffix}
)

// Path returns the path of a log directory's file.
func (f Format) Path(dir string) string { return filepath.Join(dir, f.file) }

// longestWrite returns the most blocks of one write in a file that has so many.
func (f Format) longestWrite(blocks uint64) uint64 {
	perPage := uint64(pageSize / f.blockSize)
	return min(blocks/perPage/8, maxWritePages) * perPage
}

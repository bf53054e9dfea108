package bucket

import (
	"io"
	"io/fs"
	"math"

	"barnabas/internal/sys/vfs"
)

// virtualFiles puts a directory store on a vfs.FS, which can fail and lose power.
type virtualFiles struct{ vfs.FS }

func (v virtualFiles) OpenFile(path string, flag int) (file, error) {
	f, err := v.FS.OpenFile(path, flag, 0o666)
	if err != nil {
		return nil, err
	}
	return virtualFile{io.NewSectionReader(f, 0, math.MaxInt64), io.NewOffsetWriter(f, 0), f, v.FS}, nil
}

func (v virtualFiles) MkdirAll(path string) error { return v.FS.MkdirAll(path, 0o777) }

func (v virtualFiles) RemoveDir(path string) error { return v.Remove(path) }

type virtualFile struct {
	*io.SectionReader
	io.Writer
	file vfs.File
	disk vfs.FS
}

func (f virtualFile) Stat() (fs.FileInfo, error) { return f.disk.Stat(f.file.Name()) }

func (f virtualFile) Sync() error { return f.file.Sync() }

func (f virtualFile) Close() error { return f.file.Close() }

// TryLock succeeds, since the tests have one writer.
func (f virtualFile) TryLock() error { return nil }

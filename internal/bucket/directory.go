package bucket

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"sync/atomic"
)

// hashedSize is the largest file whose version is a hash. Small files can be
// replaced faster than the file system's clock ticks.
const hashedSize = 4 << 20

// MissingRootAdvice ends the error of a store whose directory does not exist.
const MissingRootAdvice = "create or mount the store's directory"

// directory keeps each object in a file. Several machines can share it if the
// file system has working locks.
type directory struct {
	files fileSystem
	root  string       // the operator's; never created, so that a missing mount is an error
	base  string       // below root; keys are relative to it
	swept atomic.Int64 // when abandoned uploads were last removed, in Unix seconds
}

func (d *directory) path(ctx context.Context, key string) (string, error) {
	return filepath.Join(d.base, key), errors.Join(ctx.Err(), checkKey(key))
}

// unlessAbsent returns nil for the error of a file that is missing from an
// existing root, and otherwise an error (invariant 4).
func (d *directory) unlessAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return d.checkRoot()
	}
	return err
}

func (d *directory) checkRoot() error {
	_, err := d.files.Stat(d.root)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; %s", err, MissingRootAdvice)
	}
	return err
}

func (d *directory) readError(path string, err error) error {
	if err := d.unlessAbsent(err); err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", path, ErrNotFound)
}

func fileVersion(f file) (string, error) {
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	if info.Size() > hashedSize {
		return fmt.Sprintf("%d-%d", info.Size(), info.ModTime().UnixNano()), nil
	}
	sum := sha256.New()
	_, err = io.Copy(sum, io.NewSectionReader(f, 0, info.Size()))
	return hex.EncodeToString(sum.Sum(nil)), err
}

func (d *directory) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, string, error) {
	path, err := d.path(ctx, key)
	if err != nil {
		return nil, "", err
	}

	f, err := d.files.OpenFile(path, os.O_RDONLY)
	if errors.Is(err, os.ErrPermission) {
		return nil, "", fmt.Errorf("%w: %w", ErrDenied, err)
	}
	if err != nil {
		return nil, "", d.readError(path, err)
	}

	if length != ToEnd {
		return struct {
			io.Reader
			io.Closer
		}{io.NewSectionReader(f, offset, length), f}, "", nil
	}

	var version string
	if offset == 0 {
		version, err = fileVersion(f)
	} else {
		_, err = f.Seek(offset, io.SeekStart)
	}
	if err != nil {
		f.Close()
		return nil, "", err
	}
	return f, version, nil
}

func (d *directory) Stat(ctx context.Context, key string) (Object, error) {
	path, err := d.path(ctx, key)
	if err != nil {
		return Object{}, err
	}
	info, err := d.files.Stat(path)
	if err != nil {
		return Object{}, d.readError(path, err)
	}
	return Object{key, info.Size(), info.ModTime()}, nil
}

func (d *directory) entries(ctx context.Context, prefix string) ([]fs.DirEntry, error) {
	if err := errors.Join(ctx.Err(), checkPrefix(prefix)); err != nil {
		return nil, err
	}
	entries, err := d.files.ReadDir(filepath.Join(d.base, prefix))
	return entries, d.unlessAbsent(err)
}

func (d *directory) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		if err := d.walk(ctx, prefix, yield); err != nil && err != fs.SkipAll {
			yield(Object{}, err)
		}
	}
}

// walk returns fs.SkipAll once yield has returned false.
func (d *directory) walk(ctx context.Context, prefix string, yield func(Object, error) bool) error {
	entries, err := d.entries(ctx, prefix)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		key := prefix + entry.Name()
		if key == workDir {
			continue
		}
		if entry.IsDir() {
			if err := d.walk(ctx, key+"/", yield); err != nil {
				return err
			}
			continue
		}
		object, err := d.Stat(ctx, key)
		switch {
		case errors.Is(err, ErrNotFound): // deleted meanwhile
		case err != nil:
			return err
		case !yield(object, nil):
			return fs.SkipAll
		}
	}
	return nil
}

func (d *directory) Children(ctx context.Context, prefix string) ([]string, error) {
	entries, err := d.entries(ctx, prefix)
	var names []string
	for _, entry := range entries {
		if entry.IsDir() && prefix+entry.Name() != workDir {
			names = append(names, entry.Name())
		}
	}
	return names, err
}

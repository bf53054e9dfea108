package bucket

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/sys/pacing"
)

const (
	// workDir holds lock files and unfinished uploads, which are not objects.
	workDir      = ".work"
	uploadPrefix = "upload-"
	// abandonedAfter is how long after its last write an unfinished upload is removed.
	abandonedAfter = time.Hour
	// lockFiles limits the share of keys that a process blocks if it is paused while it holds a lock.
	lockFiles = 64
	lockRetry = 2 * time.Millisecond
	// copyStep is how much an upload writes between checks for cancellation.
	copyStep = 4 << 20
)

func (d *directory) Put(ctx context.Context, key string, body io.ReaderAt, size int64, c Condition) (string, error) {
	path, err := d.path(ctx, key)
	if err != nil {
		return "", err
	}
	if err := d.mkdirs(filepath.Join(d.base, workDir)); err != nil {
		return "", err
	}
	d.removeAbandoned()
	upload := filepath.Join(d.base, workDir, uploadPrefix+rand.Text())
	defer d.files.Remove(upload)
	version, err := d.writeFile(ctx, upload, body, size)
	if err != nil {
		return "", err
	}

	err = d.locked(ctx, key, func() error { return d.replace(ctx, key, upload, c) })
	if errors.Is(err, ErrConflict) {
		// The object may be that of an attempt that failed at its fsync. Write then takes it for stored.
		return "", cmp.Or(d.unlessAbsent(d.syncParents(path)), err)
	}
	if err != nil {
		return "", err
	}
	if err := d.syncParents(path); err != nil {
		return "", err
	}
	return version, nil
}

// syncParents makes a path durable up to the root. Another writer may have created a parent and not synced it yet.
func (d *directory) syncParents(path string) error {
	for path != d.root {
		path = filepath.Dir(path)
		if err := d.files.SyncDir(path); err != nil {
			return err
		}
	}
	return nil
}

func (d *directory) writeFile(ctx context.Context, path string, body io.ReaderAt, size int64) (version string, err error) {
	f, err := d.files.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return "", err
	}
	defer f.Close()
	source := io.NewSectionReader(body, 0, size)
	for left := size; left > 0; left -= copyStep {
		_, err := io.CopyN(f, source, min(left, copyStep))
		if err := errors.Join(err, ctx.Err()); err != nil {
			return "", err
		}
	}
	if err := f.Sync(); err != nil {
		return "", err
	}
	return fileVersion(f)
}

// replace renames an upload to its key if the condition holds. The caller holds the key's lock.
func (d *directory) replace(ctx context.Context, key, upload string, c Condition) error {
	path := filepath.Join(d.base, key)
	if c != (Condition{}) {
		body, current, err := d.Get(ctx, key, 0, ToEnd)
		if err == nil {
			body.Close()
		} else if !errors.Is(err, ErrNotFound) {
			return err
		}
		if !c.Holds(current) {
			return fmt.Errorf("%s: %w", path, ErrConflict)
		}
	}
	// A concurrent Delete removes a directory that is still empty.
	var err error
	for range 10 {
		if err = d.mkdirs(filepath.Dir(path)); err == nil {
			err = d.files.Rename(upload, path)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

func (d *directory) Delete(ctx context.Context, key string) error {
	path := filepath.Join(d.base, key)
	if _, err := d.Stat(ctx, key); errors.Is(err, ErrNotFound) {
		return d.syncRemoval(path) // an earlier attempt may have failed at that
	} else if err != nil {
		return err
	}

	if err := d.mkdirs(filepath.Join(d.base, workDir)); err != nil {
		return err
	}
	if err := d.locked(ctx, key, func() error { return d.unlessAbsent(d.files.Remove(path)) }); err != nil {
		return err
	}

	for dir := filepath.Dir(path); dir != d.base && d.files.RemoveDir(dir) == nil; {
		path, dir = dir, filepath.Dir(dir)
	}
	return d.syncRemoval(path)
}

// syncRemoval makes the absence of a path durable, in the nearest of its parents that is left.
func (d *directory) syncRemoval(path string) error {
	for {
		path = filepath.Dir(path)
		if err := d.files.SyncDir(path); !errors.Is(err, fs.ErrNotExist) || path == d.root {
			return err
		}
	}
}

// locked calls f while it holds the lock of a key against all processes.
func (d *directory) locked(ctx context.Context, key string, f func() error) error {
	path := filepath.Join(d.base, workDir, fmt.Sprint("lock-", crc32.ChecksumIEEE([]byte(key))%lockFiles))
	lock, err := d.files.OpenFile(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	defer lock.Close()
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	for {
		err := lock.TryLock()
		if err == nil {
			return f()
		}
		if err != syscall.EWOULDBLOCK && err != syscall.EINTR {
			return fmt.Errorf("lock %s: %w", path, err)
		}
		if !pacing.Sleep(ctx, lockRetry) {
			return fmt.Errorf("lock %s: %w", path, ctx.Err())
		}
	}
}

// mkdirs creates a directory and its parents below the root.
func (d *directory) mkdirs(dir string) error {
	if err := d.checkRoot(); err != nil {
		return err
	}
	return d.files.MkdirAll(dir)
}

// removeAbandoned removes the uploads of crashed processes. What fails is tried again later.
func (d *directory) removeAbandoned() {
	if time.Since(time.Unix(d.swept.Load(), 0)) < abandonedAfter {
		return
	}
	d.swept.Store(time.Now().Unix())
	entries, _ := d.files.ReadDir(filepath.Join(d.base, workDir))
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && strings.HasPrefix(entry.Name(), uploadPrefix) && time.Since(info.ModTime()) > abandonedAfter {
			_ = d.files.Remove(filepath.Join(d.base, workDir, entry.Name()))
		}
	}
}

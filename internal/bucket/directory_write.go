package bucket

import (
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
	defer os.Remove(upload)
	version, err := writeFile(ctx, upload, body, size)
	if err != nil {
		return "", err
	}
	if err := d.locked(ctx, key, func() error { return d.replace(ctx, key, upload, c) }); err != nil {
		return "", err
	}
	// Another writer may have created a parent and not synced it yet.
	for path != d.root {
		path = filepath.Dir(path)
		if err := syncDir(path); err != nil {
			return "", err
		}
	}
	return version, nil
}

func writeFile(ctx context.Context, path string, body io.ReaderAt, size int64) (version string, err error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o666)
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
			err = os.Rename(upload, path)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

func (d *directory) Delete(ctx context.Context, key string) error {
	if _, err := d.Stat(ctx, key); errors.Is(err, ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	if err := d.mkdirs(filepath.Join(d.base, workDir)); err != nil {
		return err
	}
	path := filepath.Join(d.base, key)
	if err := d.locked(ctx, key, func() error { return d.unlessAbsent(os.Remove(path)) }); err != nil {
		return err
	}
	dir := filepath.Dir(path)
	for dir != d.base && syscall.Rmdir(dir) == nil {
		dir = filepath.Dir(dir)
	}
	return d.unlessAbsent(syncDir(dir))
}

// locked calls f while it holds the lock of a key against all processes.
func (d *directory) locked(ctx context.Context, key string, f func() error) error {
	path := filepath.Join(d.base, workDir, fmt.Sprint("lock-", crc32.ChecksumIEEE([]byte(key))%lockFiles))
	lock, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	defer lock.Close()
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	for {
		err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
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
	if _, err := os.Stat(d.root); err != nil {
		return err
	}
	return os.MkdirAll(dir, 0o777)
}

func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// removeAbandoned removes the uploads of crashed processes. What fails is tried again later.
func (d *directory) removeAbandoned() {
	if time.Since(time.Unix(d.swept.Load(), 0)) < abandonedAfter {
		return
	}
	d.swept.Store(time.Now().Unix())
	entries, _ := os.ReadDir(filepath.Join(d.base, workDir))
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && strings.HasPrefix(entry.Name(), uploadPrefix) && time.Since(info.ModTime()) > abandonedAfter {
			_ = os.Remove(filepath.Join(d.base, workDir, entry.Name()))
		}
	}
}

package segment

import (
	"errors"
	"io/fs"
	"time"

	"golang.org/x/sys/unix"

	"barnabas/internal/sys/vfs"
)

// evictingFS closes cached descriptors on EMFILE or ENFILE and retries. Those errors
// are not disk failures and must not take a directory offline.
type evictingFS struct {
	vfs.FS
	cache *fileCache
}

// The files evicted per attempt, and the number of attempts: other callers may take
// the freed descriptors.
const ShedFiles, shedTimes = 8, 32

// retry runs call, and repeats it up to shedTimes times while it fails for lack of descriptors. Before
// each repetition it evicts cached files, or pauses if there are none.
func (t *evictingFS) retry(call func() error) error {
	err := call()
	for n := 0; n < shedTimes && (errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE)); n++ {
		if !t.cache.Shed(ShedFiles) { // another caller may be about to close them
			<-time.After(time.Duration(n) * time.Millisecond)
		}
		err = call()
	}
	return err
}

func (t *evictingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	return t.openIn(Ordinary, name, flag, perm)
}

func (t *evictingFS) openIn(slots Slots, name string, flag int, perm fs.FileMode) (f vfs.File, err error) {
	err = t.retry(func() (err error) { f, err = slots.open(t.FS, name, flag, perm); return err })
	return f, err
}

func (t *evictingFS) ReadDir(name string) (entries []fs.DirEntry, err error) {
	err = t.retry(func() (err error) { entries, err = t.FS.ReadDir(name); return err })
	return entries, err
}

func (t *evictingFS) RemoveAll(name string) error {
	return t.retry(func() error { return t.FS.RemoveAll(name) })
}

func (t *evictingFS) SyncDir(name string) error {
	return t.retry(func() error { return t.FS.SyncDir(name) })
}

// Shed evicts up to n files and reports whether there were any.
func (c *fileCache) Shed(n int) bool {
	var victims []*Handle
	c.mu.Lock()
	for len(victims) < n {
		h := c.evictLocked(nil)
		if h == nil {
			break
		}
		victims = append(victims, h)
	}
	c.mu.Unlock()
	for _, h := range victims {
		h.forget()
	}
	return len(victims) > 0
}

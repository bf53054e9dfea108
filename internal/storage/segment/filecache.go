package segment

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// fileCache bounds the number of open files. It evicts with the clock (second chance)
// algorithm, an approximation of LRU that takes no lock on a hit.
type fileCache struct {
	Fs    *evictingFS
	limit int
	mu    struct {
		sync.Mutex
		open []*Handle // handles that the cache holds a reference to
		hand int
	}
}

func NewFileCache(fsys vfs.FS, limit int) *fileCache {
	c := &fileCache{limit: limit}
	c.Fs = &evictingFS{fsys, c}
	return c
}

// Volume is what files need of their log directory.
type Volume struct {
	Cache *fileCache  // one for all directories
	Fail  func(error) // takes the log directory offline
}

// Directory is a partition directory.
type Directory struct {
	Volume *Volume
	Path   string
}

// location is shared by a segment's files, which compute their paths when opened:
// there are many more files than open ones.
type location struct {
	Base int64
	Home atomic.Pointer[Directory] // the log's, changes when the log has moved
}

func (at *location) Name(suffix string) string {
	return filepath.Join(at.Home.Load().Path, layout.OffsetName(at.Base, suffix))
}

// Handle is a file that is opened on demand.
type Handle struct {
	At     *location
	suffix string
	ref    atomic.Pointer[FileRef] // the cache's reference; nil while not open
	used   atomic.Bool             // since the clock last passed
	closed atomic.Bool
	Failed atomic.Bool // see FileRef.ReadFailed
	slot   int32       // in cache.mu.open, guarded by cache.mu
}

func (h *Handle) path() string { return h.At.Name(h.suffix) }

func (h *Handle) cache() *fileCache { return h.At.Home.Load().Volume.Cache }

// tryAcquire adds a reference. It fails once the last one has been released, because that closes the
// file.
func (r *FileRef) tryAcquire() bool {
	for {
		n := r.refs.Load()
		if n <= 0 {
			return false
		}
		if r.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release drops a reference, and closes the file with the last one. A failure to close takes the log
// directory offline, unless the handle was closed.
func (r *FileRef) Release() {
	if r.refs.Add(-1) != 0 {
		return
	}
	// NFS reports failed writes on close, and a later fsync through a new descriptor
	// would succeed (invariant 3). A closed handle's file was synced or deleted.
	if err := r.File.Close(); err != nil && !r.Handle.closed.Load() {
		r.Handle.At.Home.Load().Volume.Fail(err)
	}
}

// Acquire returns a reference to the file, opening it if necessary. It returns
// ErrClosed after close.
func (h *Handle) Acquire() (*FileRef, error) { return h.AcquireIn(Ordinary, os.O_RDWR) }

// AcquireFlag is Acquire with the flags for opening the file.
func (h *Handle) AcquireFlag(flag int) (*FileRef, error) { return h.AcquireIn(Ordinary, flag) }

// AcquireIn returns a reference to the file, which the caller must release, or ErrClosed after close.
// slots and flag apply only if the file has to be opened: a cached descriptor is shared as it is.
func (h *Handle) AcquireIn(slots Slots, flag int) (*FileRef, error) {
	if r := h.Cached(); r != nil {
		return r, nil
	}

	for {
		if h.closed.Load() {
			return nil, ErrClosed
		}
		f, err := h.cache().Fs.openIn(slots, h.path(), flag, 0o644)
		if err != nil {
			return nil, err
		}

		r := &FileRef{File: f, Handle: h}
		r.refs.Store(2) // the cache's and the caller's
		h.used.Store(true)
		if h.ref.CompareAndSwap(nil, r) {
			h.cache().add(h)
			if h.closed.Load() { // another file may have the name by now
				h.Drop()
				r.Release()
				return nil, ErrClosed
			}
			return r, nil
		}

		// Another goroutine has opened the file first, so its descriptor is shared.
		_ = f.Close()
		if r := h.Cached(); r != nil {
			return r, nil
		}
	}
}

// Cached returns a reference if the file is open already.
func (h *Handle) Cached() *FileRef {
	r := h.ref.Load()
	if r == nil || !r.tryAcquire() {
		return nil
	}
	if h.closed.Load() {
		r.Release()
		return nil
	}
	if !h.used.Load() {
		h.used.Store(true)
	}
	return r
}

// Drop releases the cache's reference.
func (h *Handle) Drop() {
	h.cache().remove(h)
	h.forget()
}

// forget releases the cache's reference of a handle that is already off the cache's list. The file
// closes when its last user releases it.
func (h *Handle) forget() {
	if r := h.ref.Swap(nil); r != nil {
		r.Release()
	}
}

// close invalidates the handle; references in use stay valid.
func (h *Handle) close() {
	h.closed.Store(true)
	h.Drop()
}

// add lists a handle whose file was just opened, and evicts another if the cache then exceeds its
// limit.
func (c *fileCache) add(h *Handle) {
	var victim *Handle
	c.mu.Lock()
	if !c.hasLocked(h) { // a concurrent drop and reopen may have added it
		h.slot = int32(len(c.mu.open))
		c.mu.open = append(c.mu.open, h)
	}
	if len(c.mu.open) > c.limit {
		victim = c.evictLocked(h)
	}
	c.mu.Unlock()
	if victim != nil {
		victim.forget()
	}
}

// evictLocked removes from the list a handle other than keep that has not been used since the clock
// hand last passed it. It returns that handle, which the caller must forget, or nil if two rounds find
// none.
func (c *fileCache) evictLocked(keep *Handle) *Handle {
	if len(c.mu.open) == 0 {
		return nil
	}
	for range 2*len(c.mu.open) + 1 {
		if c.mu.hand >= len(c.mu.open) {
			c.mu.hand = 0
		}
		h := c.mu.open[c.mu.hand]
		if h != keep && !h.used.Swap(false) {
			c.removeLocked(h)
			return h
		}
		c.mu.hand++
	}
	return nil
}

func (c *fileCache) remove(h *Handle) {
	c.mu.Lock()
	c.removeLocked(h)
	c.mu.Unlock()
}

func (c *fileCache) hasLocked(h *Handle) bool {
	return int(h.slot) < len(c.mu.open) && c.mu.open[h.slot] == h
}

func (c *fileCache) removeLocked(h *Handle) {
	if !c.hasLocked(h) {
		return
	}
	last := len(c.mu.open) - 1
	c.mu.open[h.slot] = c.mu.open[last]
	c.mu.open[h.slot].slot = h.slot
	c.mu.open[last] = nil
	c.mu.open = c.mu.open[:last]
}

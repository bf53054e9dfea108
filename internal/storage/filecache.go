package storage

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"barnabas/internal/sys/vfs"
)

// fileCache bounds the number of open files. It evicts with the clock (second chance)
// algorithm, an approximation of LRU that takes no lock on a hit.
type fileCache struct {
	fs    vfs.FS
	limit int
	mu    struct {
		sync.Mutex
		open []*handle // handles that the cache holds a reference to
		hand int
	}
}

func newFileCache(fsys vfs.FS, limit int) *fileCache {
	c := &fileCache{limit: limit}
	c.fs = &evictingFS{fsys, c}
	return c
}

// location is shared by a segment's files, which compute their paths when opened:
// there are many more files than open ones.
type location struct {
	base int64
	home atomic.Pointer[home] // the log's, changes when the log has moved
}

func (at *location) name(suffix string) string {
	return filepath.Join(at.home.Load().path, offsetName(at.base, suffix))
}

// handle is a file that is opened on demand.
type handle struct {
	at     *location
	suffix string
	ref    atomic.Pointer[FileRef] // the cache's reference; nil while not open
	used   atomic.Bool             // since the clock last passed
	closed atomic.Bool
	failed atomic.Bool // see FileRef.ReadFailed
	slot   int         // in cache.mu.open, guarded by cache.mu
}

func (h *handle) path() string      { return h.at.name(h.suffix) }
func (h *handle) cache() *fileCache { return h.at.home.Load().dir.cache } // one for all directories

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

func (r *FileRef) release() {
	if r.refs.Add(-1) != 0 {
		return
	}
	// NFS reports failed writes on close, and a later fsync through a new descriptor
	// would succeed (invariant 3). A closed handle's file was synced or deleted.
	if err := r.file.Close(); err != nil && !r.handle.closed.Load() {
		r.handle.at.home.Load().dir.fail(err)
	}
}

// acquire returns a reference to the file, opening it if necessary. It returns
// ErrClosed after close.
func (h *handle) acquire() (*FileRef, error) { return h.acquireFlag(os.O_RDWR) }

func (h *handle) acquireFlag(flag int) (*FileRef, error) {
	if r := h.cached(); r != nil {
		return r, nil
	}
	for {
		if h.closed.Load() {
			return nil, ErrClosed
		}
		f, err := h.cache().fs.OpenFile(h.path(), flag, 0o644)
		if err != nil {
			return nil, err
		}
		r := &FileRef{file: f, handle: h}
		r.refs.Store(2) // the cache's and the caller's
		h.used.Store(true)
		if h.ref.CompareAndSwap(nil, r) {
			h.cache().add(h)
			if h.closed.Load() { // another file may have the name by now
				h.drop()
				r.release()
				return nil, ErrClosed
			}
			return r, nil
		}
		_ = f.Close()
		if r := h.cached(); r != nil {
			return r, nil
		}
	}
}

// cached returns a reference if the file is open already.
func (h *handle) cached() *FileRef {
	r := h.ref.Load()
	if r == nil || !r.tryAcquire() {
		return nil
	}
	if h.closed.Load() {
		r.release()
		return nil
	}
	if !h.used.Load() {
		h.used.Store(true)
	}
	return r
}

// drop releases the cache's reference.
func (h *handle) drop() {
	h.cache().remove(h)
	h.forget()
}

// forget is drop for a handle that is already off the cache's list.
func (h *handle) forget() {
	if r := h.ref.Swap(nil); r != nil {
		r.release()
	}
}

// close invalidates the handle; references in use stay valid.
func (h *handle) close() {
	h.closed.Store(true)
	h.drop()
}

func (c *fileCache) add(h *handle) {
	var victim *handle
	c.mu.Lock()
	if !c.hasLocked(h) { // a concurrent drop and reopen may have added it
		h.slot = len(c.mu.open)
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

// evictLocked removes one handle other than keep from the list, if there is one.
func (c *fileCache) evictLocked(keep *handle) *handle {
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

func (c *fileCache) remove(h *handle) {
	c.mu.Lock()
	c.removeLocked(h)
	c.mu.Unlock()
}

func (c *fileCache) hasLocked(h *handle) bool {
	return h.slot < len(c.mu.open) && c.mu.open[h.slot] == h
}

func (c *fileCache) removeLocked(h *handle) {
	if !c.hasLocked(h) {
		return
	}
	last := len(c.mu.open) - 1
	c.mu.open[h.slot] = c.mu.open[last]
	c.mu.open[h.slot].slot = h.slot
	c.mu.open[last] = nil
	c.mu.open = c.mu.open[:last]
}

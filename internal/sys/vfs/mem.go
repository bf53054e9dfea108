package vfs

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Mem is an in-memory file system for tests. It tracks each file's content as of its
// last Sync and each directory's entries as of its last SyncDir.
type Mem struct {
	mount int // counts the crashes that dropped the page cache
	mu    struct {
		sync.Mutex
		root  *node
		locks map[*node]bool
	}
}

// node is a file or directory; Mem.mu guards all nodes.
type node struct {
	dir      bool
	modified time.Time
	// of a file
	data   []byte
	synced []byte
	// Outside this range, data equals synced, so that a sync need not copy the whole file.
	dirtyFrom, dirtyTo int
	// of a directory
	names       map[string]*node
	syncedNames map[string]*node
}

// NewMem returns an empty file system whose root is durable.
func NewMem() *Mem {
	m := &Mem{}
	m.mu.root = newDir()
	m.mu.locks = map[*node]bool{}
	return m
}

func newDir() *node {
	return &node{dir: true, names: map[string]*node{}, syncedNames: map[string]*node{}}
}

func split(name string) []string {
	clean := filepath.ToSlash(filepath.Clean("/" + filepath.ToSlash(name)))
	if clean == "/" {
		return nil
	}
	return strings.Split(clean[1:], "/")
}

func fail(op, name string, err error) error { return &fs.PathError{Op: op, Path: name, Err: err} }

// findLocked returns the node of a name.
func (m *Mem) findLocked(name string) (*node, error) {
	n := m.mu.root
	for _, part := range split(name) {
		if !n.dir {
			return nil, syscall.ENOTDIR
		}
		next := n.names[part]
		if next == nil {
			return nil, fs.ErrNotExist
		}
		n = next
	}
	return n, nil
}

// parentLocked returns the directory that holds a name, and the name's last part.
func (m *Mem) parentLocked(name string) (*node, string, error) {
	parts := split(name)
	if len(parts) == 0 {
		return nil, "", fs.ErrInvalid
	}
	n, err := m.findLocked(strings.Join(parts[:len(parts)-1], "/"))
	if err == nil && !n.dir {
		err = syscall.ENOTDIR
	}
	return n, parts[len(parts)-1], err
}

// OpenFile implements FS.
func (m *Mem) OpenFile(name string, flag int, _ fs.FileMode) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	parent, last, err := m.parentLocked(name)
	if err != nil {
		return nil, fail("open", name, err)
	}
	n := parent.names[last]
	switch {
	case n == nil && flag&os.O_CREATE == 0:
		return nil, fail("open", name, fs.ErrNotExist)
	case n == nil:
		n = &node{modified: time.Now()}
		parent.names[last] = n
	case n.dir:
		return nil, fail("open", name, syscall.EISDIR)
	case flag&os.O_EXCL != 0:
		return nil, fail("open", name, fs.ErrExist)
	case flag&os.O_TRUNC != 0:
		n.data = nil
	}
	return &memFile{m: m, n: n, name: name}, nil
}

// Mkdir implements FS.
func (m *Mem) Mkdir(name string, _ fs.FileMode) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	parent, last, err := m.parentLocked(name)
	if err == nil && parent.names[last] != nil {
		err = fs.ErrExist
	}
	if err != nil {
		return fail("mkdir", name, err)
	}
	parent.names[last] = newDir()
	return nil
}

// MkdirAll implements FS.
func (m *Mem) MkdirAll(name string, _ fs.FileMode) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.mu.root
	for _, part := range split(name) {
		next := n.names[part]
		if next == nil {
			next = newDir()
			n.names[part] = next
		}
		if !next.dir {
			return fail("mkdir", name, syscall.ENOTDIR)
		}
		n = next
	}
	return nil
}

// Remove implements FS.
func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	parent, last, err := m.parentLocked(name)
	if err == nil {
		n := parent.names[last]
		if n == nil {
			err = fs.ErrNotExist
		} else if n.dir && len(n.names) > 0 {
			err = syscall.ENOTEMPTY
		}
	}
	if err != nil {
		return fail("remove", name, err)
	}
	delete(parent.names, last)
	return nil
}

// RemoveAll implements FS.
func (m *Mem) RemoveAll(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	parent, last, err := m.parentLocked(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fail("remove", name, err)
	}
	delete(parent.names, last)
	return nil
}

// Rename implements FS.
func (m *Mem) Rename(from, to string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	src, srcName, err := m.parentLocked(from)
	if err == nil && src.names[srcName] == nil {
		err = fs.ErrNotExist
	}
	var dst *node
	var dstName string
	if err == nil {
		dst, dstName, err = m.parentLocked(to)
	}
	if err == nil {
		if old := dst.names[dstName]; old != nil && (old.dir && len(old.names) > 0 || old.dir != src.names[srcName].dir) {
			err = fs.ErrExist
		}
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	n := src.names[srcName]
	delete(src.names, srcName)
	dst.names[dstName] = n
	return nil
}

// Free implements FS.
func (m *Mem) Free(string) (free, total int64, err error) { return 0, 0, errors.ErrUnsupported }

// MountID implements FS.
func (m *Mem) MountID(string) string { return strconv.Itoa(m.mount) }

// SetModTime implements FS.
func (m *Mem) SetModTime(name string, t time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked(name)
	if err != nil {
		return fail("chtimes", name, err)
	}
	n.modified = t
	return nil
}

// Stat implements FS.
func (m *Mem) Stat(name string) (fs.FileInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked(name)
	if err != nil {
		return nil, fail("stat", name, err)
	}
	return infoOf(filepath.Base(name), n), nil
}

// ReadDir implements FS.
func (m *Mem) ReadDir(name string) ([]fs.DirEntry, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked(name)
	if err == nil && !n.dir {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return nil, fail("readdir", name, err)
	}
	list := make([]fs.DirEntry, 0, len(n.names))
	for part, child := range n.names {
		list = append(list, fs.FileInfoToDirEntry(infoOf(part, child)))
	}
	sort.Slice(list, func(i, j int) bool { return list[i].Name() < list[j].Name() })
	return list, nil
}

// SyncDir implements FS.
func (m *Mem) SyncDir(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked(name)
	if err == nil && !n.dir {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return fail("sync", name, err)
	}
	n.syncedNames = make(map[string]*node, len(n.names))
	maps.Copy(n.syncedNames, n.names)
	return nil
}

// OpenVolume implements FS.
func (m *Mem) OpenVolume(dir string) (Volume, error) {
	return VolumeFunc(func() error { return m.SyncAll(dir) }), nil
}

// SyncAll makes every file and directory durable.
func (m *Mem) SyncAll(string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.root.syncLocked()
	return nil
}

func (n *node) syncLocked() {
	if !n.dir {
		n.syncDataLocked()
		return
	}
	n.syncedNames = make(map[string]*node, len(n.names))
	for part, child := range n.names {
		n.syncedNames[part] = child
		child.syncLocked()
	}
}

// Lock implements FS.
func (m *Mem) Lock(name string) (io.Closer, error) {
	if f, err := m.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644); err != nil {
		return nil, err
	} else if err := f.Close(); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.findLocked(name)
	if err == nil && m.mu.locks[n] {
		err = ErrLocked
	}
	if err != nil {
		return nil, fail("lock", name, err)
	}
	m.mu.locks[n] = true
	return &memLock{m, n}, nil
}

type memLock struct {
	m *Mem
	n *node
}

func (l *memLock) Close() error {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	delete(l.m.mu.locks, l.n)
	return nil
}

// Crash selects which unsynced data survives a crash.
type Crash int

// The kinds of crash.
const (
	// KillProcess keeps all: the page cache survives. What was not synced can still be lost in a later crash.
	KillProcess Crash = iota
	// LoseUnsynced drops every byte and name that was not synced.
	LoseUnsynced
	// LoseSome drops or keeps each unsynced file, name and page by chance; a
	// page that is lost inside a file reads as zeros or as it was before. One that was
	// overwritten can also keep only some of its sectors.
	LoseSome
	// ReorderRenames is LoseSome on a file system whose renames are atomic: a file that was
	// renamed has either its old name or its new one, by chance.
	ReorderRenames
)

const page, sector = 4096, 512

// CrashClone returns a possible state of the tree after a crash, and leaves m
// unchanged. rng is used for LoseSome and ReorderRenames only.
func (m *Mem) CrashClone(how Crash, rng *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()

	clone := &Mem{mount: m.mount}
	clone.mu.locks = map[*node]bool{}
	if how == KillProcess {
		clone.mu.root = m.mu.root.copyLocked(map[*node]*node{})
		return clone
	}

	c := &cloner{how: how, rng: rng, persisted: map[*node]bool{}}
	clone.mount++
	clone.mu.root = c.clone(m.mu.root)
	return clone
}

// Backup returns a copy of the tree in which every file and name is durable, and leaves m unchanged.
func (m *Mem) Backup() *Mem {
	backup := m.CrashClone(KillProcess, nil)
	backup.mu.root.syncLocked() // nobody else has it yet
	return backup
}

// copyLocked copies a node with both its current and its synced state. copies has the nodes that are done:
// a renamed file must stay one node, so that a sync under its new name also counts under the old one.
func (n *node) copyLocked(copies map[*node]*node) *node {
	if done := copies[n]; done != nil {
		return done
	}
	c := *n
	copies[n] = &c

	c.data, c.synced = bytes.Clone(n.data), bytes.Clone(n.synced)
	c.names, c.syncedNames = maps.Clone(n.names), maps.Clone(n.syncedNames)
	for part, child := range n.names {
		c.names[part] = child.copyLocked(copies)
	}
	for part, child := range n.syncedNames {
		c.syncedNames[part] = child.copyLocked(copies)
	}
	return &c
}

type cloner struct {
	how Crash
	rng *rand.Rand

	persisted map[*node]bool // see survivorsOfRenames
}

// clone copies a node; a file that a half-done rename left with two names
// becomes two files.
func (c *cloner) clone(n *node) *node {
	d := &node{dir: n.dir, modified: n.modified}
	if !n.dir {
		d.data = c.bytes(n)
		d.synced = append([]byte(nil), d.data...)
		return d
	}
	d.names, d.syncedNames = map[string]*node{}, map[string]*node{}
	for _, name := range c.survivors(n) {
		child := n.names[name.part]
		if name.old {
			child = n.syncedNames[name.part]
		}
		d.names[name.part] = c.clone(child)
		d.syncedNames[name.part] = d.names[name.part]
	}
	return d
}

type survivor struct {
	part string
	old  bool // as synced, not as it is now
}

// survivors chooses the names of a directory, in a fixed order so that a seed
// repeats a run.
func (c *cloner) survivors(n *node) []survivor {
	all := map[string]bool{}
	for part := range n.names {
		all[part] = true
	}
	for part := range n.syncedNames {
		all[part] = true
	}
	parts := make([]string, 0, len(all))
	for part := range all {
		parts = append(parts, part)
	}
	sort.Strings(parts)
	if c.how == ReorderRenames {
		return c.survivorsOfRenames(n, parts)
	}

	var list []survivor
	for _, part := range parts {
		old := c.how == LoseUnsynced || c.how == LoseSome && n.names[part] != n.syncedNames[part] && c.rng.IntN(2) == 0
		if old && n.syncedNames[part] != nil || !old && n.names[part] != nil {
			list = append(list, survivor{part, old})
		}
	}
	return list
}

// survivorsOfRenames decides once for each file whether the change of its name has persisted.
func (c *cloner) survivorsOfRenames(dir *node, parts []string) []survivor {
	persisted := c.persisted
	for _, part := range parts {
		for _, file := range []*node{dir.names[part], dir.syncedNames[part]} {
			if _, decided := persisted[file]; file != nil && !decided {
				persisted[file] = c.rng.IntN(2) == 0
			}
		}
	}
	named := map[*node]bool{}
	for _, file := range dir.names {
		named[file] = true
	}

	var list []survivor
	for _, part := range parts {
		current, synced := dir.names[part], dir.syncedNames[part]
		// A file that a rename has replaced goes only with that rename.
		replaced := current != nil && !named[synced]
		switch {
		case current != nil && (current == synced || persisted[current]):
			list = append(list, survivor{part, false})
		case synced != nil && (replaced || !persisted[synced]):
			list = append(list, survivor{part, true})
		}
	}
	return list
}

func (c *cloner) bytes(n *node) []byte {
	if c.how == LoseUnsynced {
		return append([]byte(nil), n.synced...)
	}
	size := len(n.data)
	if len(n.synced) != size && c.rng.IntN(2) == 0 {
		size = min(size, len(n.synced)) + c.rng.IntN(max(size-len(n.synced), len(n.synced)-size)+1)
	}
	out := make([]byte, size)
	for at := 0; at < size; at += page {
		from := n.data
		if c.rng.IntN(3) == 0 {
			from = n.synced
		}
		if at < len(from) {
			copy(out[at:min(at+page, size)], from[at:])
		}
		c.tear(out, n, at)
	}
	// unchanged bytes always survive
	for i := 0; i < min(len(n.data), len(n.synced), size); i++ {
		if n.data[i] == n.synced[i] {
			out[i] = n.data[i]
		}
	}
	return out
}

// tear mixes the old and the new sectors of a page that was overwritten, by chance.
func (c *cloner) tear(out []byte, n *node, at int) {
	end := at + page
	if end > min(len(n.data), len(n.synced), len(out)) || bytes.Equal(n.data[at:end], n.synced[at:end]) || c.rng.IntN(4) > 0 {
		return
	}
	for ; at < end; at += sector {
		from := [...][]byte{n.data, n.synced}[c.rng.IntN(2)]
		copy(out[at:at+sector], from[at:])
	}
}

type memInfo struct {
	name string
	size int64
	dir  bool
	mod  time.Time
}

func infoOf(name string, n *node) memInfo {
	return memInfo{name, int64(len(n.data)), n.dir, n.modified}
}

func (i memInfo) Name() string       { return i.name }
func (i memInfo) Size() int64        { return i.size }
func (i memInfo) ModTime() time.Time { return i.mod }
func (i memInfo) IsDir() bool        { return i.dir }
func (i memInfo) Sys() any           { return nil }
func (i memInfo) Mode() fs.FileMode {
	if i.dir {
		return fs.ModeDir | 0o755
	}
	return 0o644
}

type memFile struct {
	m    *Mem
	n    *node
	name string
}

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if off < 0 {
		return 0, fail("read", f.name, fs.ErrInvalid)
	}
	if off >= int64(len(f.n.data)) {
		return 0, io.EOF
	}
	n := copy(p, f.n.data[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if off < 0 {
		return 0, fail("write", f.name, fs.ErrInvalid)
	}
	f.n.growLocked(off + int64(len(p)))
	f.n.markDirtyLocked(int(off), int(off)+len(p))
	f.n.modified = time.Now()
	return copy(f.n.data[off:], p), nil
}

func (n *node) growLocked(size int64) {
	if more := size - int64(len(n.data)); more > 0 {
		n.markDirtyLocked(len(n.data), int(size))
		n.data = append(n.data, make([]byte, more)...)
	}
}

func (n *node) markDirtyLocked(from, to int) {
	if wasClean := n.dirtyTo == 0; wasClean || from < n.dirtyFrom {
		n.dirtyFrom = from
	}
	n.dirtyTo = max(n.dirtyTo, to)
}

func (n *node) syncDataLocked() {
	common := min(len(n.synced), len(n.data))
	if to := min(n.dirtyTo, common); n.dirtyFrom < to {
		copy(n.synced[n.dirtyFrom:to], n.data[n.dirtyFrom:to])
	}
	n.synced = append(n.synced[:common], n.data[common:]...)
	n.dirtyFrom, n.dirtyTo = 0, 0
}

func (f *memFile) Size() (int64, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return int64(len(f.n.data)), nil
}

func (f *memFile) Truncate(size int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if size < int64(len(f.n.data)) {
		f.n.data = f.n.data[:size:size]
	}
	f.n.growLocked(size)
	return nil
}

func (f *memFile) Sync() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	f.n.syncDataLocked()
	return nil
}

func (f *memFile) StartWriteback(int64) error { return nil }

func (f *memFile) Reserve(_, _ int64) error { return nil }

func (f *memFile) Fd() (uintptr, bool) { return 0, false }
func (f *memFile) Name() string        { return f.name }
func (f *memFile) Close() error        { return nil }

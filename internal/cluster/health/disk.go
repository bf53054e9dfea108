package health

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
)

// Thresholds, in ticks. A busy disk can legitimately take long over an fsync.
const (
	slowTicks      = ticksPerTimeout
	checkTicks     = ticksPerTimeout / 3 // so that the report precedes that of the peer's fault
	stalledTicks   = 2 * ticksPerTimeout
	syncTicks      = 10 * ticksPerTimeout
	errorHoldTicks = 5 * ticksPerTimeout // how long an I/O error stays in the report
)

// maxFailed bounds a report. With more failed replicas the whole broker hands over.
const maxFailed = 1000

// Disk is a file system that notices when reads and writes of log segments fail,
// hang or crawl. Its only I/O of its own is check.
type Disk struct {
	vfs.FS
	transfers, syncs, checks inFlight
	checkHold                int // ticks for which DiskCheckSlow stays set; owned by tick's caller
	ticks                    atomic.Int64

	mu struct {
		sync.Mutex
		crawls map[string]*crawl    // by log directory
		failed map[string]diskError // by partition directory
	}
}

type diskError struct {
	text string
	age  int // ticks
}

// WatchDisk returns a Disk that passes all calls to fsys, and watches the opens, reads, writes, reservations
// and fsyncs of segment files.
func WatchDisk(fsys vfs.FS) *Disk {
	d := &Disk{FS: fsys}
	d.mu.failed, d.mu.crawls = map[string]diskError{}, map[string]*crawl{}
	return d
}

// inFlight tracks the age of the oldest operation without reading a clock.
// Operations count in the current generation, which ends once the previous one
// has drained.
type inFlight struct {
	current atomic.Uint32
	counts  [2]atomic.Int32
	age     int // ticks for which the previous generation has not drained; owned by tick's caller
}

func (f *inFlight) begin() *atomic.Int32 {
	count := &f.counts[f.current.Load()]
	count.Add(1)
	return count
}

// tick returns a lower bound of the age of the oldest operation.
func (f *inFlight) tick() int {
	previous := 1 - f.current.Load()
	if f.age++; f.counts[previous].Load() == 0 {
		f.age = 0
		f.current.Store(previous)
	}
	return f.age
}

// tick ages the operations and errors, and adds their state to a report.
func (d *Disk) tick(interval time.Duration, h *znode.Health) {
	transfer, fsync := d.transfers.tick(), d.syncs.tick()
	// When shared storage recovers, the peer's fault must be withdrawn first. A check that
	// is merely slow is not held, or busy disks would block a failover.
	check := d.checks.tick()
	if d.checkHold = max(d.checkHold-1, 0); check >= 2*checkTicks {
		d.checkHold = checkTicks + 1
	}

	h.DiskCheckSlow = check >= checkTicks || d.checkHold > 0
	h.DiskSlow = transfer >= slowTicks || fsync >= syncTicks/2
	switch {
	case transfer >= stalledTicks:
		h.DiskFault = fmt.Sprintf("a disk read or write has hung for over %v", stalledTicks*interval)
	case fsync >= syncTicks:
		h.DiskFault = fmt.Sprintf("an fsync has hung for over %v", syncTicks*interval)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.ticks.Add(1)
	for _, c := range d.mu.crawls {
		slow, fault := c.state(now)
		if h.DiskSlow = h.DiskSlow || slow; fault && h.DiskFault == "" {
			h.DiskFault = fmt.Sprintf("every write takes over %v", (slowWriteTicks-1)*interval)
		}
	}

	if len(d.mu.failed) > 0 {
		h.Failed = map[string]string{}
	}
	for partition, e := range d.mu.failed {
		h.Failed[partition] = e.text
		e.age++
		if d.mu.failed[partition] = e; e.age >= errorHoldTicks {
			delete(d.mu.failed, partition)
		}
	}
	if len(h.Failed) > maxFailed {
		h.Failed, h.DiskFault = nil, fmt.Sprintf("disk errors in more than %d partitions", maxFailed)
	}
}

// checkFile exists in a log directory during a check. Kafka ignores it.
const checkFile = ".disk-check"

// check writes and fsyncs a file in each of dirs, so that a slow disk shows even on a broker that has
// no records to write. Only the duration matters, so errors are ignored.
func (d *Disk) check(dirs []string) {
	defer d.checks.begin().Add(-1)
	for _, dir := range dirs {
		name, began := filepath.Join(dir, checkFile), d.ticks.Load()
		f, err := d.FS.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o644)
		if err != nil {
			continue
		}
		_, _ = f.WriteAt([]byte{0}, 0)
		_ = f.Sync()
		_ = f.Close()
		_ = d.FS.Remove(name)
		d.crawlOf(filepath.Dir(name)).checked(began, d.ticks.Load())
	}
}

// crawling reports whether slow writes amount to a fault in any log directory.
func (d *Disk) crawling() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.mu.crawls {
		if _, fault := c.state(d.ticks.Load()); fault {
			return true
		}
	}
	return false
}

// observe records an error that is the disk's fault against the partition of the named file. ENOSPC is
// left to package replica, which keeps brokers with equally full disks from handing over their
// partitions in turn.
func (d *Disk) observe(op, name string, err error) {
	if err == nil {
		return
	}
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.EDQUOT, syscall.EROFS, syscall.ESTALE, syscall.ENXIO} {
		if errors.Is(err, errno) {
			d.mu.Lock()
			d.mu.failed[filepath.Base(filepath.Dir(name))] = diskError{text: op + " failed: " + errno.Error()}
			d.mu.Unlock()
			return
		}
	}
}

// WatchRead calls read, and watches it for a hang or a disk error. It is for reads of the named segment
// that use the descriptor directly, as sendfile does, which the Disk would otherwise not see.
func (d *Disk) WatchRead(name string, read func() error) {
	defer d.transfers.begin().Add(-1)
	d.observe("read", name, read())
}

// OpenFile watches segment files, including those that the cleaner is writing, and the redo file.
func (d *Disk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if filepath.Base(name) == layout.RedoFile {
		f, err := d.FS.OpenFile(name, flag, perm)
		if err != nil {
			return nil, err
		}
		return redoFile{f, d}, nil
	}
	if !strings.Contains(filepath.Base(name), ".log") {
		return d.FS.OpenFile(name, flag, perm)
	}
	defer d.transfers.begin().Add(-1)
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		d.observe("open", name, err)
		return nil, err
	}
	return &segmentFile{f, d, d.crawlOf(filepath.Dir(filepath.Dir(name)))}, nil
}

func (d *Disk) crawlOf(dir string) *crawl {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.crawls[dir] == nil {
		d.mu.crawls[dir] = &crawl{}
	}
	return d.mu.crawls[dir]
}

type segmentFile struct {
	vfs.File
	d     *Disk
	crawl *crawl
}

func (f *segmentFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.d.transfers.begin().Add(-1)
	n, err := f.File.ReadAt(p, off)
	f.d.observe("read", f.Name(), err)
	return n, err
}

func (f *segmentFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.d.transfers.begin().Add(-1)
	began := f.d.ticks.Load()
	n, err := f.File.WriteAt(p, off)
	f.crawl.wrote(began, f.d.ticks.Load())
	f.d.observe("write", f.Name(), err)
	return n, err
}

func (f *segmentFile) Reserve(off, size int64) error {
	defer f.d.transfers.begin().Add(-1)
	return f.File.Reserve(off, size)
}

// Sync is only timed: an error takes the log directory offline.
func (f *segmentFile) Sync() error {
	defer f.d.syncs.begin().Add(-1)
	return f.File.Sync()
}

// redoFile stands in for the fsyncs of segments. Its writes bypass the page cache, and so are timed like those.
type redoFile struct {
	vfs.File
	d *Disk
}

func (f redoFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.d.syncs.begin().Add(-1)
	return f.File.WriteAt(p, off)
}

func (f redoFile) Sync() error {
	defer f.d.syncs.begin().Add(-1)
	return f.File.Sync()
}

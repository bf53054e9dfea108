package simulation

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/internal/broker"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
)

// machine is a host with a disk and a supervisor that keeps a broker running.
type machine struct {
	w      *world
	host   host
	name   string
	dirs   []string
	config *config.Broker
	full   atomic.Pointer[fullDisk]
	small  atomic.Pointer[smallDisk]
	slow   atomic.Pointer[slowness]
	jump   atomic.Pointer[clockJump]

	delayed atomic.Int32 // disk operations that are waiting in delayIO
	// volumeFailed is set once an I/O error has taken a log directory offline. The kernel may drop
	// pages then, so the broker must treat it as a power loss.
	volumeFailed atomic.Bool
	// ioFailed is set by any I/O error. One may have kept a broker from recording what it fsyncs, or its session.
	ioFailed      atomic.Bool
	wasLowOnSpace atomic.Bool // at any time of the run

	// Guarded by world.mu.
	disk        *vfs.Mem
	backup      *vfs.Mem
	boots       int
	process     *process // the latest
	downUntil   time.Time
	gone        bool // until the faults have ended
	restored    bool // from a backup, which may hold deleted topics
	beforeStart []func()
	tampered    map[partitionID]bool // records were corrupted or removed
	corrupt     []corruptBatch
	identity    []savedFile // meta.properties, while it is corrupt
	// torn is where power loss has left a hole in a log, until a broker has
	// recovered it. Records behind the hole do not count as held.
	torn map[wire.TopicPartition]int64
}

type fullDisk struct {
	until time.Time
	free  int64 // at 0, writes fail
}

// process is one run of a broker.
type process struct {
	m         *machine
	net       *endpoint
	ctx       context.Context
	terminate context.CancelFunc // SIGTERM
	exited    chan struct{}
	serving   atomic.Bool
	degraded  atomic.Bool // it has seen a disk error, and may need a restart
	trap      atomic.Pointer[trap]
}

// trap runs in place of a future disk operation.
type trap struct {
	countdown atomic.Int32
	reads     bool // reads count too
	spring    func(op vfs.Op, name string)
}

func newMachine(w *world, h host, dirs []string, common map[string]string) *machine {
	properties := maps.Clone(common)
	// The history's writes would spring the traps that are meant for those of the logs, and its checks cost
	// every seed CPU time. A scenario that is about it turns it on.
	properties["history.enable"] = cmp.Or(properties["history.enable"], "false")
	properties["broker.id"] = fmt.Sprint(h)
	properties["listeners"] = "PLAINTEXT://" + brokerAddress(int32(h))
	properties["log.dirs"] = strings.Join(dirs, ",")
	c, err := config.NewBroker(properties)
	w.must(err)
	return &machine{w: w, host: h, name: fmt.Sprint("broker ", h), dirs: dirs, config: c, disk: vfs.NewMem(),
		torn: map[wire.TopicPartition]int64{}, tampered: map[partitionID]bool{}}
}

const brokerPort = 9092

func brokerAddress(id int32) string { return host(id).addr(brokerPort).String() }

// supervise restarts the broker whenever it has exited, until the world ends.
func (m *machine) supervise() {
	w := m.w
	for w.ctx.Err() == nil {
		w.mu.Lock()
		down := time.Until(m.downUntil)
		if m.gone {
			down = time.Second
		}
		if down <= 0 {
			m.launchLocked()
		}
		p := m.process
		w.mu.Unlock()
		wait(w.ctx, down)
		select {
		case <-p.exited:
		case <-w.ctx.Done():
			p.exit(0)
		}
	}
}

func (m *machine) launchLocked() {
	for _, f := range m.beforeStart {
		f()
	}
	m.beforeStart = nil
	p := &process{m: m, net: m.w.net.endpoint(m.host), exited: make(chan struct{})}
	p.ctx, p.terminate = context.WithCancel(context.Background())
	m.process = p
	o := broker.Options{
		Config: m.config, Logger: slog.New(logHandler{history: m.w.history, source: m.name, net: p.net}),
		FS: processFS{vfs.NewFaulty(m.disk, p.beforeIO), m, m.disk}, Listen: p.net.Listen, Dial: p.net.Dial,
		BootID: fmt.Sprintf("boot-%d-%d", m.host, m.boots), Now: m.now, TierStore: m.w.remote.store(),
		Backup: m.w.backups.settings(), ClockValidFrom: time.Unix(0, 0), // synctest's clock begins in 2000
		ZooKeeperBatchSize: m.w.batchSize, RedoBytes: 2 * redo.MinSize, Gathering: m.w.gathering,
	}
	m.w.running.Go(func() { p.run(o) })
}

// run does what the start command does.
func (p *process) run(o broker.Options) {
	m, w := p.m, p.m.w
	w.history.add(m.name, "starting")
	b, err := broker.Start(p.ctx, o)
	if err == nil {
		w.mu.Lock()
		if !p.net.dead.Load() {
			w.history.add(m.name, "serving")
			p.serving.Store(true)
			if !p.degraded.Load() {
				clear(m.torn)
			}
		}
		w.mu.Unlock()
		select {
		case <-p.ctx.Done():
		case err = <-b.Failed():
		}
		p.serving.Store(false)
		if p.net.dead.Load() {
			b.Abort()
		} else if stopErr := b.Stop(); err == nil {
			err = stopErr
		}
	}
	switch {
	case p.net.dead.Load():
	case err != nil:
		w.history.add(m.name, "exited: %v", err)
		p.exit(2 * time.Second)
	default:
		w.history.add(m.name, "exited")
		p.exit(time.Millisecond)
	}
}

func (p *process) exit(down time.Duration) {
	p.m.w.mu.Lock()
	defer p.m.w.mu.Unlock()
	p.exitLocked(down)
}

// exitLocked cuts the process off from disk and network at once, and keeps the
// machine down for at least the given time. Its goroutines end in the background.
func (p *process) exitLocked(down time.Duration) {
	p.m.downUntil = later(p.m.downUntil, time.Now().Add(down))
	if !p.net.dead.Swap(true) {
		p.net.exit()
		p.terminate()
		close(p.exited)
	}
}

func (m *machine) current() *process {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	return m.process
}

func (m *machine) freeSpace() int64 {
	if f := m.full.Load(); f != nil && time.Now().Before(f.until) {
		return f.free
	}
	if d := m.small.Load(); d != nil {
		return d.free.Load()
	}
	return diskSize / 2
}

// beforeIO is the vfs.Hook of a process.
func (p *process) beforeIO(op vfs.Op, name string, n int) error {
	if p.delayIO(op); p.net.dead.Load() {
		return syscall.EIO
	}
	read := op == vfs.OpRead || op == vfs.OpStat || op == vfs.OpReadDir
	if t := p.trap.Load(); t != nil && (t.reads || !read) && t.countdown.Add(-1) == 0 {
		p.degraded.Store(true)
		t.spring(op, name)
		return syscall.EIO
	}
	if op == vfs.OpWrite && p.m.freeSpace() == 0 {
		p.degraded.Store(true)
		return &vfs.ShortWrite{Written: n / 2, Err: syscall.ENOSPC}
	}
	if op == vfs.OpRemove && path.Base(name) == layout.BootFile && p.degraded.Load() {
		p.m.volumeFailed.Store(true)
	}
	if op == vfs.OpWrite && path.Ext(name) == ".log" && p.degraded.Load() {
		p.closeHole(path.Base(path.Dir(name)))
	}
	return nil
}

// closeHole notes that the process appends to a log, and so has recovered it. After a
// disk error, serving does not prove that of every log.
func (p *process) closeHole(partitionDir string) {
	p.m.w.mu.Lock()
	defer p.m.w.mu.Unlock()
	if tp, ok := layout.ParsePartitionDir(partitionDir); ok && !p.net.dead.Load() {
		delete(p.m.torn, tp)
	}
}

const diskSize = 10 << 30

// processFS is a machine's disk as one process sees it.
type processFS struct {
	vfs.FS
	m    *machine
	disk *vfs.Mem // without faults
}

func (f processFS) Free(string) (free, total int64, err error) {
	if d := f.m.small.Load(); d != nil {
		return d.measure(f.disk), smallDiskSize, nil
	}
	return f.m.freeSpace(), diskSize, nil
}

// Lock holds no lock: a machine has one live process, and the goroutines of a
// killed one must not keep the next from starting.
func (f processFS) Lock(name string) (io.Closer, error) {
	lock, err := f.FS.Lock(name)
	if err != nil {
		return nil, err
	}
	return io.NopCloser(nil), lock.Close()
}

package quorum

import (
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"barnabas/internal/sys/pacing"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

const (
	// entryMemory is what an entry occupies in memory besides its data.
	entryMemory = 160
	// keptEntries stay in memory behind a snapshot, for followers that lag a little.
	keptEntries = 128
	// hungAfter is when a member whose write does not return stops responding to heartbeats,
	// so that the leader does not count on it.
	hungAfter = 5 * time.Second
)

// disk is a member's state about its log and snapshots.
type disk struct {
	entries    *raft.MemoryStorage // those that are fsynced; it has its own lock
	jobs       chan writeJob       // capacity 1
	written    chan writeJob       // capacity 1
	queued     writeJob
	writing    bool
	writeStart time.Time
	hung       bool // the write in progress has taken longer than hungAfter

	floor        uint64 // entries up to here are dropped from memory at the next snapshot
	floorLogged  int64  // bytes applied since floor was set
	snapshotSize int64
	logged       int64 // bytes applied since the last snapshot began
	snapshotting bool
	requests     []chan struct{} // each is closed after the next snapshot attempt
	fetching     bool
	fetched      position
}

// writeJob is the work of one fsync.
type writeJob struct {
	appends []*pb.Message
	commit  bool     // the commit index must be stored, because it covers a configuration change
	rebase  position // not zero: a snapshot covers the log up to here
}

// startDisk starts the goroutine that owns the log file.
func (m *member) startDisk(c *contents, log *logWriter) {
	m.disk = disk{entries: raft.NewMemoryStorage(), jobs: make(chan writeJob, 1), written: make(chan writeJob, 1), floor: c.snapshot.At.Index, snapshotSize: c.size}
	at, state := c.snapshot.At, c.log.state
	// None of these fails on a new storage.
	_ = m.entries.ApplySnapshot(&pb.Snapshot{Metadata: &pb.SnapshotMetadata{Index: &at.Index, Term: &at.Term, ConfState: c.snapshot.Raft.proto()}})
	_ = m.entries.SetHardState(&pb.HardState{Term: &state.term, Vote: &state.vote, Commit: &state.commit})
	_ = m.entries.Append(c.log.entries)

	w := &writer{dir: m.n.dir, log: log, entries: m.entries, header: c.log.logHeader, state: state, wg: &m.wg, replaced: make(chan error, 1)}
	m.wg.Go(func() {
		defer w.close()
		for {
			select {
			case <-m.ctx.Done():
				return
			case err := <-w.replaced:
				if err != nil {
					m.stop(err)
					return
				}
				old := w.log
				w.log, w.next = w.next, nil
				m.wg.Go(func() { _ = old.f.Close() }) // which deletes it
			case job := <-m.jobs:
				if err := w.write(job); err != nil {
					m.stop(err)
					return
				}
				m.written <- job
			}
		}
	})
}

// writer is the state of the goroutine that writes the log.
type writer struct {
	dir     directory
	log     *logWriter
	entries *raft.MemoryStorage
	header  logHeader
	state   hardState
	wg      *sync.WaitGroup

	// next replaces log in the background. Until that is durable, a crash may leave either
	// one, so both get every frame.
	next     *logWriter
	replaced chan error // capacity 1
}

// close ignores errors: what matters is fsynced.
func (w *writer) close() {
	_ = w.log.f.Close()
	if w.next != nil {
		_ = w.next.f.Close()
	}
}

func (w *writer) append(entries []*pb.Entry) error {
	if w.next == nil {
		return w.log.append(w.state, entries)
	}
	other := make(chan error)
	go func() { other <- w.next.append(w.state, entries) }()
	err := w.log.append(w.state, entries)
	return errors.Join(err, <-other)
}

func (w *writer) write(job writeJob) error {
	was := w.state
	var entries []*pb.Entry
	for _, msg := range job.appends {
		if entries = append(entries, msg.Entries...); msg.Term != nil {
			w.state = hardState{msg.GetTerm(), msg.GetVote(), msg.GetCommit()}
		}
	}

	// A new commit index alone is not worth an fsync; the next frame carries it.
	if job.commit || len(entries) > 0 || w.state.term != was.term || w.state.vote != was.vote {
		if err := w.append(entries); err != nil {
			return err
		}
	}
	for _, msg := range job.appends {
		_ = w.entries.Append(msg.Entries) // never fails
	}

	if job.rebase.Index == 0 || w.next != nil { // the log may start before the snapshot until the next one
		return nil
	}
	w.header.Base = job.rebase
	c := logContent{logHeader: w.header, state: w.state}
	if last, _ := w.entries.LastIndex(); last > c.Base.Index {
		var err error
		if c.entries, err = w.entries.Entries(c.Base.Index+1, last+1, math.MaxUint64); err != nil {
			return err
		}
	}

	next, commit, err := prepareLog(w.dir.fs, w.dir.quorum(), c)
	if err != nil {
		return err
	}

	// Until the goroutine reports that the new log has durably replaced the old one, each frame goes to both, so
	// no write waits for the replacement.
	w.next = next
	w.wg.Go(func() { w.replaced <- commit() })
	return nil
}

// startWrite hands everything that is queued to the writer, if that is idle.
func (m *member) startWrite() {
	if !m.writing && (len(m.queued.appends) > 0 || m.queued.commit || m.queued.rebase.Index != 0) {
		m.jobs <- m.queued
		m.queued, m.writing, m.writeStart = writeJob{}, true, time.Now()
	}
}

func (m *member) finishWrite(job writeJob) {
	m.writing, m.hung = false, false
	for _, msg := range job.appends {
		m.deliver(msg)
	}
	if job.rebase.Index != 0 {
		m.compact(job.rebase)
	}
}

// compact drops entries from memory. It keeps those that a follower is about to need, but
// no more than about two snapshots' worth.
func (m *member) compact(at position) {
	to := at.Index - min(at.Index, keptEntries)
	if m.status.Lead == m.id {
		m.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
			if time.Since(m.heard[id]) < silence {
				to = min(to, pr.Match)
			}
		})
	}
	if m.floorLogged >= m.n.o.SnapshotBytes { // else one member's request could drop what another needs
		to = max(to, m.floor)
		m.floor, m.floorLogged = at.Index, 0
	}
	_, _ = m.entries.CreateSnapshot(at.Index, nil, nil) // only its index is sent; see startFetch
	_ = m.entries.Compact(to)                           // fails if there is nothing to drop
	m.snapshotting = false
}

// maybeSnapshot starts a snapshot if one is due or requested.
func (m *member) maybeSnapshot() {
	if m.snapshotting || len(m.requests) == 0 && m.logged < max(m.n.o.SnapshotBytes, m.snapshotSize/2) {
		return
	}
	requests := m.requests
	m.floorLogged += m.logged
	m.requests, m.logged, m.snapshotting = nil, 0, true // a failure is retried after as much log again
	h := snapshotHeader{At: m.applied, Roster: m.roster, Raft: m.conf, Epochs: slices.Clone(m.history.epochs)}
	d, snap := m.n.dir, m.n.replica.Snapshot()
	m.wg.Go(func() {
		size, err := writeSnapshot(d.fs, d.file(snapshotFile+tmpSuffix), h, snap, m.ctx.Done())
		if err == nil {
			err = publish(d.fs, d.file(snapshotFile+tmpSuffix), d.file(snapshotFile))
		}
		for _, done := range requests {
			close(done)
		}
		d.reserve()
		m.post(func() {
			if err != nil {
				m.n.log.Warn("quorum snapshot failed; the log grows until one succeeds", "err", err)
				m.snapshotting = false
				return
			}
			m.queued.rebase, m.snapshotSize = h.At, size
		})
	})
}

// startFetch copies the snapshot of a leader that no longer has the entries that this
// member needs. The member then restarts from its files, so nothing in memory survives
// the installation. Raft repeats MsgSnap until the member responds with a commit index
// that covers it.
func (m *member) startFetch(leader int32) {
	if m.fetching {
		return
	}
	m.fetching = true
	addr, quorum := m.addressOf(leader), m.roster.Quorum
	m.wg.Go(func() {
		h, err := m.n.fetchSnapshot(m.ctx, addr, quorum, m.n.dir.file(fetchedFile))
		if errors.Is(err, ErrUnsupported) {
			m.stop(err)
		}
		if err != nil && m.ctx.Err() == nil {
			m.n.log.Warn("failed to fetch the leader's snapshot", "leader", leader, "err", err)
			pacing.Sleep(m.ctx, time.Second)
		}
		m.post(func() {
			if m.fetching = false; err == nil && h.At.Index > m.applied.Index {
				m.fetched = h.At
				m.stop(errFetched)
			}
		})
	})
}

// installSnapshot replaces the snapshot of a member that has stopped.
func (m *member) installSnapshot() error {
	d := m.n.dir
	m.n.log.Info("installing the leader's snapshot", "index", m.fetched.Index, "applied", m.applied.Index)
	return publish(d.fs, d.file(fetchedFile), d.file(snapshotFile))
}

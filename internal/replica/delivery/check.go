package delivery

import (
	"context"

	"barnabas/internal/config"
	"barnabas/internal/replica"
)

// checkBytes bounds the batches that one check looks at.
const checkBytes = 64 << 10

// Check does for a group whose members do not fetch what a fetch would do: it drops the records
// that the log has deleted, and passes transaction markers, which would count as records once
// they are deleted. It also resumes the records that wait for their dead letters. start and hasLetters
// describe the stored state, and only decide whether the share partition is loaded. Check returns
// when the result is stored and counted, or ctx has ended.
func (m *Manager) Check(ctx context.Context, k Key, r *replica.Partition, start int64, hasLetters bool) {
	if !mayCheck(r) {
		return
	}
	// A group that waits for its delay has seen that its next batch is a record, so the log need not be read.
	isDue := m.isUnused(k) || start < r.Records().StartOffset() || !m.awaitsDelay(k) && skipHidden(r, start, m.o.Config(k.Group)) > start
	if !isDue && !hasLetters {
		return
	}

	p := m.hold(k, r)
	if p == nil {
		return
	}
	defer m.letGo(p)

	select {
	case <-p.loadEnded:
	case <-ctx.Done():
		return
	}
	if commit := p.passUndeliverable(); commit != nil {
		commit.Written(ctx) // a failed write is repeated
	}
}

// mayCheck reports whether r leads, and its log start offset is that of the partition (invariant 13).
func mayCheck(r *replica.Partition) bool {
	log, code := r.Leading(-1)
	if code.Err() != nil || r.WriteMode() != replica.Writable {
		return false
	}
	return log.SharedStart() >= r.Records().StartOffset()
}

// isUnused reports whether a share partition is loaded without a session. Only a write shows
// whether its offsets have been reset since.
func (m *Manager) isUnused(k Key) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.mu.groups[k.Group][k]
	return p != nil && p.users == 0
}

// hold keeps a share partition open until letGo. It returns nil if there is no memory.
func (m *Manager) hold(k Key, r *replica.Partition) *Partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.openLocked(k, r)
	if p != nil {
		p.users++
	}
	return p
}

func (m *Manager) letGo(p *Partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.leaveLocked()
}

// passUndeliverable finishes the oldest offsets that no member can get, and returns the write of that.
func (p *Partition) passUndeliverable() *Commit {
	p.reading.Lock()
	defer p.reading.Unlock()
	if !mayCheck(p.Replica) {
		return nil
	}

	a := &acquisition{c: p.config(), grow: true}
	if from, ok := p.next(a, p.Replica.Records().StartOffset()); ok {
		if end := skipHidden(p.Replica, from, a.c); end > from {
			p.takeBatch(a, from, from, end-1, true)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.loaded || p.mu.closed {
		return nil
	}
	p.mu.w.tidy()
	defer p.changedLocked()
	return p.nextCommitLocked()
}

// skipHidden returns the offset after the batches at from that are not delivered to a group. It
// reads no remote segment, and stops at an error, which a fetch reports.
func skipHidden(r *replica.Partition, from int64, c *config.Group) int64 {
	if from >= r.HighWatermark() || from < r.Log().StartOffset() {
		return from
	}
	s, err := r.Log().Read(from, checkBytes, r.LastStableOffset(), true)
	if err != nil {
		return from
	}
	defer s.Release()

	headers := headerReader{slice: s, buf: headerBuffers.Get().(*[headerChunk]byte)}
	defer headerBuffers.Put(headers.buf)
	aborts := abortIndex{log: r.Log(), from: from, limit: s.Limit}
	for pos := 0; ; {
		b, _ := headers.at(pos)
		if b == nil || b.Magic() < 2 {
			return from
		}
		if hidden, err := aborts.hides(b, max(from, b.BaseOffset()), c); err != nil || !hidden {
			return from
		}
		pos += b.Size()
		from = max(from, b.LastOffset()+1)
	}
}

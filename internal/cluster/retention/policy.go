package retention

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/sys/wakeup"
)

const (
	sharedStartsFile = ".barnabas_shared_starts"
	maxFileSize      = 64 << 20
	reviewInterval   = time.Second
)

// Options are the arguments of [NewPolicy]. All are required.
type Options struct {
	BrokerID int32
	FS       vfs.FS
	Dir      string // the first log directory
	Metadata *metadata.Cache
	// Partition returns a partition that the controller has assigned to this broker, or nil.
	Partition func(wire.TopicPartition) *replica.Partition
	Clock     *Clock
	Logger    *slog.Logger
}

// Policy is a broker's storage.RetentionPolicy.
type Policy struct {
	o      Options
	any    atomic.Bool // mu.starts is not empty; spares each fetch the lock
	saving sync.Mutex
	mu     struct {
		sync.Mutex
		starts  map[wire.TopicPartition]sharedStart
		unsaved bool
	}
}

// sharedStart describes a log that has expired records for lack of space (invariant 3), or that may never
// have had them.
type sharedStart struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	ExpiredAt int64  `json:"expired_at"` // of the latest such deletion, in ms
	// Missed is set if the log has not expired the records, but started above them when it began to follow.
	Missed bool `json:"missed,omitempty"`
}

// NewPolicy reads the shared start offsets of the previous run.
func NewPolicy(o Options) *Policy {
	p := &Policy{o: o}
	p.mu.starts = map[wire.TopicPartition]sharedStart{}
	var saved []sharedStart
	data, err := vfs.ReadFile(o.FS, p.path(), maxFileSize)
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.Logger.Warn("ignoring unreadable shared start offsets", "file", p.path(), "err", err)
	}
	for _, s := range saved {
		p.mu.starts[wire.TopicPartition{Topic: s.Topic, Partition: s.Partition}] = s
	}
	p.any.Store(len(saved) > 0)
	return p
}

func (p *Policy) path() string { return filepath.Join(p.o.Dir, sharedStartsFile) }

// TrustsClock implements storage.RetentionPolicy.
func (p *Policy) TrustsClock(now time.Time) bool { return p.o.Clock.Trusted(now) }

// Follows implements storage.RetentionPolicy. The leftover log of a replica that was
// reassigned follows nobody.
func (p *Policy) Follows(l *storage.Log) bool {
	tp := l.Partition()
	if hosted := p.o.Partition(tp); hosted != nil {
		v := hosted.View()
		if v.Role == replica.Leader { // that of a mirrored topic follows the source
			return hosted.WriteMode() != replica.Writable
		}
		return len(v.Replicas) > 1
	}
	t := p.o.Metadata.Topic(tp.Topic)
	if t == nil || t.Partition(tp.Partition) == nil {
		return true // nothing is known yet
	}
	replicas := t.Partition(tp.Partition).Replicas
	return len(replicas) > 1 && slices.Contains(replicas, p.o.BrokerID)
}

// SharedStart implements storage.RetentionPolicy.
func (p *Policy) SharedStart(l *storage.Log, start int64) int64 {
	if !p.any.Load() {
		return start
	}
	id := l.TopicID().String()
	p.mu.Lock()
	defer p.mu.Unlock()
	if s, ok := p.mu.starts[l.Partition()]; ok && s.TopicID == id {
		return min(s.Offset, start)
	}
	return start
}

// KeepSharedStart implements storage.RetentionPolicy. If the file cannot be written the
// deletion goes ahead, since it frees space, and Run tries again.
func (p *Policy) KeepSharedStart(l *storage.Log, start int64) { p.keep(l, sharedStart{Offset: start}) }

// KeepLeadersStart implements storage.RetentionPolicy.
func (p *Policy) KeepLeadersStart(l *storage.Log, start int64) {
	p.keep(l, sharedStart{Offset: start, Missed: true})
}

// keep adds an entry for a log, or merges s into the one that it has, and saves the file.
func (p *Policy) keep(l *storage.Log, s sharedStart) {
	tp := l.Partition()
	s.Topic, s.TopicID, s.Partition = tp.Topic, l.TopicID().String(), tp.Partition
	s.ExpiredAt = p.o.Clock.o.Now().UnixMilli()

	p.mu.Lock()
	if old, ok := p.mu.starts[tp]; ok && old.TopicID == s.TopicID {
		s.Offset, s.Missed = min(s.Offset, old.Offset), s.Missed || old.Missed
	}
	p.setLocked(tp, &s)
	p.mu.Unlock()

	if err := p.save(); err != nil {
		p.o.Logger.Warn("saving shared start offsets failed; retrying", "file", p.path(), "err", err)
	}
}

// RaiseSharedStart implements storage.RetentionPolicy.
func (p *Policy) RaiseSharedStart(l *storage.Log, offset int64) {
	if !p.any.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if s, ok := p.mu.starts[l.Partition()]; ok && offset > s.Offset {
		s.Offset = offset
		p.setLocked(l.Partition(), &s)
	}
}

// setLocked replaces an entry, or removes it if s is nil.
func (p *Policy) setLocked(tp wire.TopicPartition, s *sharedStart) {
	if delete(p.mu.starts, tp); s != nil {
		p.mu.starts[tp] = *s
	}
	p.mu.unsaved = true
	p.any.Store(len(p.mu.starts) > 0)
}

func (p *Policy) save() (err error) {
	p.saving.Lock()
	defer p.saving.Unlock()
	p.mu.Lock()
	unsaved, list := p.mu.unsaved, slices.Collect(maps.Values(p.mu.starts))
	p.mu.unsaved = false
	p.mu.Unlock()
	switch {
	case !unsaved:
	case len(list) > 0:
		data, _ := json.Marshal(list) // these types cannot fail
		err = vfs.WriteFileAtomic(p.o.FS, p.path(), data, 0o644, true)
	default:
		if err = p.o.FS.Remove(p.path()); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.unsaved = p.mu.unsaved || err != nil
	return err
}

// Run removes the entries that have served their purpose, and keeps the file current,
// until ctx ends.
func (p *Policy) Run(ctx context.Context, logs *storage.Manager) {
	for ctx.Err() == nil {
		pacing.Sleep(ctx, wakeup.Until(reviewInterval))
		p.mu.Lock()
		starts := maps.Clone(p.mu.starts)
		p.mu.Unlock()
		for tp, s := range starts {
			p.review(logs, tp, s)
		}
		_ = p.save() // repeated at the next tick; KeepSharedStart has logged a failure that matters
	}
}

func (p *Policy) review(logs *storage.Manager, tp wire.TopicPartition, s sharedStart) {
	next := s
	// A clock that was far ahead at the deletion must not hold up expiredSince for as long.
	next.ExpiredAt = min(s.ExpiredAt, p.o.Clock.o.Now().UnixMilli())
	l, ok := logs.Log(tp)
	gone := !ok || l.TopicID().String() != s.TopicID
	// While space is low, a deletion may be in progress that has not raised the start yet.
	reached := !gone && !l.LowOnSpace() && s.Offset >= l.StartOffset()
	hosted := p.o.Partition(tp)
	leads := !gone && hosted != nil && hosted.View().Role == replica.Leader
	if leads && p.expiredSince(l, next.ExpiredAt) {
		next.Offset = max(s.Offset, l.StartOffset())
	}
	p.mu.Lock()
	switch {
	case p.mu.starts[tp] != s: // it has changed meanwhile
	case gone || reached:
		p.setLocked(tp, nil)
	case next != s:
		p.setLocked(tp, &next)
	}
	p.mu.Unlock()
	if next.Offset > s.Offset {
		hosted.StartMoved()
	}
}

// expiredSince reports whether a leader would by now have deleted the records that its log
// lost at a time, with its current settings. Their timestamps are gone, but were earlier.
func (p *Policy) expiredSince(l *storage.Log, at int64) bool {
	c, now := l.Config(), p.o.Clock.o.Now()
	bySize := c.RetentionBytes >= 0 && l.Size() >= c.RetentionBytes
	byTime := c.RetentionMs >= 0 && now.UnixMilli()-at > c.RetentionMs && p.TrustsClock(now)
	return c.Delete && (bySize || byTime)
}

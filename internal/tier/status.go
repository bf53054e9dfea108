package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/sys/prose"
)

const (
	slowTransfer = 5 * time.Minute // how long a segment may wait for its upload or verification before that is a problem
	readProblem  = 5 * time.Minute // how long a failed download is one, unless a retry succeeds
)

// Stats describes tiering on one broker.
type Stats struct {
	Problems     int   // the store, the deletion of topics and each partition count once
	PendingBytes int64 // of closed segments that leaders have yet to upload
	CacheBytes   int64

	UploadedBytes, DownloadedBytes, RepairedSegments int64 // since startup
}

// Stats returns the current values. m may be nil.
func (m *Manager) Stats() Stats {
	if m == nil {
		return Stats{}
	}
	s := Stats{CacheBytes: m.chunks.size() + m.indexes.size(),
		UploadedBytes: m.uploaded.Load(), DownloadedBytes: m.downloaded.Load(), RepairedSegments: m.repaired.Load()}
	s.Problems, _ = m.Problems()
	for _, l := range m.logs.Range {
		s.PendingBytes += l.(*Log).pendingBytes()
	}
	return s
}

// Problems counts what fails or lags, and returns the most general of it. m may be nil.
func (m *Manager) Problems() (count int, first error) {
	if m == nil {
		return 0, nil
	}
	add := func(err error) {
		if count++; first == nil {
			first = err
		}
	}
	var fenced *error
	if err := m.fenced(); err != nil && !errors.Is(err, errChanging) {
		fenced = &err
	}
	store := cmp.Or(m.storeErr.Load(), fenced, m.heartbeatErr.Load())
	for _, err := range []*error{store, m.deletionErr.Load()} {
		if err != nil {
			add(*err)
		}
	}
	for _, value := range m.logs.Range {
		l := value.(*Log)
		if err := l.Problem(); err != nil {
			add(fmt.Errorf("%s: %w", l.p.TopicPartition, err))
		}
	}
	return count, first
}

// Problem returns why the partition's uploads, deletions or downloads fail or lag, or nil.
func (l *Log) Problem() error {
	if err := l.taskErr.Load(); err != nil {
		return *err
	}
	s := l.state.Load()
	l.mu.Lock()
	defer l.mu.Unlock()
	if f := l.mu.failedRead; f.err != nil && f.start == s.Start && time.Since(f.at) < readProblem {
		return f.err
	}

	for kind, since := range l.mu.behindSince {
		if !since.IsZero() && time.Since(since) > slowTransfer {
			return fmt.Errorf("%s have been behind for %s; check the store, "+
				"remote.log.manager.copy.max.bytes.per.second and remote.log.manager.thread.pool.size",
				transferNames[kind], prose.Duration(time.Since(since).Round(time.Second)))
		}
	}
	return nil
}

// transfer is a kind of work that a leader can be behind with.
type transfer int

const (
	uploading transfer = iota
	verifying
)

var transferNames = [...]string{uploading: "uploads", verifying: "verifications of uploaded segments"}

// setBehind takes the context of a leader's round.
func (l *Log) setBehind(ctx context.Context, kind transfer, behind bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	// The replica may be a follower by now, whose rounds would never clear the time.
	if ctx.Err() != nil {
		return
	}

	if !behind {
		l.mu.behindSince[kind] = time.Time{}
	} else if l.mu.behindSince[kind].IsZero() {
		l.mu.behindSince[kind] = time.Now()
	}
}

// failedRead is the last download that failed.
type failedRead struct {
	key   cacheKey
	start int64 // the log start offset then; once it has risen, the object may have expired
	at    time.Time
	err   error
}

func (l *Log) noteRead(key cacheKey, start int64, err error) {
	l.mu.Lock()
	previous := l.mu.failedRead
	if err != nil || key == previous.key || !isDamage(previous.err) {
		l.mu.failedRead = failedRead{key, start, time.Now(), err}
	}
	l.mu.Unlock()
	repeated := previous.err != nil && time.Since(previous.at) < readProblem
	if err != nil && !repeated && l.m.ctx.Err() == nil {
		l.m.events.Warn("reading remote records failed", "partition", l.p.TopicPartition.String(), "err", err)
	}
}

// pendingBytes counts all closed segments while the catalog is unknown.
func (l *Log) pendingBytes() (bytes int64) {
	if !l.leads() || l.local.Config().RemoteCopyDisable {
		return 0
	}
	var uploaded, previous int64
	if s := l.state.Load(); s != nil {
		uploaded = s.End
	}
	for base, size := range l.local.SegmentSizes {
		if base > uploaded {
			bytes += previous
		}
		previous = size
	}
	return bytes
}

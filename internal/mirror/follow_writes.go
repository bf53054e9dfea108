package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/pacing"
)

// After a drill both clusters have records that the other lacks, exactly as after a failover. Only
// the clients show which of the two is in use, so follow does not truncate topics that get writes.

const (
	writesCommand = "mirror.writes"
	// writesWindow is how long the leaders watch for writes.
	writesWindow = 2 * time.Second
)

// checkNoWrites returns an error if a leader sees a producer write to one of the topics within writesWindow.
// It ignores the topic of schemas, and leaders that do not respond.
func (m *Manager) checkNoWrites(ctx context.Context, topics []namedTopic) error {
	topics = omit(topics, func(t namedTopic) bool { return t.Name == wire.SchemasTopic }) // the registry writes by itself
	// A leader that does not respond must not prevent a failback.
	written, _ := askAll[string](ctx, m, writesCommand, split(topics)...)
	if len(written) == 0 {
		return nil
	}
	return fmt.Errorf("the command changed nothing: producers are writing to this cluster (%s). If the clients use "+
		"it, run `mirror follow` on the other one instead. Otherwise stop those producers first",
		joinSome(slices.Compact(slices.Sorted(slices.Values(written)))))
}

// serveWrites returns the topics of which a partition led here gets records within writesWindow.
func (a *Agent) serveWrites(ctx context.Context, topics []namedTopic) (written []string, err error) {
	ends := map[*storage.Log]int64{}
	for _, t := range topics {
		for _, p := range a.led(t.Name, state.TopicNode{ID: t.ID}) {
			ends[p.Log()] = p.Log().EndOffset()
		}
	}
	if len(ends) == 0 || !pacing.Sleep(ctx, writesWindow) {
		return nil, ctx.Err()
	}
	for log, end := range ends {
		if hasRecordsFrom(log, end) {
			written = append(written, log.Partition().Topic)
		}
	}
	return written, nil
}

// hasRecordsFrom reports whether a log has a producer's records at or after an offset. It ignores markers, since
// the transactions of stopped producers are aborted later. It returns false if a read fails, or if the offset is
// below the local log start offset.
func hasRecordsFrom(log *storage.Log, offset int64) bool {
	for offset < log.EndOffset() {
		header, _ := batchHeader(log, offset) // storage logs its errors
		if header == nil {
			return false
		}
		if !header.Control() {
			return true
		}
		offset = header.NextOffset()
	}
	return false
}

// batchHeader returns the header of the first batch that ends at or after an offset. It returns nil if there
// is none, or if the offset is below the local log start offset.
func batchHeader(log *storage.Log, offset int64) (record.Batch, error) {
	if offset < log.StartOffset() {
		return nil, nil
	}
	slice, err := log.Read(offset, 1, log.EndOffset(), true)
	defer slice.Release()
	if err != nil || slice.Len < record.BatchHeaderSize {
		return nil, err
	}
	header := make([]byte, record.BatchHeaderSize)
	if n, err := slice.ReadAt(header, 0); n < len(header) {
		return nil, err
	}
	return header, nil
}

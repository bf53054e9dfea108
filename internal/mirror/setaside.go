package mirror

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/setaside"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/vfs"
)

// A drill sets aside the records after its cut, which the link copies again, and its own final markers.
// Such files have nothing to restore. They get the mark of uncommitted records, which ends their warning (invariant 14).

const (
	longestReviewPause = 10 * time.Minute
	// maxMarkerSize keeps a corrupt length from causing a large allocation.
	maxMarkerSize = 1 << 10
)

// reviewSetAside examines this broker's set-aside files soon after each change of a link, and then ever more rarely.
func (a *Agent) reviewSetAside() {
	var reviewed int64 // the zxid of the state
	var pause time.Duration
	for pacing.SleepOrWake(a.ctx, pause, a.review) && pacing.Sleep(a.ctx, syncInterval) {
		current := a.state()
		pause = pacing.DoubleFrom(pause, syncInterval, longestReviewPause)
		if current.Zxid != reviewed {
			reviewed = current.Zxid
			pause = 0
		}

		logs := a.o.Broker.Storage
		if len(current.Topics) == 0 || logs.SetAsideStats().Files == 0 {
			continue
		}
		for _, dir := range logs.OnlineDirs() {
			for id, paths := range unmarkedTruncations(a.o.Broker.FS, dir) {
				a.markIfRedundant(current, id, paths)
			}
		}
	}
}

// truncationID is what the files of one truncation have in common.
type truncationID struct {
	wire.TopicPartition
	at int64 // ms
}

// unmarkedTruncations returns the paths of a log directory's set-aside files that are neither marked nor held.
func unmarkedTruncations(fsys vfs.FS, dir string) map[truncationID][]string {
	entries, _ := fsys.ReadDir(dir) // storage reports a failed directory
	present := map[string]bool{}
	for _, e := range entries {
		present[e.Name()] = true
	}

	paths := map[truncationID][]string{}
	for _, e := range entries {
		f, isSetAside := layout.ParseSetAsideName(filepath.Join(dir, e.Name()))
		if isSetAside && !f.Held && !present[setaside.MarkerOf(e.Name())] {
			id := truncationID{f.Partition, f.Time.UnixMilli()}
			paths[id] = append(paths[id], f.Path)
		}
	}
	return paths
}

// markIfRedundant marks the files of a truncation as uncommitted if they have nothing to restore, which ends
// their warning. It marks none unless all are redundant, since a transaction can span them. It considers only
// partitions hosted here that a link is filling or has filled, and no truncation from after the topic became
// writable.
func (a *Agent) markIfRedundant(current *state.Tree, id truncationID, paths []string) {
	t, mirrored := current.Topics[id.Topic]
	whileWritable := t.State == Finished && id.at > t.Writable
	log, hosted := a.o.Broker.Storage.Log(id.TopicPartition)
	if !mirrored || whileWritable || !hosted {
		return
	}

	inLog := func(header record.Batch) bool {
		local, err := batchHeader(log, header.BaseOffset())
		if err != nil || plan.CompareBatches(header, local) != plan.Identical {
			return false
		}

		// A truncation writes its file first, so a batch of the same epoch may be about to leave the log.
		return local.LeaderEpoch() > header.LeaderEpoch() && local.NextOffset() <= log.HighWatermark()
	}
	fsys := a.o.Broker.FS
	if slices.ContainsFunc(paths, func(path string) bool { return !isRedundant(a.ctx, fsys, path, inLog) }) {
		return
	}

	for _, path := range paths {
		_ = setaside.MarkUncommitted(fsys, path) // the warning stays until the next review
	}
}

// isRedundant reports whether each batch of a file is in the log or is an abort marker, as all final markers are.
// A file that cannot be read is not redundant.
func isRedundant(ctx context.Context, fsys vfs.FS, path string, inLog func(header record.Batch) bool) bool {
	file, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return false
	}

	header := make(record.Batch, record.BatchHeaderSize)
	var pos int64
	for pos < size && ctx.Err() == nil {
		n, _ := file.ReadAt(header, pos)
		if n < len(header) || header.Magic() != 2 || header.Size() < len(header) {
			return false
		}
		if !isAbortMarker(file, pos, header) && !inLog(header) {
			return false
		}
		pos += int64(header.Size())
	}
	return pos == size
}

func isAbortMarker(file vfs.File, pos int64, header record.Batch) bool {
	if !header.Control() || header.Size() > maxMarkerSize {
		return false
	}

	batch := make(record.Batch, header.Size())
	if n, _ := file.ReadAt(batch, pos); n < len(batch) || batch.Check() != nil {
		return false
	}
	marker, err := producerstate.ReadMarker(batch)
	return err == nil && marker.Kind == producerstate.Abort
}

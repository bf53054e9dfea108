package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/sys/semaphore"
)

// verifyWorkers is how many partitions Verify reads at a time.
const verifyWorkers = 8

// Verification is the result of reading one backup.
type Verification struct {
	Name    string      `json:"name"`
	Time    time.Time   `json:"time,omitzero"` // of the snapshot whose records were read
	Objects int         `json:"objects"`
	Bytes   int64       `json:"bytes"`
	Bad     []BadObject `json:"bad_objects"`
	// Warnings say why a restore of the cluster would not be exact.
	Warnings []string `json:"warnings,omitempty"`
	Error    string   `json:"error,omitempty"` // why it could not be read to the end
}

// BadObject is an object that is corrupt, or offsets for which there is none.
type BadObject struct {
	Key       string `json:"key,omitempty"`   // empty if it is missing
	Topic     string `json:"topic,omitempty"` // empty for a snapshot, or the index of a pack
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	End       int64  `json:"end_offset"`
}

func (b BadObject) String() string {
	if b.Topic == "" {
		return b.Key + " is corrupt"
	}
	offsets := fmt.Sprintf("%s-%d, offsets %d to %d", b.Topic, b.Partition, b.First, b.End-1)
	if b.Key == "" {
		return offsets + ": the object is missing"
	}
	return fmt.Sprintf("%s: %s is corrupt", offsets, b.Key)
}

// Verify reads all snapshots of the backups in the store, and every chunk that the selected
// snapshot or its cut needs. It leaves out the backups that began after the selected time, unless
// all did. It needs no cluster, and writes nothing.
func (s *Settings) Verify(ctx context.Context, selection Selection) (results []Verification, err error) {
	found, err := s.find(ctx, selection)
	someReachBack := !selection.Time.IsZero() && slices.ContainsFunc(found, func(c candidate) bool { return c.err == nil })
	for _, c := range found {
		v := &verifier{archive: c.archive}
		v.mu.result = Verification{Name: c.name, Bad: []BadObject{}}
		v.mu.seen = map[BadObject]bool{}
		failure := v.run(ctx, &c, selection.Time)
		if someReachBack && errors.Is(failure, errNoSnapshot) && len(v.mu.result.Bad) == 0 {
			continue
		}
		if failure != nil {
			v.mu.result.Error = failure.Error()
		}
		slices.SortFunc(v.mu.result.Bad, func(a, b BadObject) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.First, b.First))
		})
		results = append(results, v.mu.result)
	}
	return results, err
}

// verifier reads one backup. verifier.run owns its workers.
type verifier struct {
	*archive
	mu struct {
		sync.Mutex
		result Verification
		seen   map[BadObject]bool // a snapshot and its cut can need the same object
	}
}

func (v *verifier) run(ctx context.Context, c *candidate, limit time.Time) error {
	for _, l := range c.all {
		data, err := v.readSealed(ctx, l.seq)
		switch {
		case errors.Is(err, bucket.ErrNotFound): // it has expired since the listing
		case errors.Is(err, errCorrupt):
			v.note(0, &BadObject{Key: snapshotKey(l.seq)})
		case err != nil:
			return err
		default:
			v.note(len(data), nil)
		}
	}
	if c.err != nil {
		return c.err
	}
	if err := bucket.Verify(ctx, v.store, c.snapshot.ClusterID); err != nil { // as a restore does
		return err
	}
	point, err := v.pointAt(ctx, c.all, limit)
	if err != nil {
		return err
	}
	v.mu.result.Time = c.snapshot.Time
	v.mu.result.Warnings = inexactness(point, c.snapshot)

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var workers sync.WaitGroup
	slots := semaphore.New(verifyWorkers)
	for _, id := range slices.Sorted(maps.Keys(c.snapshot.Topics)) {
		t := c.snapshot.Topics[id]
		for i, p := range t.Partitions {
			copies := []logCopy{p.Copy}
			if point != nil && point.Topics[id] != nil && i < len(point.Topics[id].Partitions) {
				copies = append(copies, point.Topics[id].Partitions[i].Copy)
			}
			slots.Take()
			workers.Go(func() {
				defer slots.Release()
				if err := v.checkPartition(ctx, id, BadObject{Topic: t.Name, Partition: int32(i)}, copies); err != nil {
					cancel(err)
				}
			})
		}
	}
	workers.Wait()
	if slices.ContainsFunc(v.mu.result.Bad, func(bad BadObject) bool { return bad.Key == "" }) {
		for _, key := range v.chunks.corrupt { // nothing says which chunks they held
			v.note(0, &BadObject{Key: key})
		}
	}
	return context.Cause(ctx)
}

// inexactness returns the warnings of a Verification. point may be nil.
func inexactness(point, selected *snapshot) []string {
	switch {
	case slices.Contains(selected.Restoring, wholeCluster):
		return []string{"its cluster was itself being restored, so it holds only a part"}
	case point == nil || !point.completesCut():
		return []string{"it has no complete cut, so a restore may tear transactions and skip work"}
	case point.hasPartialCopies():
		return []string{"some topics were being mirrored or restored, so a restore may tear their transactions"}
	case checkPoint(point, selected, false) != nil:
		return []string{"its last complete cut is from " + point.Point.Time.UTC().Format(TimeFormat) +
			", and it has much newer records"}
	}
	return nil
}

// checkPartition reads each chunk of the copies once. where names the partition.
func (v *verifier) checkPartition(ctx context.Context, topicID string, where BadObject, copies []logCopy) error {
	id, read := partitionID{topicID, int(where.Partition)}, map[chunk]bool{}
	for _, c := range copies {
		for moves := 0; ; moves++ {
			extents, err := v.chunks.locate(ctx, id, &c, c.Start, moves > 0)
			if err == nil {
				err = v.checkExtents(ctx, where, extents, read)
			}
			if errors.Is(err, bucket.ErrNotFound) && moves < maxMoves { // it has moved or expired since the listing
				continue
			} else if err != nil {
				return err
			}
			for _, hole := range holes(extents, c.Start, c.End) {
				v.note(0, &BadObject{"", where.Topic, where.Partition, hole.Start, hole.End})
			}
			break
		}
	}
	return nil
}

// checkExtents reads the chunks that are not in read, and adds them. It goes on after one that is gone.
func (v *verifier) checkExtents(ctx context.Context, where BadObject, extents []extent, read map[chunk]bool) (gone error) {
	for _, e := range extents {
		if read[e.chunk.chunk] {
			continue
		}
		data, err := e.chunk.read(ctx, v.store)
		switch {
		case errors.Is(err, bucket.ErrNotFound):
			gone = err
			continue
		case errors.Is(err, errCorrupt):
			v.note(0, &BadObject{e.chunk.object(), where.Topic, where.Partition, e.first, e.end})
		case err != nil:
			return err
		default:
			v.note(len(data), nil)
		}
		read[e.chunk.chunk] = true
	}
	return gone
}

// holes returns the parts of [start, end) that no extent has.
func holes(extents []extent, start, end int64) (missing []span) {
	for _, e := range extents {
		if upTo := min(e.first, end); upTo > start {
			missing = append(missing, span{start, upTo})
		}
		start = max(start, e.end)
	}
	if start < end {
		missing = append(missing, span{start, end})
	}
	return missing
}

// note counts an object. bad is nil if it is intact.
func (v *verifier) note(bytes int, bad *BadObject) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if bad == nil {
		v.mu.result.Objects++
		v.mu.result.Bytes += int64(bytes)
	} else if !v.mu.seen[*bad] {
		v.mu.seen[*bad] = true
		v.mu.result.Bad = append(v.mu.result.Bad, *bad)
	}
}

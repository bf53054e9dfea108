package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/protocol/command"
)

const (
	// minPackedPartitions is how many partitions a broker must lead to write packs. The requests for
	// fewer cost little.
	minPackedPartitions = 16
	// maxPackTime bounds how long a leader reads for one pack, and maxPackedWait how long it waits for
	// the tiered records of one partition.
	maxPackTime   = 5 * time.Second
	maxPackedWait = 100 * time.Millisecond
	// packRequestBytes leaves room for the fields of a packRequest beside its partitions.
	packRequestBytes = command.MaxRequest - 4<<10
)

// packRequest asks a leader to write one pack, for those of the partitions whose new records fit into one small
// chunk.
type packRequest struct {
	Backup      string
	Seq         int64
	Time        time.Time
	MaxBytes    int
	Partitions  []uploadRequest
	Fingerprint string `json:",omitzero" since:"4"` // as in each of them
}

// packResponse is for the first partitions of the request, and at least for one. Those with a nil
// entry are unchanged, and need an uploadRequest.
type packResponse []*uploadResponse

// servePack stores the small chunks of many partitions as one object, so that they cost one write.
func (s *Service) servePack(ctx context.Context, q packRequest) (packResponse, error) {
	store, err := s.storeForUpload(q.Backup, q.Fingerprint)
	if err != nil {
		return nil, err
	}

	// The response may cover only the first partitions, which bounds the memory and time of one request. The
	// controller asks again for the rest.
	var responses packResponse
	var chunks []loaded
	size, deadline := 0, time.Now().Add(maxPackTime)
	for _, r := range q.Partitions {
		response, k := s.uploadSmall(ctx, r)
		responses = append(responses, response)
		if k != nil {
			chunks = append(chunks, store.sealIfDue(*k))
			size += len(k.data)
		}
		if size >= q.MaxBytes || time.Now().After(deadline) {
			break
		}
	}

	// A response counts only once its chunk is stored, so a failed write fails the whole request.
	if len(chunks) > 0 {
		if err := s.writeChunks(ctx, store, q, chunks); err != nil {
			return nil, err
		}
	}

	// These partitions are complete, so the cleaner need not keep their tombstones and markers any longer.
	for i, response := range responses {
		if response != nil {
			s.noteCopying(q.Partitions[i].TopicPartition, false)
		}
	}
	return responses, nil
}

// uploadSmall returns a nil response unless the partition is complete with at most one small chunk.
// It drops errors, because a partition without a response gets a request of its own, which reports them.
func (s *Service) uploadSmall(ctx context.Context, r uploadRequest) (*uploadResponse, *loaded) {
	ctx, cancel := context.WithTimeout(ctx, maxPackedWait)
	defer cancel()

	r.MaxBytes = maxPackedBytes
	response, k, err := s.upload(ctx, r, nil)
	if err != nil || response.More || (k != nil && len(k.data) >= maxPackedBytes) {
		return nil, nil
	}
	return &response, k
}

// writeChunks checks the store's mark, and stores the chunks as a pack. A single chunk becomes an object of its own.
func (s *Service) writeChunks(ctx context.Context, store *keyedStore, q packRequest, chunks []loaded) error {
	if err := s.verifyForUpload(ctx, store, q.Partitions[0]); err != nil {
		return err
	}

	if len(chunks) == 1 {
		return chunks[0].write(ctx, store)
	}
	return writePack(ctx, store, &pack{seq: q.Seq, time: q.Time}, chunks)
}

// packTasks has a leader pack its small chunks, and returns the tasks that still need upload requests in this round. It
// packs nothing for fewer than minPackedPartitions tasks, or if some broker may not support packs.
func (r *round) packTasks(ctx context.Context, leader int32, tasks []*task) []*task {
	// A cut needs the support of all brokers, so it shows that none runs a release that cannot read packs.
	allSupportPacks := r.pending != nil || (r.last.Point != nil && !r.withoutCuts)
	if !allSupportPacks || len(tasks) < minPackedPartitions {
		return tasks
	}

	// The batches share no task, and each worker writes only its own element of remaining, so they need no lock.
	// inParallel returns after all workers have ended. A failure is recorded in the state of its tasks.
	batches := splitTasks(tasks)
	remaining := make([][]*task, len(batches))
	_ = inParallel(firstRequests, len(batches), func(i int) error {
		remaining[i] = r.packBatch(ctx, leader, batches[i])
		return nil
	})
	return slices.Concat(remaining...)
}

// splitTasks copies each task's state into its request, and returns batches that fit into one command each. A request
// that is too large by itself gets a batch of its own.
func splitTasks(tasks []*task) (batches [][]*task) {
	first, size := 0, 0
	for i, t := range tasks {
		t.request.State = *t.state
		encoded, _ := json.Marshal(t.request) // command.Call reports an error
		if size+len(encoded) >= packRequestBytes && i > first {
			batches = append(batches, tasks[first:i])
			first = i
			size = 0
		}
		size += len(encoded) + len(",")
	}
	return append(batches, tasks[first:])
}

// packBatch sends pack requests for one batch of splitTasks, and returns the tasks that still need upload requests of
// their own in this round.
func (r *round) packBatch(ctx context.Context, leader int32, tasks []*task) (remaining []*task) {
	q := packRequest{Backup: r.archive.name, Seq: r.next.Seq, Time: r.next.Time, MaxBytes: chunkBytes, Fingerprint: r.fingerprint}
	for _, t := range tasks {
		q.Partitions = append(q.Partitions, t.request)
		q.MaxBytes = min(q.MaxBytes, t.request.MaxBytes)
	}

	for len(tasks) > 0 {
		if !slices.ContainsFunc(tasks, func(t *task) bool { return !r.postpones(t) }) {
			r.unfinished.Store(true)
			break
		}

		var responses packResponse
		err := r.callLeader(ctx, leader, packCommand, q, &responses)
		if errors.Is(err, command.ErrUnsupported) {
			return append(remaining, tasks...)
		}
		if err == nil && (len(responses) == 0 || len(responses) > len(tasks)) {
			err = fmt.Errorf("it responded for %d of %d partitions", len(responses), len(tasks))
		}

		// These tasks are not returned for requests of their own. They keep their previous copy (invariant 4), and
		// the pacing ends, so that the next round comes soon.
		if err != nil {
			r.pace.hurried.Store(true)
			for _, t := range tasks {
				t.state.Problem = fmt.Sprintf("broker %d: %v", leader, err)
			}
			break
		}

		for i, response := range responses {
			if response == nil {
				remaining = append(remaining, tasks[i])
				continue
			}
			r.pace.observe(*response)
			if tasks[i].apply(*response) { // a deletion awaits it, and it has reached only the cut
				remaining = append(remaining, tasks[i])
			}
		}

		// The leader has responded for the first tasks only. MaxBytes starts small if a partition had a problem in
		// the last round, and grows with each success.
		tasks = tasks[len(responses):]
		q.Partitions = q.Partitions[len(responses):]
		q.MaxBytes = min(2*q.MaxBytes, chunkBytes)
	}
	return remaining
}

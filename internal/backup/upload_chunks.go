package backup

import (
	"context"
	"errors"
	"sync"
	"time"

	"barnabas/internal/sys/semaphore"
)

const (
	// By default a broker uploads uploadsPerCore chunks for each core, within 1/uploadMemoryShare of its memory.
	uploadsPerCore    = 2
	uploadMemoryShare = 8
	minDefaultUploads = 4
	maxDefaultUploads = 32
	// maxSlotTime frees the slot of a chunk whose disk hangs, so that the logs on other disks are still copied.
	maxSlotTime = time.Minute
)

// concurrentUploads returns backup.concurrent.uploads if that is positive, and otherwise a default by cores and
// memory. The default is at least minDefaultUploads, even if that exceeds the share of memory.
func concurrentUploads(configured, cores int, memoryLimit int64) int {
	if configured > 0 {
		return configured
	}

	fitting := int(min(memoryLimit/uploadMemoryShare/chunkBytes, maxDefaultUploads))
	return max(min(uploadsPerCore*cores, fitting), minDefaultUploads)
}

// acquireSlot takes one of the slots that limit the chunks which a broker's upload requests have in memory. Requests
// get slots in turn. A slot is freed after maxSlotTime even if release has not been called.
func acquireSlot(ctx context.Context, slots semaphore.Semaphore) (release func(), err error) {
	if slots.Acquire(ctx) != nil {
		return nil, context.Cause(ctx)
	}

	free := sync.OnceFunc(slots.Release)
	overdue := time.AfterFunc(maxSlotTime, free)
	return func() {
		overdue.Stop()
		free()
	}, nil
}

// chunkBuffers passes the memory of stored chunks to the next ones. Fresh pages cost more than the read.
var chunkBuffers = sync.Pool{New: func() any { return new([]byte) }}

// chunkWriter stores the chunks of one request concurrently. The request's goroutine owns it.
type chunkWriter struct {
	store   *keyedStore
	verify  func() error // checks the store's mark; nil once it has
	fail    context.CancelCauseFunc
	writing sync.WaitGroup
}

// start stores a chunk in the background, and takes ownership of its buffer and its slot. It checks the store's mark
// before the first chunk. A failure cancels the whole request.
func (w *chunkWriter) start(ctx context.Context, k *loaded, release func()) {
	if w.verify != nil {
		if err := w.verify(); err != nil {
			release()
			w.fail(err)
			return
		}
		w.verify = nil
	}

	w.writing.Go(func() {
		defer release()

		stored := w.store.sealIfDue(*k)
		if err := stored.write(ctx, w.store); err != nil { // the HTTP client may still be reading the buffer
			w.fail(err)
			return
		}

		chunkBuffers.Put(&stored.data)
	})
}

// serveUpload uploads the next chunks of a partition that this broker leads, and responds once all are stored. A
// problem of the partition is reported in the response's state, and a failure of the store as an error.
func (s *Service) serveUpload(ctx context.Context, r uploadRequest) (uploadResponse, error) {
	store, err := s.storeForUpload(r.Backup, r.Fingerprint)
	if err != nil {
		return uploadResponse{}, err
	}

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	w := &chunkWriter{store: store, fail: fail}
	w.verify = func() error { return s.verifyForUpload(ctx, w.store, r) }

	response := s.readChunks(ctx, r, w)

	// Invariant 12.
	w.writing.Wait()
	if err := context.Cause(ctx); err != nil {
		return uploadResponse{}, err
	}

	s.noteCopying(r.TopicPartition, response.More)
	response.Uploads = cap(s.uploads)
	return response, nil
}

// readChunks passes consecutive chunks to w. Each is checked as if it had a request of its own.
func (s *Service) readChunks(ctx context.Context, r uploadRequest, w *chunkWriter) (response uploadResponse) {
	bytes := 0
	expiring := false
	for range max(r.Chunks, 1) {
		release, err := acquireSlot(ctx, s.uploads)
		if err != nil {
			break
		}

		var k *loaded
		response, k = s.readChunk(ctx, r)
		if k == nil {
			release()
			break
		}

		bytes += len(k.data)
		expiring = expiring || response.Expiring
		w.start(ctx, k, release)
		if !response.More || ctx.Err() != nil {
			break
		}

		r.State = response.State
		r.Target = response.Target
		if r.Chunks > 1 { // after a single chunk, only its success holds the cleaner back
			s.noteCopying(r.TopicPartition, true)
		}
	}

	response.Bytes = bytes
	response.Expiring = expiring
	return response
}

// readChunk reads a partition's next chunk, if any, into a pooled buffer. After a failure, the response has the
// request's state, with the cause in Void or State.Problem.
func (s *Service) readChunk(ctx context.Context, r uploadRequest) (uploadResponse, *loaded) {
	buffer := chunkBuffers.Get().(*[]byte)
	response, k, err := s.upload(ctx, r, *buffer)
	if k == nil {
		chunkBuffers.Put(buffer)
	}

	if errors.As(err, new(voidError)) { // the partition goes on without the cut
		response = uploadResponse{State: r.State, Target: -1, More: true, Void: err.Error()}
	} else if err != nil {
		response = uploadResponse{State: r.State}
		response.State.Problem = err.Error()
	}
	return response, k
}

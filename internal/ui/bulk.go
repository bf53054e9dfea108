package ui

import (
	"context"
	"net/http"
)

var errBusy = &problem{http.StatusTooManyRequests, "The UI is busy with other downloads and replays.", "Try again in a moment."}

// inBulk is for a request that reads many records. It rejects one beyond maxBulkRequests: waiting
// requests would take all of maxRequests, and hold up other people's pages.
func inBulk(handle handler) handler {
	return func(r *request) (any, error) {
		if !r.server.bulk.TryTake() {
			return nil, errBusy
		}
		defer r.server.bulk.Release()

		return handle(r)
	}
}

// awaitBulk gives a canceled replay a moment to commit what it has sent, before the process ends.
func (s *Server) awaitBulk() {
	ctx, cancel := context.WithTimeout(context.Background(), detailTimeout)
	defer cancel()

	for range maxBulkRequests {
		if s.bulk.Acquire(ctx) == nil {
			defer s.bulk.Release()
		}
	}
}

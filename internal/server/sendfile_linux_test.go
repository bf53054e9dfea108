package server

import (
	"path/filepath"
	"sync/atomic"
	"testing"
)

func TestSendfileCallsAreWatched(t *testing.T) {
	var watched atomic.Value
	h := start(t, func(o *Options) {
		o.WatchRead = func(name string, read func() error) {
			watched.Store(filepath.Base(filepath.Dir(name)))
			_ = read()
		}
	})
	id, c := h.topic("t", 1), h.dial()
	equal(t, "produce", c.produce(9, "t", 0, 1, records(1, 100_000)).ErrorCode, 0)
	if got := c.fetch(11, fetchRequest("t", id, 0, 0)).Topics[0].Partitions[0].RecordBatches; len(got) < 100_000 || watched.Load() != "t-0" {
		t.Errorf("%d bytes, watched in %v", len(got), watched.Load())
	}
}

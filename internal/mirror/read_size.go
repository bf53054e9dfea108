package mirror

import (
	"sync/atomic"
	"time"
)

// A worker has one read in flight, so it copies at most the size of that read in each round trip.

const (
	// minReadBytes arrive within the timeout of a request even on a slow network.
	minReadBytes = 4 << 20
	// Any worker may read assuredReadBytes. Those that want more share the broker's budget.
	assuredReadBytes = 8 << 20
	maxReadBytes     = 32 << 20

	// The budget is 1/readMemoryShare of the memory limit, and at most maxReadMemory.
	readMemoryShare = 8
	maxReadMemory   = 48 << 20

	// slowRead is so long that the bandwidth is the limit, and not the round trip.
	slowRead = 2 * time.Second
)

// readSize fits the reads of one worker to its backlog. That worker owns it, and must call reset at its end.
type readSize struct {
	budget  int
	sharing *atomic.Int64 // the broker's workers that want more than assuredReadBytes
	wanted  int
}

func newReadSize(sharing *atomic.Int64, memoryLimit int64) *readSize {
	return &readSize{budget: int(min(memoryLimit/readMemoryShare, maxReadMemory)), sharing: sharing, wanted: minReadBytes}
}

// next returns the size of the next read.
func (s *readSize) next() int {
	share := s.budget / int(max(s.sharing.Load(), 1))
	return min(s.wanted, max(share, assuredReadBytes))
}

// adapt halves the size after a read that was slow or less than a quarter full, and doubles it after one that
// was fast and more than half full. The size stays between minReadBytes and maxReadBytes.
func (s *readSize) adapt(bytes int, took time.Duration) {
	size := s.next()
	switch {
	case took > slowRead || bytes < size/4:
		s.want(max(size/2, minReadBytes))
	case took < slowRead/2 && bytes > size/2:
		s.want(min(2*size, maxReadBytes))
	}
}

// reset returns to the smallest size, and leaves the budget to other workers.
func (s *readSize) reset() { s.want(minReadBytes) }

// want sets the wanted size, and counts this worker in sharing while that exceeds assuredReadBytes.
func (s *readSize) want(bytes int) {
	shared := s.wanted > assuredReadBytes
	shares := bytes > assuredReadBytes
	s.wanted = bytes

	if shares && !shared {
		s.sharing.Add(1)
	} else if shared && !shares {
		s.sharing.Add(-1)
	}
}

package kafkasource

import (
	"slices"
	"sync"
)

// seeds keeps a client away from the bootstrap servers that their cluster no longer lists. kgo returns to
// its seeds every few requests, so one machine that hangs or is powered off would stall the link again and again.
type seeds struct {
	configured []string
	update     func(addresses ...string) error // kgo.Client.UpdateSeedBrokers

	mu struct {
		sync.Mutex // held across update, which closes connections, to keep the updates in order
		current    []string
	}
}

func newSeeds(configured []string, update func(...string) error) *seeds {
	s := &seeds{configured: configured, update: update}
	s.mu.current = configured
	return s
}

// follow limits the client's seeds to those among the addresses of the live brokers. It brings back all seeds
// if none is among them, or if fewer than two brokers are live. After a failure, the caller passes nil.
func (s *seeds) follow(live []string) {
	next := slices.DeleteFunc(slices.Clone(s.configured), func(address string) bool { return !slices.Contains(live, address) })
	onlyAliases := len(next) == 0
	// A broker that lists only itself may be cut off from the others, to which only the seeds lead.
	if onlyAliases || len(live) < 2 {
		next = s.configured
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Equal(next, s.mu.current) {
		return
	}
	s.mu.current = next
	_ = s.update(next...) // the client has parsed these addresses before
}

package shutdown

import (
	"fmt"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Partition is one of which this broker has a replica.
type Partition struct {
	Name          wire.TopicPartition
	Replicas, ISR []int32
	MinISR        int
}

// state is what a broker knows when it decides whether to stop.
type state struct {
	self       int32
	stopping   []int32 // in the order of their requests, with self
	registered []int32
	voters     []int32
	responding []int32 // of the voters
	partitions []Partition
}

// obstacle returns why the broker must keep running, or nil.
func (s state) obstacle() error {
	stays := func(id int32) bool { return !slices.Contains(s.stopping, id) }
	if !slices.ContainsFunc(s.registered, stays) {
		return nil
	}
	for _, p := range s.partitions {
		protected := len(p.Replicas) > p.MinISR && slices.Contains(p.ISR, s.self)
		if left := s.remaining(p.ISR, s.registered); protected && left < p.MinISR {
			return fmt.Errorf("%s would have %d in-sync replicas, and min.insync.replicas is %d", p.Name, left, p.MinISR)
		}
	}
	protected := len(s.voters) >= 3 && slices.Contains(s.voters, s.self)
	if left := s.remaining(s.voters, s.responding); protected && left <= len(s.voters)/2 {
		return fmt.Errorf("the quorum would have %d of %d voters", left, len(s.voters))
	}
	return nil
}

// remaining counts the members that are up, and still will be once this broker has stopped (invariant 1).
func (s state) remaining(members, up []int32) (n int) {
	gone := s.stopping[:slices.Index(s.stopping, s.self)+1]
	for _, id := range members {
		if slices.Contains(up, id) && !slices.Contains(gone, id) {
			n++
		}
	}
	return n
}

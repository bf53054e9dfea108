package cut

// This file has what differs for a cut of [Service.TakeUnheld].

func (s *Service) setUnheld(p *participant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.unheld = p
}

// dropUnheld frees the readings of a finished cut.
func (s *Service) dropUnheld(p *participant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.unheld == p {
		s.mu.unheld = nil
	}
}

// compacted returns an offset from which no record has replaced an earlier one. Without a hold, all
// that is known of a pass in progress is that it leaves out the active segment and open transactions.
func (led ledPartition) compacted() (offset int64) {
	if led.hold != nil {
		return led.hold.Compacted()
	}
	for base := range led.partition.Log().SegmentSizes {
		offset = base
	}
	return min(offset, led.partition.LastStableOffset())
}

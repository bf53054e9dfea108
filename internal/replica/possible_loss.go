package replica

import (
	"slices"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// IncompleteLeader describes the election of a replica that was not known to hold every
// acknowledged record.
type IncompleteLeader struct {
	LeaderEpoch int32
	Unclean     bool // otherwise it had the most complete of the logs that were compared
	// Restarted is set if the partition has had no other leader since this broker started.
	Restarted bool
	// Repeated is set if the election may be one from before the restart: Kafka's mark of an unclean
	// election is all that shows it, and that mark lasts until the ISR changes.
	Repeated bool
	// TransactionsEnd is that of the state before the election, or nil.
	TransactionsEnd *wire.TransactionsEnd
}

// candidacy is what the controller's requests have shown about a replica's claim to lead.
// No controller says that a leader may lack records, apart from Kafka's mark of an unclean
// election. But a replica can only become complete by following a leader, so the state
// before its election tells, unless the controller's comparison of the logs has proven it complete.
type candidacy struct {
	leads      bool
	leaderless bool
	incomplete bool // valid if leaderless
	sawLeader  bool

	transactionsEnd *wire.TransactionsEnd // nil unless leaderless
}

// next returns the candidacy of a broker in a new leader epoch, and whether it is elected in
// that epoch without being complete.
func (c candidacy) next(broker int32, s *kmsg.LeaderAndISRRequestTopicPartition) (next candidacy, elected bool) {
	next = candidacy{leads: s.Leader == broker, leaderless: s.Leader < 0, sawLeader: c.sawLeader || s.Leader >= 0}
	if next.leaderless {
		// The controller asks for the log end of a member of the ISR only if it is unverified.
		inSync := slices.Contains(s.ISR, broker) && !wire.HasTag(&s.UnknownTags, wire.ExtensionTag)
		eligible := slices.Contains(wire.Int32sIn(&s.UnknownTags, wire.EligibleTag), broker)
		next.incomplete = !inSync && !eligible
		next.transactionsEnd = wire.TransactionsEndIn(&s.UnknownTags)
	}
	switch {
	case !next.leads, c.leads, s.IsNew:
		return next, false
	case c.leaderless:
		proven := s.LeaderRecoveryState == 0 && wire.HasTag(&s.UnknownTags, wire.CompleteTag)
		return next, c.incomplete && !proven
	default:
		return next, s.LeaderRecoveryState != 0
	}
}

// noteElectionLocked reports an incomplete leader before it serves.
func (m *Manager) noteElectionLocked(p *Partition, s *kmsg.LeaderAndISRRequestTopicPartition) {
	before := p.candidacy
	var incomplete bool
	p.candidacy, incomplete = before.next(m.o.BrokerID, s)
	if incomplete && m.o.ElectedIncomplete != nil {
		m.o.ElectedIncomplete(p, IncompleteLeader{
			LeaderEpoch: s.LeaderEpoch,
			Unclean:     s.LeaderRecoveryState != 0,
			Restarted:   !before.sawLeader,
			Repeated:    !before.sawLeader && !before.leaderless,

			TransactionsEnd: before.transactionsEnd,
		})
	}
}

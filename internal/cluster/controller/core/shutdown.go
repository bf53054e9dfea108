package core

import (
	"fmt"

	"barnabas/internal/protocol/wire"
)

// controlledShutdown moves leadership away from a broker that is about to stop
// and takes its replicas out of the ISRs (KafkaController.doControlledShutdown).
func (m *Machine) controlledShutdown(r ControlledShutdown) ShutdownResult {
	b := m.brokers[r.Broker]
	switch {
	case b == nil:
		message := fmt.Sprintf("Broker id %d does not exist.", r.Broker)
		return ShutdownResult{Rejection: Rejection{wire.BrokerNotAvailable, message}}
	case r.Epoch != -1 && r.Epoch < b.epoch:
		message := fmt.Sprintf("Stale broker epoch %d: the broker is registered with %d.", r.Epoch, b.epoch)
		return ShutdownResult{Rejection: Rejection{wire.StaleBrokerEpoch, message}}
	}

	// The mark comes first, so that the elections below do not count this broker as online.
	b.shuttingDown = true
	var led []*partition
	var followed []replica
	for _, p := range inOrder(m.onBroker[b.id]) {
		switch {
		case len(p.replicas) < 2 || !p.led || p.topic.deletion: // nothing can be handed over
		case p.lead.Leader == b.id:
			led = append(led, p)
		default:
			followed = append(followed, replica{p, b.id})
		}
	}

	m.info("controlled shutdown requested", "broker", b.id, "leaders", len(led), "followers", len(followed))
	m.partitionsOnline(led, electShutdown)
	m.replicasOffline(followed)

	result := ShutdownResult{Remaining: []wire.TopicPartition{}}
	for _, p := range led {
		if p.lead.Leader == b.id {
			result.Remaining = append(result.Remaining, p.tp())
		}
	}
	return result
}

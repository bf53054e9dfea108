package why

import (
	"errors"
	"fmt"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
)

// whyDamage names the offsets that this broker's replica cannot serve.
func (e *Explainer) whyDamage(r reader, p *replica.Partition) (reasons []string) {
	if p.Log() == nil {
		return nil
	}
	failure := p.RepairError()
	for _, d := range p.Log().Damage() {
		if d.First == d.End {
			continue
		}
		state := "corrupt"
		remedy := "They are being copied from another replica."
		if d.Missing {
			state = "missing"
		}
		command := fmt.Sprintf("barnabas accept-loss --bootstrap-server HOST:PORT --topic %s --partition %d --offsets %d-%d", problem.Quote(p.Topic), p.Index, d.First, d.End-1)
		if errors.Is(failure, storage.ErrOutcomeLost) {
			remedy = fmt.Sprintf("Nothing has been dropped: %v. Abort them, or use commit in place of abort: %s --transactions abort",
				r.either(failure.Error(), storage.ErrOutcomeLost.Error()), command)
		} else if failure != nil {
			remedy = fmt.Sprintf("The repair is being retried%s. If a replica is down, start it; otherwise restore the file from a backup, or accept the loss: %s",
				r.detail(" after: "+failure.Error()), command)
			if !d.Missing {
				remedy = "If you replaced that file on purpose, stop the broker and remove barnabas.manifest beside it. " + remedy
			}
		}
		reasons = append(reasons, fmt.Sprintf("Partition %d: offsets %d-%d are %s on broker %d%s. %s",
			p.Index, d.First, d.End-1, state, e.o.BrokerID, r.detail(" ("+d.File+")"), remedy))
	}
	return reasons
}

// whyTopicID names the logs that are not opened because they have another topic id.
func (e *Explainer) whyTopicID(r reader, topic string) (reasons []string) {
	for _, u := range e.o.Replicas.Unidentified() {
		if tp := u.Log.Partition(); tp.Topic == topic {
			reasons = append(reasons, fmt.Sprintf("Partition %d: the replica on broker %d is offline: %s%s has topic id %s, expected %s. Start any replica that is down. "+
				"If that does not settle it, stop this broker and remove its partition.metadata to keep the records in the topic, or move the directory away.",
				tp.Partition, e.o.BrokerID, tp, r.detail(" in "+u.Log.Dir()), u.Log.TopicID(), u.TopicID))
		}
	}
	return reasons
}

// Integrity describes a log directory. A log with another topic id counts as damaged.
func (e *Explainer) Integrity(dir string) wire.Integrity {
	i := e.o.Storage.Integrity(dir)
	i.TierProblem = e.tierProblem()
	i.StuckLetters = e.o.Delivery.StuckTopics()
	for _, u := range e.o.Replicas.Unidentified() {
		if u.Log.Dir() == dir {
			i.AddDamaged(u.Log.Partition().Topic)
		}
	}
	return i
}

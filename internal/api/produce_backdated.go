package api

import (
	"barnabas/internal/replica"
	"barnabas/internal/service/backdated"
	"barnabas/internal/storage"
)

// noteIfBackdated reports the sender of an appended batch that retention may delete early.
func (p *producing) noteIfBackdated(t *replica.Topic, log *storage.Log, offset, timestamp int64) {
	switch {
	case timestamp < 0:
		p.b.Mixed.Note(log, offset, p.describeBatch(t, log, timestamp))
	case log.Config().IsBackdated(timestamp, p.arrived.cluster):
		p.b.Backdated.Note(p.describeBatch(t, log, timestamp))
	}
}

func (p *producing) describeBatch(t *replica.Topic, log *storage.Log, timestamp int64) backdated.Batch {
	return backdated.Batch{
		Topic: t.Name, TopicID: t.ID(), Timestamp: timestamp, Arrived: p.arrived.cluster,
		ClientID: p.q.ClientID, Host: p.q.Conn.RemoteHost, Received: p.q.Received, ByArrival: log.Config().ByArrival,
	}
}

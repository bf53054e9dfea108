package api

import (
	"barnabas/internal/replica"
	"barnabas/internal/service/backdated"
)

// noteBackdated reports the sender of an appended batch that retention may delete at once.
func (p *producing) noteBackdated(t *replica.Topic, timestamp int64) {
	p.b.Backdated.Note(backdated.Batch{
		Topic: t.Name, TopicID: t.ID(), Timestamp: timestamp, Arrived: p.arrived.cluster,
		ClientID: p.q.ClientID, Host: p.q.Conn.RemoteHost, Received: p.q.Received,
	})
}

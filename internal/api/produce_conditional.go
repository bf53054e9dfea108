package api

import (
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/service/limits"
)

// checkCondition checks a batch that was sent with wire.ConditionalAcks, and returns the
// offset at which the log must end. It resets the batch's base offset to a producer's.
func checkCondition(p *replica.Partition, records []byte) (end *int64, code wire.Code) {
	if p.Topic != wire.SchemasTopic || !limits.OneBatch(records) {
		return nil, wire.InvalidRequiredAcks
	}
	batch := record.Batch(records)
	log, code := p.Leading(batch.LeaderEpoch())
	if code != wire.None {
		return nil, code
	}
	if c := log.Config(); !c.Compact || c.Delete {
		return nil, wire.InvalidConfig
	}
	end = new(batch.BaseOffset())
	batch.SetBaseOffset(0)
	return end, wire.None
}

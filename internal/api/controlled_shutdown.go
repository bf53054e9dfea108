package api

import (
	"context"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 7, Name: "ControlledShutdown", Min: 0, Max: 3, MaxFrame: 64 << 10, Expansion: 4,
	Versions: []string{
		"moves leadership off a broker before shutdown; no client id in the header",
		"client id in the header",
		"the broker's epoch (KIP-380)",
		"flexible encoding",
	},
	Access: onCluster(acl.ClusterAction, denyControlledShutdown),
	Audit:  auditedUnlessRoutine(auditControlledShutdown),
	Handle: handleControlledShutdown,
})

// handleControlledShutdown responds with the partitions that the broker still leads.
// The broker retries until there are none (KafkaController.doControlledShutdown).
func handleControlledShutdown(b *Broker, q *Request) {
	in := kmsg.NewPtrControlledShutdownRequest()
	if !q.Decode(in) {
		return
	}
	b.background(q, func(ctx context.Context) {
		r := kmsg.NewPtrControlledShutdownResponse()
		r.PartitionsRemaining = []kmsg.ControlledShutdownResponsePartitionsRemaining{}
		rest, err := b.Controller.ControlledShutdown(ctx, in.BrokerID, in.BrokerEpoch)
		if rejected := b.toError("controlled shutdown", err); rejected != nil {
			if r.ErrorCode = int16(rejected.Code); rejected.Code == wire.NotController {
				r.ErrorCode = int16(wire.StaleControllerEpoch) // ControllerMovedException in Kafka
			}
		}
		for _, tp := range rest {
			r.PartitionsRemaining = append(r.PartitionsRemaining, kmsg.ControlledShutdownResponsePartitionsRemaining{Topic: tp.Topic, Partition: tp.Partition})
		}
		q.Reply(r)
	})
}

package api

import (
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 6, Name: "UpdateMetadata", Min: 0, Max: 8, Expansion: 24,
	Versions: []string{
		"the live brokers, and leaders and replicas of partitions",
		"an endpoint for each security protocol",
		"racks (KIP-36)",
		"listener names (KIP-103)",
		"offline replicas (KIP-112)",
		"the broker's epoch, partitions by topic (KIP-380)",
		"flexible encoding",
		"topic ids (KIP-516)",
		"whether a KRaft controller sends it (KIP-866)",
	},
	Access: onCluster(acl.ClusterAction, denyUpdateMetadata),
	Audit:  auditedUnlessRoutine(auditUpdateMetadata),
	Handle: handleUpdateMetadata,
})

func handleUpdateMetadata(b *Broker, q *Request) {
	in := kmsg.NewPtrUpdateMetadataRequest()
	if q.Decode(in) {
		serveControl(b, q, in, b.Controlled.UpdateMetadata)
	}
}

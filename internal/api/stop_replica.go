package api

import (
	"encoding/binary"

	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 5, Name: "StopReplica", Min: 0, Max: 4, Expansion: 24,
	Versions: []string{
		"partitions to stop, and whether to delete them",
		"the broker's epoch, partitions by topic (KIP-380)",
		"flexible encoding",
		"leader epoch and delete flag per partition (KIP-570)",
		"whether a KRaft controller sends it (KIP-866)",
	},
	Access: onCluster(acl.ClusterAction, denyStopReplica),
	Audit:  auditStops,
	Handle: handleStopReplica,
})

func handleStopReplica(b *Broker, q *Request) {
	in := kmsg.NewPtrStopReplicaRequest()
	if !q.Decode(in) {
		return
	}

	if q.Version == 4 {
		in.ControllerEpoch = stopReplicaEpoch(q.Body, b.Replicas.ControllerEpoch())
		in.IsKRaftController = q.Body[4] != 0 // in kmsg's order, that is the epoch's high byte
	}
	serveControl(b, q, in, b.Controlled.StopReplica)
}

// stopReplicaEpoch returns the controller's epoch in a body of version 4. kmsg swaps it with the flag
// for a KRaft controller, and so do the requests of releases before 0.8.0, whose flag is zero:
//
//	Kafka  controller id (4) | flag (1) | epoch (4)
//	kmsg   controller id (4) | epoch (4) | flag (1)
//
// Kafka's epoch can end in a zero too. It has been seen then, since a controller begins with UpdateMetadata.
func stopReplicaEpoch(body []byte, seen int32) int32 {
	epoch := int32(binary.BigEndian.Uint32(body[5:]))
	if isKafkas := body[8] != 0 || epoch == seen; isKafkas {
		return epoch
	}
	return int32(binary.BigEndian.Uint32(body[4:]))
}

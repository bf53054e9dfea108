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
		// kmsg swaps two fields of this version:
		//
		//	Kafka  controller id (4) | KRaft flag (1) | epoch (4)
		//	kmsg   controller id (4) | epoch (4) | KRaft flag (1)
		in.IsKRaftController = q.Body[4] != 0
		in.ControllerEpoch = int32(binary.BigEndian.Uint32(q.Body[5:]))
	}
	serveControl(b, q, in, b.Controlled.StopReplica)
}

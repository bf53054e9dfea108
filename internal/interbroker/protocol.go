package interbroker

import (
	"fmt"

	"barnabas/internal/config"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// UnservedRequests returns the requests, such as "Fetch v17", that inter.broker.protocol.version
// makes this broker send and that another live broker does not serve.
func (c *Client) UnservedRequests(broker int32) []string {
	k := &c.identities
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.mu.known[broker].listUnserved(c.o.Config.Load().IBP())
}

func (r identity) listUnserved(ibp config.IBP) (unserved []string) {
	// Barnabas serves every protocol, although it advertises less under an old one.
	if r.versions == nil || r.ours {
		return nil
	}

	served := r.versions
	for _, sent := range []struct {
		key     kmsg.Key
		version int16
	}{
		{kmsg.Fetch, ibp.Fetch()},
		{kmsg.ListOffsets, ibp.ListOffsets()},
		{kmsg.OffsetForLeaderEpoch, ibp.OffsetsForLeaderEpoch()},
		{kmsg.LeaderAndISR, ibp.LeaderAndIsr()},
		{kmsg.UpdateMetadata, ibp.UpdateMetadata()},
		{kmsg.StopReplica, ibp.StopReplica()},
		{kmsg.ControlledShutdown, ibp.ControlledShutdown()},
		{kmsg.WriteTxnMarkers, ibp.WriteTxnMarkers()},
	} {
		best, err := served.Best(sent.key.Int16(), sent.version)
		if err != nil || best < sent.version {
			unserved = append(unserved, fmt.Sprintf("%s v%d", sent.key.Name(), sent.version))
		}
	}

	// The versions of these are negotiated, so any one will do.
	if ibp >= config.V2_7IV2 && !served.Serves(kmsg.AlterPartition.Int16()) {
		unserved = append(unserved, kmsg.AlterPartition.Name())
	}
	if ibp >= config.V3_0IV0 && !served.Serves(kmsg.AllocateProducerIDs.Int16()) {
		unserved = append(unserved, kmsg.AllocateProducerIDs.Name())
	}
	return unserved
}

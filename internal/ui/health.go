package ui

import (
	"slices"
	"sync"

	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// health counts partitions.
type health struct {
	Partitions      int `json:"partitions"`
	Offline         int `json:"offline"`
	UnderReplicated int `json:"underReplicated"`
	UnderMinISR     int `json:"underMinIsr"`
	Reassigning     int `json:"reassigning"`
	// Unknown counts those whose metadata cannot be trusted. They may be offline.
	Unknown int `json:"unknown"`
}

// evidence is what judging a partition takes besides its metadata.
type evidence struct {
	moving reassignments // without them, a moving partition shows as under-replicated
	minISR map[string]int
	silent []int32 // registered brokers that do not respond
	// stale is set if no controller can update the metadata, which then shows the time before the outage.
	stale bool
}

func (h *health) add(t topicMetadata, e evidence) {
	isSilent := func(broker int32) bool { return slices.Contains(e.silent, broker) }
	for _, p := range topics.Partitions(t, e.moving) {
		h.Partitions++
		if p.Reassigning {
			h.Reassigning++
		}

		switch {
		case p.Leader < 0:
			h.Offline++
		case e.stale || slices.ContainsFunc(p.ISR, isSilent):
			h.Unknown++
		case p.UnderReplicated():
			h.UnderReplicated++
			if p.UnderMinISR(e.minISR[*t.Topic]) {
				h.UnderMinISR++
			}
		}
	}
}

func (h health) severity() int64 {
	return int64(16*min(h.Offline, 1) + 8*min(h.Unknown, 1) + 4*min(h.UnderMinISR, 1) + 2*min(h.UnderReplicated, 1) + min(h.Reassigning, 1))
}

// gatherEvidence overlaps its requests where it can, since each may wait for a dead broker.
func (r *request) gatherEvidence(metadata ...topicMetadata) (e evidence) {
	optional, cancel := r.detail()
	defer cancel()

	var wg sync.WaitGroup
	wg.Go(func() { e.moving, _ = optional.reassignments() })
	e.silent, e.stale = r.silentBrokers()

	// The other requests would wait for a controller or a quorum, and every partition is unknown either way.
	// DescribeConfigs would also block its connection, so that the verdict would take the last broker for dead.
	if e.stale {
		cancel()
	} else {
		e.minISR = r.minISR(metadata...)
	}
	wg.Wait()
	return e
}

// silentBrokers returns the registered brokers that do not respond, and whether the metadata is stale.
func (r *request) silentBrokers() (silent []int32, stale bool) {
	meta, err := r.brokerMetadata()
	if err != nil {
		return nil, true
	}
	software := make([]string, len(meta.Brokers))
	forEachBroker(meta.Brokers, func(i int, b kmsg.MetadataResponseBroker) { software[i] = r.software(b.NodeID) })
	for i, b := range meta.Brokers {
		if software[i] == "" {
			silent = append(silent, b.NodeID)
		}
	}

	hasController := meta.ControllerID >= 0 && !slices.Contains(silent, meta.ControllerID)
	hasMajority := 2*len(silent) < len(meta.Brokers)
	return silent, !hasController || !hasMajority
}

// software returns what a broker runs, or "" if it does not respond. That reveals a crash before
// its ZooKeeper session expires.
func (r *request) software(broker int32) string {
	r, cancel := r.detail()
	defer cancel()
	versions := kmsg.NewPtrApiVersionsRequest() // its default node id names no destination
	versions.ClientSoftwareName = wire.SoftwareName
	versions.ClientSoftwareVersion = "ui"

	response, err := r.kafka.Broker(int(broker)).RetriableRequest(r.ctx, versions)
	switch {
	case err != nil:
		return ""
	case wire.HasTag(&response.(*kmsg.ApiVersionsResponse).UnknownTags, wire.ExtensionTag):
		return "Barnabas"
	}
	return "Apache Kafka"
}

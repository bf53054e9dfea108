package ui

import (
	"maps"
	"slices"

	"barnabas/internal/operation/teams"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/adminreq"
)

// getHasTeams tells the menu whether to offer the teams.
func getHasTeams(r *request) (any, error) {
	r, cancel := r.detail()
	defer cancel()
	visible, err := teams.Names(r.ctx, r.anyBroker())
	return map[string]bool{"found": len(visible) > 0}, err
}

type teamRow struct {
	adminreq.Team
	Limits []string `json:"limits"`
}

// getTeams is "barnabas teams list".
func getTeams(r *request) (any, error) {
	found, err := teams.List(r.ctx, r.kafka, detailTimeout)
	if err != nil {
		return nil, err
	}

	var rows []teamRow
	for _, t := range found.Teams {
		if r.matches(t.Name) || r.matches(t.Contact) {
			rows = append(rows, teamRow{t, teams.DescribeLimits(t)})
		}
	}
	sortRows(r, rows, func(t teamRow, column string) (int64, string) {
		figures := map[string]int64{
			"partitions": t.Partitions, "reserved": t.ReservedBytes, "stored": t.StoredBytes, "bytes-in": t.BytesIn, "bytes-out": t.BytesOut,
		}
		return figures[column], t.Name
	})
	return map[string]any{"teams": paginate(r, rows), "warnings": found.Warnings}, nil
}

// owner returns nil if a topic has no team, or if no broker says.
func (r *request) owner(topic string) *adminreq.Owner {
	r, cancel := r.detail()
	defer cancel()
	owner, _ := teams.OwnerOf(r.ctx, r.anyBroker(), topic)
	return owner
}

func isInsider(owner *adminreq.Owner) bool { return owner != nil && owner.Insider }

// insiderSizes takes the place of sizes and tieredSizes for a person without Describe on the cluster.
func (r *request) insiderSizes(metadata ...topicMetadata) map[replicaID]int64 {
	r, cancel := r.detail()
	defer cancel()

	hosted := map[int32][]string{}
	for _, t := range metadata {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if !slices.Contains(p.OfflineReplicas, id) {
					hosted[id] = append(hosted[id], *t.Topic)
				}
			}
		}
	}
	brokers := slices.Collect(maps.Keys(hosted))
	responses := make([][]adminreq.TieredSize, len(brokers))
	forEachBroker(brokers, func(i int, id int32) {
		responses[i] = topics.InsiderSizes(r.ctx, r.kafka.Broker(int(id)), slices.Compact(hosted[id]))
	})

	found := map[replicaID]int64{}
	for i, id := range brokers {
		for _, size := range responses[i] {
			found[replicaID{partitionID{size.Topic, size.Partition}, id}] = size.Bytes
		}
	}
	return found
}

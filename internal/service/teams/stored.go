package teams

import (
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/replica"
)

// Share is one broker's part of what a team uses.
type Share struct {
	ReservedBytes, StoredBytes int64 // of its replicas, on local disks
	Partitions                 int64 // that it leads
}

// Shares returns a broker's share of each team, by name. It loads no idle log.
func Shares(c *config.Broker, brokerID int32, partitions []*replica.Partition) map[string]Share {
	shares := map[string]Share{}
	for _, p := range partitions {
		team, log, view := c.TeamOf(p.Topic), p.Log(), p.View()
		// A replica that a move is adding would count beside the one that it replaces.
		if team == nil || log == nil || slices.Contains(view.Adding, brokerID) {
			continue
		}

		share := shares[team.Name]
		reserved := ReservedBytes(p.Topic, log.Config())
		stats, _ := log.Stats() // an unusable log counts as empty
		share.ReservedBytes = AddBytes(share.ReservedBytes, reserved)
		share.StoredBytes += stats.Size
		if view.Role == replica.Leader {
			share.Partitions++
		}
		shares[team.Name] = share
	}
	return shares
}

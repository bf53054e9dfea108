package znode

import (
	"encoding/json"
	"fmt"
)

// Losses is our own znode. Its children are sequential and never change, so one watch shows
// everything. Each lists partitions whose leader may lack acknowledged records.
const Losses = "/brokers/barnabas_losses"

// PlainLosses is like Losses, for those that spare transactions. They have a parent of their own
// because release 0.5.0 aborts transactions for every entry under Losses.
const PlainLosses = "/brokers/barnabas_plain_losses"

// LossPrefix returns the path of a child of Losses or PlainLosses, without its sequence number.
func LossPrefix(parent string) string { return parent + "/loss_" }

// Loss says that a partition may have lost acknowledged records before a leader epoch.
type Loss struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	// LeaderEpoch is above that of every record from before the loss, and above none from after it.
	LeaderEpoch  int32  `json:"leader_epoch"`
	Broker       int32  `json:"broker"`
	Timestamp    int64  `json:"timestamp"` // in ms, by the broker's clock
	Reason       string `json:"reason"`
	Unclean      bool   `json:"unclean,omitempty"` // the cause is an unclean leader election
	Acknowledged bool   `json:"acknowledged,omitempty"`
	// NewMount says that the only sign is a new mount id, which each start of a container brings.
	// Such an entry is acknowledged from the beginning.
	NewMount bool `json:"new_mount,omitempty"`
	// SparesTransactions says that no transactional batch or marker is lost. The parent stores it.
	SparesTransactions bool `json:"-"`
}

// Parent returns the znode under which the entry is listed.
func (l Loss) Parent() string {
	if l.SparesTransactions {
		return PlainLosses
	}
	return Losses
}

type lossList struct {
	Version    int    `json:"version"`
	Partitions []Loss `json:"partitions"`
}

// EncodeLosses writes version 1.
func EncodeLosses(losses []Loss) []byte {
	data, _ := json.Marshal(lossList{Version: 1, Partitions: losses}) // these types cannot fail
	return data
}

// DecodeLosses reads the data of a child of Losses.
func DecodeLosses(data []byte) ([]Loss, error) {
	var list lossList
	if err := json.Unmarshal(data, &list); err != nil {
		return nil, fmt.Errorf("list of losses: %w", err)
	}
	return list.Partitions, nil
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/grouplist"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// DownBrokers returns those of the ids that the cluster does not list, to explain a request that has failed:
// kgo says only "unknown broker". It returns none if the cluster does not respond, and for Kafka's scripts.
func (c *Call) DownBrokers(k *kgo.Client, ids ...int32) []int32 {
	if c.Script || len(ids) == 0 {
		return nil
	}
	cluster, err := kadm.NewClient(k).BrokerMetadata(c.Context)
	if err != nil {
		return nil
	}
	live := cluster.Brokers.NodeIDs()
	distinct := slices.Compact(slices.Sorted(slices.Values(ids)))
	return slices.DeleteFunc(distinct, func(id int32) bool { return slices.Contains(live, id) })
}

// IsDown is DownBrokers for one broker.
func (c *Call) IsDown(k *kgo.Client, id int32) bool { return len(c.DownBrokers(k, id)) > 0 }

// ListGroups is operation.ListGroups for a command whose result is about all groups. Two causes are only warnings.
// A broker that is merely down must not stop a user who cannot see the coordinators, and
// Kafka's scripts succeed if every live broker has responded.
func (c *Call) ListGroups(ctx context.Context, k *kgo.Client, states ...string) (kadm.ListedGroups, error) {
	listed, err := operation.ListGroups(ctx, k, states...)
	onlyLacksCoordinator := len(grouplist.Failures(err)) == 1 && errors.Is(err, grouplist.ErrNoCoordinator)
	if errors.Is(err, operation.ErrUnverified) || c.Script && onlyLacksCoordinator {
		fmt.Fprintf(c.Err, "Warning: groups may be missing: %v.\n", err)
		return listed, nil
	}
	return listed, err
}

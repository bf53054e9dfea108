package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const seedTimeout = 2 * time.Second

// dropDownSeeds takes from a new client the bootstrap servers that do not respond, unless none does.
// kgo returns to its seeds every few requests, even to one that the cluster no longer lists. If that one
// hangs, kgo waits up to 20 s each time. If it rejects connections, a request fails when it gets that seed
// twice in a row, which happens to concurrent requests. A broker that returns is found in the metadata.
func dropDownSeeds(ctx context.Context, k *kgo.Client, addresses []string) error {
	seeds := k.SeedBrokers()
	if len(seeds) < 2 {
		return nil
	}

	timeout := seedTimeout
	if deadline, ok := ctx.Deadline(); ok { // shell completion has little time in all
		timeout = min(timeout, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// Each probe writes only its own element, and the slice is read after all have ended, so it needs no lock.
	responded := make([]bool, len(seeds))
	var probes sync.WaitGroup
	for i, seed := range seeds {
		probes.Go(func() {
			request := kmsg.NewPtrApiVersionsRequest()
			request.ClientSoftwareName = wire.SoftwareName
			request.ClientSoftwareVersion = "tool"
			_, err := seed.Request(ctx, request)
			responded[i] = err == nil
		})
	}
	probes.Wait()

	if !slices.Contains(responded, true) || !slices.Contains(responded, false) {
		return nil
	}
	var kept []string
	for i, address := range addresses {
		if responded[i] {
			kept = append(kept, address)
		}
	}
	return k.UpdateSeedBrokers(kept...)
}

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

package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/zk/znode"
)

// This file decides which of the original's defaults a restored topic gets as overrides. Each replica applies
// the defaults of its own broker, so a single broker with a shorter retention would delete restored records.

// defaultsRequest asks a broker for its topicDefaults as they will be after a restore.
type defaultsRequest struct {
	// Restored has the cluster-wide dynamic configs that the restore of a whole cluster brings along.
	Restored map[string]string `audit:"secret"`
}

// serveDefaults returns this broker's topic defaults as they will be after the restore. Configs that are already set
// here take precedence over restored ones, as in addEntity.
func (r *restorer) serveDefaults(ctx context.Context, q defaultsRequest) (map[string]string, error) {
	store := dynconfig.NewStore(r.o.ZooKeeper)
	own, ownErr := store.Config(ctx, znode.BrokerConfig(r.o.BrokerID))
	shared, sharedErr := store.Config(ctx, znode.BrokerDefaultConfig())
	if err := errors.Join(ownErr, sharedErr); err != nil {
		return nil, err
	}

	clusterWide := map[string]string{}
	maps.Copy(clusterWide, q.Restored)
	maps.Copy(clusterWide, shared.Props)
	after, _ := r.o.Config.Load().WithStored(own.Props, clusterWide) // dynconfig logs the warnings
	return topicDefaults(after), nil
}

// brokerDefaults is what the brokers of this cluster have responded to a defaultsRequest.
type brokerDefaults struct {
	responses []map[string]string // the first is this broker's
	silent    int                 // brokers that are down, slow, or of a release without the request
}

// collectDefaults asks the live brokers for the defaults that restored topics would inherit, as input for
// differingDefaults. Other brokers that are down or fail to respond are counted as silent.
func (r *restorer) collectDefaults(ctx context.Context, plan znode.Restore, s *snapshot) (brokerDefaults, error) {
	var q defaultsRequest
	if plan.TopicID == "" {
		q.Restored = s.Entities[znode.BrokerDefaultConfig().EntityPath()]
	}

	own, ownErr := r.serveDefaults(ctx, q)
	members, countErr := r.o.CountMembers(ctx)
	if err := errors.Join(ownErr, countErr); err != nil {
		return brokerDefaults{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, commandWait)
	defer cancel()
	brokers := r.o.Metadata.Cluster().Brokers
	others := make([]map[string]string, len(brokers))
	var asking sync.WaitGroup
	for i, b := range brokers {
		if b.ID != r.o.BrokerID {
			asking.Go(func() { _ = r.o.call(ctx, b.ID, defaultsCommand, q, &others[i]) }) // a failure leaves nil
		}
	}
	asking.Wait()

	others = slices.DeleteFunc(others, func(response map[string]string) bool { return response == nil })
	responses := append([]map[string]string{own}, others...)
	return brokerDefaults{responses, max(members, len(brokers), len(responses)) - len(responses)}, nil
}

// differingDefaults returns the original's defaults that a restored topic needs as overrides, because some broker here
// has another value or did not respond. The topic's own overrides take precedence over them. In its own cluster, the
// topic would have inherited a limit that was raised since the snapshot, so an override takes the highest limit of the
// snapshot and the responses.
func differingDefaults(original map[string]string, here brokerDefaults, sameCluster bool) map[string]string {
	pins := map[string]string{}
	for key := range here.responses[0] {
		then, known := original[key]
		inherits := here.silent == 0
		highest := then
		for _, response := range here.responses {
			now := response[key]
			inherits = inherits && (then == now || (sameCluster && isRaised(then, now)))
			if sameCluster && isRaised(highest, now) {
				highest = now
			}
		}

		if known && !inherits {
			pins[key] = highest
		}
	}
	return pins
}

func isRaised(from, to string) bool {
	before, fromErr := strconv.ParseUint(from, 10, 64)
	after, toErr := strconv.ParseUint(to, 10, 64)
	return to == unlimited || (fromErr == nil && toErr == nil && after > before)
}

// explainPin returns a clause that says why a key gets an override.
func (d brokerDefaults) explainPin(key string) string {
	switch {
	case d.silent > 0:
		return fmt.Sprintf("because %d of the brokers did not report their defaults", d.silent)
	case slices.ContainsFunc(d.responses, func(response map[string]string) bool { return response[key] != d.responses[0][key] }):
		return "because the brokers here have different defaults"
	}
	return "which was the original's default and is not this cluster's"
}

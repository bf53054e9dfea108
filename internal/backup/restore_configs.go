package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	mirrorplan "barnabas/internal/mirror/plan"
	"barnabas/internal/zk/znode"
)

const (
	minISR    = "min.insync.replicas"
	unlimited = "-1"
)

var retentionKeys = config.KeysGoverning(config.Retention)

func limitMinISR(configs map[string]string, brokers int) {
	if n, _ := strconv.Atoi(configs[minISR]); n > brokers {
		configs[minISR] = strconv.Itoa(brokers)
	}
}

func configuresTiering(key string) bool {
	return strings.HasPrefix(key, "remote.") || strings.HasPrefix(key, "local.retention.")
}

// uploads reports whether the original moved its records to tiered storage.
func (t *topic) uploads() bool {
	return config.Tiered(t.Configs) && !strings.EqualFold(strings.TrimSpace(t.Configs["remote.log.copy.disable"]), "true")
}

// planTiering has tiered topics tiered from their first record, if this cluster can do that. If not, the
// restore goes on without: a backup must outlive the remote store, and a drill needs none.
func (r *restorer) planTiering(ctx context.Context, plan *znode.Restore, s *snapshot) {
	c := selectContents(s, *plan)
	var names []string
	for name, id := range c.ids {
		if c.Topics[id].uploads() {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return
	}
	err := r.o.CheckTiering(ctx)
	plan.Tiered = err == nil
	if err == nil {
		return
	}
	topics := slices.Min(names)
	if len(names) > 1 {
		topics += fmt.Sprintf(" and %d more", len(names)-1)
	}
	plan.Warnings = append(plan.Warnings,
		fmt.Sprintf("local disks must hold all records of the tiered topics (%s), because they cannot be tiered now: %v", topics, err))
}

// planPins compares the original's defaults with this cluster's as they will be after the restore,
// which brings the dynamic defaults of a whole cluster along.
func (r *restorer) planPins(ctx context.Context, plan *znode.Restore, s *snapshot) error {
	store := dynconfig.NewStore(r.o.ZooKeeper)
	own, ownErr := store.Config(ctx, znode.BrokerConfig(r.o.BrokerID))
	shared, sharedErr := store.Config(ctx, znode.BrokerDefaultConfig())
	if err := errors.Join(ownErr, sharedErr); err != nil {
		return err
	}

	clusterWide := map[string]string{}
	if plan.TopicID == "" {
		maps.Copy(clusterWide, s.Entities[znode.BrokerDefaultConfig().EntityPath()])
	}
	maps.Copy(clusterWide, shared.Props)
	after, _ := r.o.Config.Load().WithStored(own.Props, clusterWide) // dynconfig logs the warnings

	plan.Pins = differingDefaults(s.Defaults, topicDefaults(after), s.ClusterID == r.o.ClusterID)
	return nil
}

// differingDefaults returns those of the original's defaults that a restored topic needs as overrides.
// In its own cluster, the topic would have inherited a limit that was raised since the snapshot.
func differingDefaults(original, here map[string]string, sameCluster bool) map[string]string {
	pins := map[string]string{}
	for key, now := range here {
		then, known := original[key]
		inherits := then == now || (sameCluster && isRaised(then, now))
		if known && !inherits {
			pins[key] = then
		}
	}
	return pins
}

func isRaised(from, to string) bool {
	before, fromErr := strconv.ParseUint(from, 10, 64)
	after, toErr := strconv.ParseUint(to, 10, 64)
	return to == unlimited || (fromErr == nil && toErr == nil && after > before)
}

// topicConfigs returns the overrides of a restored topic, and those that wait for the operator.
// Restored records are old, so retention would remove them before anybody has looked.
func (d Destination) topicConfigs(c *contents, t *topic) (configs, paused map[string]string) {
	pins := c.pins
	if pins == nil {
		pins = differingDefaults(c.Defaults, topicDefaults(d.Config.Load()), false)
	}

	configs = map[string]string{}
	for key, value := range pins {
		if !configuresTiering(key) || config.Tiered(t.Configs) {
			configs[key] = value
		}
	}
	maps.Copy(configs, t.Configs)

	paused = map[string]string{}
	tiersAtOnce := c.tiered && t.uploads()
	for key, value := range configs {
		if configuresTiering(key) && !tiersAtOnce {
			paused[key] = value
			delete(configs, key)
		} else if strings.HasSuffix(key, ".throttled.replicas") {
			delete(configs, key)
		}
	}
	limitMinISR(configs, c.brokers)

	for _, key := range retentionKeys {
		paused[key] = configs[key]
		configs[key] = unlimited
	}
	return configs, paused
}

// configWarnings names the overrides that restored topics have in addition to their originals', or lack.
func (r *restorer) configWarnings(c *contents) (warnings []string) {
	const (
		added = "these topics get the override %s=%s, which was the original's default and is not this cluster's, " +
			"so changing the default does not affect them"
		dropped = "these topics lose their override of %s, which does not apply to this cluster"
	)

	topics := map[string][]string{} // by warning
	for name, id := range c.ids {
		original := c.Topics[id]
		configs, paused := r.o.topicConfigs(c, original)
		configs, _ = mirrorplan.UsableConfigs(r.o.Config.Load(), configs)
		maps.Copy(configs, paused)

		for key, value := range c.pins {
			if _, own := original.Configs[key]; !own && configs[key] == value {
				text := fmt.Sprintf(added, key, value)
				topics[text] = append(topics[text], name)
			}
		}
		for key := range original.Configs {
			if _, kept := configs[key]; !kept {
				text := fmt.Sprintf(dropped, key)
				topics[text] = append(topics[text], name)
			}
		}
	}

	for _, text := range slices.Sorted(maps.Keys(topics)) {
		warnings = appendNamed(warnings, text, topics[text])
	}
	return warnings
}

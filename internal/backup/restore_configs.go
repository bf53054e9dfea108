package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	mirrorplan "barnabas/internal/mirror/plan"
	"barnabas/internal/sys/prose"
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

// planTiering sets plan.Tiered if tiered topics can be tiered here from their first record. Otherwise it adds a
// warning, and the restore uses local disks: a backup must outlive the remote store, and a drill needs none.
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
	topics := prose.AndMore(slices.Min(names), len(names)-1)
	cause := strings.TrimSuffix(err.Error(), ".") // the command ends each warning with one
	plan.Warnings = append(plan.Warnings,
		fmt.Sprintf("local disks must hold all records of the tiered topics (%s), because they cannot be tiered now: %s", topics, cause))
}

// topicConfigs returns the overrides with which a restored topic is created, and those that are paused until the
// operator resumes them. Restored records are old, so retention would remove them before anybody has checked them.
// An empty paused value means that resuming deletes the override.
func (d Destination) topicConfigs(c *contents, t *topic) (configs, paused map[string]string) {
	pins := c.pins
	if pins == nil {
		pins = differingDefaults(c.Defaults, brokerDefaults{responses: []map[string]string{topicDefaults(d.Config.Load())}}, false)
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

// configWarnings names the overrides that restored topics gain from c.pins, and the originals' overrides that they
// lose. Paused configs count as already resumed. here has the brokers' defaults from which c.pins was computed.
func (r *restorer) configWarnings(c *contents, here brokerDefaults) (warnings []string) {
	const (
		added   = "these topics get the override %s=%s, %s, so changing the default does not affect them"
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
				text := fmt.Sprintf(added, key, value, here.explainPin(key))
				topics[text] = append(topics[text], name)
			}
		}
		for key := range original.Configs {
			if _, kept := configs[key]; !kept && !config.IsSchemaKey(key) { // see validationWarnings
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

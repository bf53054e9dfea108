package backup

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/zk/znode"
)

// limitTeamReplicas lowers each team's min.replicas to the number of brokers, or the team could create
// no topic. It returns the names of those teams.
func limitTeamReplicas(defaults map[string]string, brokers int) (lowered []string) {
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		team, property := config.SplitTeamKey(key)
		if least, _ := strconv.Atoi(strings.TrimSpace(defaults[key])); property == "min.replicas" && least > brokers {
			defaults[key] = strconv.Itoa(brokers)
			lowered = append(lowered, team)
		}
	}
	return lowered
}

// teamWarnings names the teams whose min.replicas a cluster's restore lowers.
func teamWarnings(c *contents) []string {
	if c.single {
		return nil
	}
	saved := maps.Clone(c.Entities[znode.BrokerDefaultConfig().EntityPath()])
	text := fmt.Sprintf("these teams get min.replicas=%d, because this cluster has no more brokers", c.brokers)
	return appendNamed(nil, text, limitTeamReplicas(saved, c.brokers))
}

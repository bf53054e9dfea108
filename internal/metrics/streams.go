package metrics

import (
	"context"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
)

// streamsStates are the states of a streams group in ListGroups and in Kafka's metrics.
var streamsStates = []string{"Empty", "NotReady", "Assigning", "Reconciling", "Stable", "Dead"}

// streamsGroups reports the streams groups among those that this broker coordinates. The built-in
// rules pass over Kafka 4's MBeans, so the numbers also have series of our own.
func (s *scrape) streamsGroups(ctx context.Context, groups []group.Stats) {
	if !s.Config.Load().Streams() {
		return
	}
	const bean = "kafka.server:type=group-coordinator-metrics"
	var total, rebalances int64
	byState := map[string]int64{}
	for _, g := range groups {
		if g.Streams {
			byState[g.State]++
			total++
		}
	}
	s.page.Bean(bean, "protocol", "streams").Int("group-count", total)
	s.out.Gauge("barnabas_streams_groups", "Streams groups that this broker coordinates, by state.")
	for _, state := range streamsStates {
		s.out.Sample(float64(byState[state]), "state", state)
		s.page.Bean(bean, "state", state).Int("streams-group-count", byState[state])
	}
	for _, n := range coordinator.Inspect(ctx, s.Groups, (*group.Machine).StreamsRebalances) {
		rebalances += n
	}
	s.out.Counter("barnabas_streams_rebalances_total", "Rebalances of the streams groups that this broker coordinates.").
		Sample(float64(rebalances))
	s.page.Bean(bean).Int("streams-group-rebalance-count", rebalances)
}

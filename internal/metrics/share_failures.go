package metrics

import (
	"maps"
	"slices"
)

// shareDrops reports the records that share groups have dropped while this broker led their partitions.
func (s *scrape) shareDrops() {
	s.out.Counter("barnabas_share_group_dropped_records_total",
		"Records that ran out of attempts without a dead letter, or were deleted before the share group finished them.")
	dropped := s.Delivery.Dropped()
	for _, group := range slices.Sorted(maps.Keys(dropped)) {
		s.out.Sample(float64(dropped[group]), "group", boundedID(group))
	}
}

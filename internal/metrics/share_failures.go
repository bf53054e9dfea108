package metrics

import (
	"maps"
	"slices"
)

// shareFailures reports the records that share groups have given up while this broker led their partitions.
func (s *scrape) shareFailures() {
	failed := s.Delivery.Failures()
	groups := slices.Sorted(maps.Keys(failed))

	s.out.Counter("barnabas_share_group_dropped_records_total",
		"Records that ran out of attempts without a dead letter, whose letter lacks its copy, or that were deleted unfinished.")
	for _, group := range groups {
		s.out.Sample(float64(failed[group].Dropped), "group", boundedID(group))
	}

	s.out.Counter("barnabas_share_group_dead_letters_total", "Records of a share group that were written to its dead-letter topic.")
	for _, group := range groups {
		s.out.Sample(float64(failed[group].DeadLetters), "group", boundedID(group))
	}
}

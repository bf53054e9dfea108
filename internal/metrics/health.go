package metrics

import (
	"maps"
	"slices"
	"strconv"
)

func (s *scrape) failureDetection() {
	v := s.Health.Verdict()
	s.out.Gauge("barnabas_failure_detection_active", "1 while all registered brokers take part in failure detection.").Sample(float64(oneIf(len(v.View) > 0)))
	s.out.Gauge("barnabas_suspect_brokers", "Brokers that are unreachable or report a broken disk.").Sample(float64(len(v.Suspects())))
	evidence := s.out.Gauge("barnabas_broker_suspect", "1 for each kind of evidence against a suspect broker.")
	for _, id := range v.Suspects() {
		h := v.View[id]
		causes := map[string]bool{"unreachable": v.Unreachable[id] != "", "disk_fault": h.DiskFault != "" || len(h.Failed) > 0, "disk_full": h.DiskFull}
		for _, cause := range slices.Sorted(maps.Keys(causes)) {
			if causes[cause] {
				evidence.Sample(1, "broker_id", strconv.Itoa(int(id)), "cause", cause)
			}
		}
	}
}

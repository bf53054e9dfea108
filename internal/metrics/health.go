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

// peers lets the alerts name a broker whose machine has died together with the agent that scraped it.
func (s *scrape) peers() {
	cluster := s.Metadata.Cluster()
	s.out.Gauge("barnabas_peer_registered", "1 for each other Barnabas broker that is registered, and 0 for a broker that has replicas but is not.")
	for _, b := range cluster.Brokers {
		if b.ID != s.ID && !s.Peers.RunsKafka(b.ID) {
			s.out.Sample(1, "broker_id", strconv.Itoa(int(b.ID)))
		}
	}
	for _, b := range s.Metadata.Fenced(cluster) {
		if b.ID != s.ID {
			s.out.Sample(0, "broker_id", strconv.Itoa(int(b.ID)))
		}
	}
}

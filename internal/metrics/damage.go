package metrics

// damage writes the series of damaged logs, repairs and scrubbing.
func (s *scrape) damage() {
	d := s.Storage.DamageStats()
	s.out.Gauge("barnabas_damaged_partitions", "Replicas with missing or corrupt records that await repair.").Sample(float64(d.Partitions))
	s.out.Counter("barnabas_damaged_segments_total", "Segments found missing or corrupt.").Sample(float64(d.Detected))
	s.out.Counter("barnabas_repairs_total", "Damaged ranges that were rewritten without a loss.").Sample(float64(d.Repaired))
	s.out.Counter("barnabas_repair_bytes_total", "Bytes that repairs copied from other replicas.").Sample(float64(d.RepairedBytes))
	s.out.Counter("barnabas_lost_offsets_total", "Damaged offsets that were dropped by accept-loss.").Sample(float64(d.LostOffsets))

	scrubs := s.Storage.ScrubStats()
	s.out.Counter("barnabas_scrub_bytes_total", "Bytes that the scrubber has read.")
	for _, d := range scrubs {
		s.out.Sample(float64(d.Bytes), "dir", d.Dir)
	}
	s.out.Counter("barnabas_scrub_errors_total", "Logs and segments that the scrubber failed to read.")
	for _, d := range scrubs {
		s.out.Sample(float64(d.Errors), "dir", d.Dir)
	}
	s.out.Gauge("barnabas_scrub_completed_timestamp_seconds", "When a log directory was last scrubbed completely; 0 if never.")
	for _, d := range scrubs {
		s.out.Sample(float64(max(d.Completed.Unix(), 0)), "dir", d.Dir)
	}
}

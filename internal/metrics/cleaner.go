package metrics

// cleaner lists the gauges that show whether compaction keeps up.
func (s *scrape) cleaner() {
	const manager = "kafka.log:type=LogCleanerManager"
	c, running := s.Storage.CleanerStats()
	if !running {
		return
	}
	s.gauge(manager, "max-dirty-percent", c.MaxDirtyPercent)
	s.gauge(manager, "time-since-last-run-ms", int(c.SinceLastRun.Milliseconds()))
	for _, d := range c.Uncleanable {
		s.page.Bean(manager, "name", "uncleanable-partitions-count", "logDirectory", d.Dir).Gauge(d.Partitions)
		s.page.Bean(manager, "name", "uncleanable-bytes", "logDirectory", d.Dir).Gauge(d.Bytes)
	}
}

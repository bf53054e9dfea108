package metrics

// tier writes the series of tiered storage.
func (s *scrape) tier() {
	t := s.Tier.Stats()
	gauge := func(name, help string, value int64) { s.out.Gauge(name, help).Sample(float64(value)) }
	counter := func(name, help string, value int64) { s.out.Counter(name, help).Sample(float64(value)) }
	gauge("barnabas_tier_problems", "An unusable store, and replicas whose transfers fail or lag.", int64(t.Problems))
	gauge("barnabas_tier_pending_bytes", "Closed segments that leaders have yet to upload.", t.PendingBytes)
	gauge("barnabas_tier_cache_bytes", "Memory that holds remote records and indexes.", t.CacheBytes)
	counter("barnabas_tier_uploaded_bytes_total", "Records uploaded.", t.UploadedBytes)
	counter("barnabas_tier_downloaded_bytes_total", "Records and indexes downloaded into the cache.", t.DownloadedBytes)
	counter("barnabas_tier_repairs_total", "Missing or corrupt remote segments uploaded again.", t.RepairedSegments)
}

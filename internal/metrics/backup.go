package metrics

func (s *scrape) backup() {
	if s.Backup == nil {
		return
	}
	status, known := s.Backup.Status()
	s.out.Gauge("barnabas_backup_max_lag_seconds", "The value of backup.max.lag.ms.").Sample(float64(status.MaxLagMs) / 1e3)
	if known {
		s.out.Gauge("barnabas_backup_age_seconds", "The time since the backup was last complete; on the controller.").
			Sample(float64(status.AgeMs) / 1e3)
	}
}

package metrics

func (s *scrape) registry() {
	if s.Registry == nil {
		return
	}
	r := s.Registry.Stats()
	s.out.Gauge("barnabas_registry_subjects", "Subjects that this broker has loaded, soft-deleted ones included.").Sample(float64(r.Subjects))
	s.out.Gauge("barnabas_registry_versions", "Their versions.").Sample(float64(r.Versions))
	s.out.Gauge("barnabas_registry_bytes", "The estimated memory of the loaded schemas and settings.").Sample(float64(r.Bytes))
	s.out.Gauge("barnabas_registry_max_bytes", "The memory at which new schemas are rejected.").Sample(float64(r.MaxBytes))
	failing := 0.0
	if r.Failing {
		failing = 1
	}
	s.out.Gauge("barnabas_registry_stale", "1 while the schema registry cannot read _schemas.").Sample(failing)
	s.out.Counter("barnabas_registry_skipped_records_total", "Malformed records of _schemas.").Sample(float64(r.Skipped))
	s.out.Counter("barnabas_registry_changes_total", "Changes that this broker has written.").Sample(float64(r.Changes))
	s.out.Counter("barnabas_registry_responses_total", "Responses of the schema registry, by class of HTTP status.")
	s.out.Sample(float64(r.Successes), "status", "2xx")
	s.out.Sample(float64(r.ClientErrors), "status", "4xx")
	s.out.Sample(float64(r.ServerErrors), "status", "5xx")
}

func (s *scrape) validation() {
	if s.Validator == nil {
		return
	}

	v := s.Validator.Stats()
	s.out.Counter("barnabas_schema_validation_records_total", "Produced records that failed schema validation or got no verdict, by outcome.")
	s.out.Sample(float64(v.Rejected), "outcome", "rejected")
	s.out.Sample(float64(v.Warned), "outcome", "warned")
	s.out.Sample(float64(v.Skipped), "outcome", "skipped")
	s.out.Sample(float64(v.Deferred), "outcome", "deferred")
}

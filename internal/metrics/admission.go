package metrics

import "barnabas/internal/sys/admission"

func (s *scrape) admission() {
	limits := s.Admission.Usage()
	each := func(value func(admission.Usage) int64) {
		for _, u := range limits {
			s.out.Sample(float64(value(u)), "resource", u.Resource, "scope", u.Scope)
		}
	}
	s.out.Gauge("barnabas_admission_limit", "The limit of a resource, in bytes, calls or connections.")
	each(func(u admission.Usage) int64 { return u.Limit })
	s.out.Gauge("barnabas_admission_used", "The amount of a resource in use.")
	each(func(u admission.Usage) int64 { return u.Used })
	s.out.Gauge("barnabas_admission_waiting", "Requests, calls or connections that wait for a resource.")
	each(func(u admission.Usage) int64 { return u.Waiting })
	s.out.Counter("barnabas_admission_limited_total", "Waits and evictions caused by a resource's limit.")
	each(func(u admission.Usage) int64 { return u.Limited })
}

package metrics

import (
	"cmp"
	"slices"

	"barnabas/internal/security/quota"
	"barnabas/internal/zk/znode"
)

// maxQuotaBeans bounds the quotas on a page. Under a default quota, each client id
// that a client makes up has one.
const maxQuotaBeans = 1000

var quotaRates = [...]string{quota.Produce: "byte-rate", quota.Fetch: "byte-rate", quota.Request: "request-time", quota.Mutation: "mutation-rate"}

// quotas lists the quotas in use, preferring those closest to their limits.
func (s *scrape) quotas() {
	if !s.Quotas.Enabled() {
		return
	}
	all := s.Quotas.Usage(s.now)
	slices.SortFunc(all, func(a, b quota.Usage) int {
		return cmp.Or(cmp.Compare(b.Throttle, a.Throttle), cmp.Compare(b.Rate/b.Limit, a.Rate/a.Limit))
	})
	listed := map[quota.Usage]bool{}
	for _, u := range all[:min(len(all), maxQuotaBeans)] {
		// A client may name itself like the quota that the others share.
		if key := (quota.Usage{Kind: u.Kind, User: u.User, ClientID: boundedID(u.ClientID)}); !listed[key] {
			listed[key] = true
			b := s.page.Bean("kafka.server:type="+u.Kind.String(), "user", znode.EncodeName(u.User), "client-id", key.ClientID)
			b.Float(quotaRates[u.Kind], u.Rate).Millis("throttle-time", u.Throttle)
		}
	}
}

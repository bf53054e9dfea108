package teams

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"barnabas/internal/operation/clients"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/sys/prose"
)

// DescribeLimits returns a sentence for each limit on a team's single topics, and for each quota of its applications.
func DescribeLimits(t adminreq.Team) []string {
	sentences := []string{}
	add := func(applies bool, format string, args ...any) {
		if applies {
			sentences = append(sentences, fmt.Sprintf(format, args...))
		}
	}

	retention := time.Duration(min(t.MaxRetentionMs, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	add(t.MinReplicas == 0, "The limits on topics and the quotas are unknown, because the broker runs an older release.")
	add(t.MinReplicas > 0, "A topic needs at least %s.", prose.Count(t.MinReplicas, "replica"))
	add(t.MaxTopicPartitions > 0, "A topic may have at most %s.", prose.Count(t.MaxTopicPartitions, "partition"))
	add(t.MaxRetentionMs > 0, "A topic needs a retention.ms of at most %d (%s).", t.MaxRetentionMs, prose.Duration(retention))
	add(t.MaxBytes >= 0, "A topic needs a retention.bytes.")

	for _, principal := range slices.Sorted(maps.Keys(t.Quotas)) {
		who, quotas := clients.Printable(principal), t.Quotas[principal]
		writes, reads := quotas["producer_byte_rate"], quotas["consumer_byte_rate"]
		requests, mutations := quotas["request_percentage"], quotas["controller_mutation_rate"]
		add(writes > 0, "%s may write %s to each broker.", who, formatRate(writes))
		add(reads > 0, "%s may read %s from each broker.", who, formatRate(reads))
		add(requests > 0, "%s may use %g%% of a thread on each broker.", who, requests)
		add(mutations > 0, "%s may create or delete %g partitions a second.", who, mutations)
	}
	return sentences
}

// formatRate clamps, because the float of the largest quota does not fit into an int64.
func formatRate(bytes float64) string { return prose.Bytes(int64(min(bytes, 1<<62))) + "/s" }

package ui

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/users"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// choices are the values that the brokers accept in the forms for a user and a queue.
type choices struct {
	Mechanisms  []string `json:"mechanisms"`  // the default first
	MinAttempts int64    `json:"minAttempts"` // 0 if it is unknown
	MaxAttempts int64    `json:"maxAttempts"` // likewise
}

func getChoices(r *request) (any, error) {
	broker := r.knownBrokerConfigs()

	// The caller's own mechanism works, also if the brokers do not show theirs.
	var enabled strings.Builder
	enabled.WriteString(r.caller().Mechanism)
	for name, value := range broker {
		if strings.HasSuffix(name, "sasl.enabled.mechanisms") {
			enabled.WriteString("," + value.Text)
		}
	}
	mechanisms := slices.DeleteFunc(users.Mechanisms(), func(name string) bool { return !strings.Contains(enabled.String(), name) })
	if len(mechanisms) == 0 { // users may be added before SCRAM is turned on
		mechanisms = users.Mechanisms()
	}
	if r.caller().Prefer(mechanisms) != mechanisms[0] {
		slices.Reverse(mechanisms)
	}

	offered := choices{Mechanisms: mechanisms}
	if broker != nil { // Barnabas lists these two only if they are set, so their defaults are repeated here
		offered.MinAttempts = cmp.Or(broker.Int("group.share.min.delivery.count.limit"), 2)
		offered.MaxAttempts = cmp.Or(broker.Int("group.share.max.delivery.count.limit"), 10)
	}
	return offered, nil
}

// knownBrokerConfigs returns the configs of one broker, or nil if they are denied or unavailable.
func (r *request) knownBrokerConfigs() configs.Values {
	if !r.may(acl.DescribeConfigs) {
		return nil
	}

	r, cancel := r.detail()
	defer cancel()
	cluster, err := operation.DescribeBrokers(r.ctx, r.kafka)
	if err != nil || len(cluster.Brokers) == 0 {
		return nil
	}
	broker := configs.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(cluster.Brokers[0].NodeID))}
	values, _ := configs.Read(r.ctx, r.kafka, broker) // the forms can do without them
	return values
}

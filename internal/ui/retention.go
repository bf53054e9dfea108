package ui

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/operation/topics"
)

// retention is how long a topic keeps its records.
type retention struct {
	Compacts bool `json:"compacts"`
	// The limits are negative if there is none, or if the cleanup policy does not apply them.
	Ms    int64 `json:"ms"`
	Bytes int64 `json:"bytes"` // of each partition
}

// sortKey puts the topics without a time limit last.
func (r *retention) sortKey() int64 {
	switch {
	case r == nil:
		return unknown
	case r.Ms < 0:
		return math.MaxInt64
	}
	return r.Ms
}

// addRetention sets Retention and Validation with one request, in those rows whose configs may be described.
func (r *request) addRetention(rows ...*topicRow) {
	var names []string
	for _, row := range rows {
		if !deniesConfigs(row.meta) {
			names = append(names, row.Name)
		}
	}

	r, cancel := r.detail()
	defer cancel()
	keys := append([]string{"cleanup.policy", "retention.ms", "retention.bytes"}, validationKeys...)
	known := topics.KnownConfigs(r.ctx, r.anyBroker(), names, keys...)
	for _, row := range rows {
		if values, ok := known[row.Name]; ok {
			row.Retention, row.Validation = parseRetention(values), parseValidation(values)
		}
	}
}

// parseRetention returns nil if a config is missing or invalid.
func parseRetention(values map[string]string) *retention {
	policy, hasPolicy := values["cleanup.policy"]
	ms, errMs := strconv.ParseInt(strings.TrimSpace(values["retention.ms"]), 10, 64)
	bytes, errBytes := strconv.ParseInt(strings.TrimSpace(values["retention.bytes"]), 10, 64)
	if !hasPolicy || errMs != nil || errBytes != nil {
		return nil
	}

	policies := strings.Fields(strings.ReplaceAll(policy, ",", " "))
	if !slices.Contains(policies, "delete") {
		ms, bytes = -1, -1
	}
	return &retention{Compacts: slices.Contains(policies, "compact"), Ms: ms, Bytes: bytes}
}

package ui

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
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
	var request kmsg.DescribeConfigsRequest
	byName := map[string]*topicRow{}
	for _, row := range rows {
		if !deniesConfigs(row.meta) {
			byName[row.Name] = row
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: row.Name,
				ConfigNames: append([]string{"cleanup.policy", "retention.ms", "retention.bytes"}, validationKeys...),
			})
		}
	}
	if len(byName) == 0 {
		return
	}

	r, cancel := r.detail()
	defer cancel()
	response, err := request.RequestWith(r.ctx, r.anyBroker())
	if err != nil {
		return
	}
	for _, resource := range response.Resources {
		if row := byName[resource.ResourceName]; row != nil && resource.ErrorCode == 0 {
			row.Retention = parseRetention(resource.Configs)
			row.Validation = parseValidation(resource.Configs)
		}
	}
}

// parseRetention returns nil if a config is missing or invalid.
func parseRetention(configs []kmsg.DescribeConfigsResponseResourceConfig) *retention {
	values := map[string]string{}
	for _, c := range configs {
		if c.Value != nil {
			values[c.Name] = strings.TrimSpace(*c.Value)
		}
	}

	policy, hasPolicy := values["cleanup.policy"]
	ms, errMs := strconv.ParseInt(values["retention.ms"], 10, 64)
	bytes, errBytes := strconv.ParseInt(values["retention.bytes"], 10, 64)
	if !hasPolicy || errMs != nil || errBytes != nil {
		return nil
	}

	policies := strings.Fields(strings.ReplaceAll(policy, ",", " "))
	if !slices.Contains(policies, "delete") {
		ms, bytes = -1, -1
	}
	return &retention{Compacts: slices.Contains(policies, "compact"), Ms: ms, Bytes: bytes}
}

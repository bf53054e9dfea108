package kafkasource

import (
	"context"
	"fmt"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/mirror"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupOverride is DYNAMIC_GROUP_CONFIG, the source of a value that was set for the group.
const groupOverride kmsg.ConfigSource = 8

// deliveryDefaults are the group configs whose defaults differ between Kafka and Barnabas, and decide which
// records a share group gets.
var deliveryDefaults = []string{"share.auto.offset.reset", "share.isolation.level"}

// GroupConfigs returns the overrides of the source's groups. For a share group, those of deliveryDefaults that
// are not this cluster's count as overrides too. It fails as a whole if a group cannot be described.
func (s *source) GroupConfigs(ctx context.Context, known []mirror.Group) (map[string]map[string]string, error) {
	names, err := s.configuredGroups(ctx)
	isShare := map[string]bool{}
	for _, g := range known {
		if g.Share {
			isShare[g.Name] = true
			names = append(names, g.Name)
		}
	}
	if err != nil || len(names) == 0 {
		return nil, err
	}

	slices.Sort(names)
	request := kmsg.DescribeConfigsRequest{}
	for _, name := range slices.Compact(names) {
		request.Resources = append(request.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name})
	}
	response, err := request.RequestWith(ctx, s)
	if err != nil {
		return nil, err
	}
	all := map[string]map[string]string{}
	for _, r := range response.Resources {
		if r.ErrorCode != 0 {
			return nil, fmt.Errorf("DescribeConfigs: %w", sourceError(r.ErrorCode))
		}
		all[r.ResourceName] = map[string]string{}
		for _, c := range r.Configs {
			if c.Value != nil && (c.Source == groupOverride || isShare[r.ResourceName] && isForeignDefault(c.Name, *c.Value)) {
				all[r.ResourceName][c.Name] = *c.Value
			}
		}
	}
	return all, nil
}

func isForeignDefault(key, value string) bool {
	differs := func(d *config.Definition) bool { return d.Name == key && d.Default != value }
	return slices.Contains(deliveryDefaults, key) && slices.ContainsFunc(config.GroupDefinitions(), differs)
}

// configuredGroups returns the groups that have configs, including those that have yet to start. A source
// before Kafka 4.1 cannot list them.
func (s *source) configuredGroups(ctx context.Context) (names []string, err error) {
	const listsGroups = 1 // the version of Kafka 4.1
	if served, err := s.servesVersion(ctx, kmsg.ListConfigResources, listsGroups); !served {
		return nil, err
	}
	request := kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}
	response, err := request.RequestWith(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, r := range response.ConfigResources {
		names = append(names, r.Name)
	}
	return names, sourceError(response.ErrorCode)
}

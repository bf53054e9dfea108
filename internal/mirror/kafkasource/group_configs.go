package kafkasource

import (
	"context"
	"fmt"

	"barnabas/internal/mirror"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupOverride is DYNAMIC_GROUP_CONFIG, the source of a value that was set for the group.
const groupOverride kmsg.ConfigSource = 8

// GroupConfigs returns the overrides of the groups that configuredGroups finds. It fails as a whole if one of
// them cannot be described.
func (s *source) GroupConfigs(ctx context.Context, known []mirror.Group) (map[string]map[string]string, error) {
	names, err := s.configuredGroups(ctx, known)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	request := kmsg.DescribeConfigsRequest{}
	for _, name := range names {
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
			if c.Source == groupOverride && c.Value != nil {
				all[r.ResourceName][c.Name] = *c.Value
			}
		}
	}
	return all, nil
}

// configuredGroups returns the groups that may have configs, including those that have yet to start. A source
// before Kafka 4.1 cannot list them, so the result then has only the share groups in known.
func (s *source) configuredGroups(ctx context.Context, known []mirror.Group) (names []string, err error) {
	const listsGroups = 1 // the version of Kafka 4.1
	served, err := s.servesVersion(ctx, kmsg.ListConfigResources, listsGroups)
	if !served {
		// Kafka before 4.0 has no group configs, and no share groups either.
		for _, g := range known {
			if g.Share {
				names = append(names, g.Name)
			}
		}
		return names, err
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

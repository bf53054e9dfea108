package configs

import (
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kadm has no calls for the configs of groups and loggers.

// configurableGroups returns the groups that exist or have configs.
func configurableGroups(c *cli.Call, client *kgo.Client) ([]string, error) {
	listed, err := kadm.NewClient(client).ListGroups(c.Context)
	if err != nil {
		return nil, err
	}
	ids := listed.Groups()
	request := kmsg.NewPtrListConfigResourcesRequest()
	request.ResourceTypes = []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}
	if response, err := request.RequestWith(c.Context, client); err == nil && response.Version >= 1 { // older brokers cannot list them
		for _, r := range response.ConfigResources {
			ids = append(ids, r.Name)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

func describeResource(c *cli.Call, client *kgo.Client, kind kmsg.ConfigResourceType, id string) (kadm.ResourceConfigs, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.IncludeSynonyms = true
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: id}}
	response, err := request.RequestWith(c.Context, client)
	if err != nil {
		return nil, err
	}
	var all kadm.ResourceConfigs
	for _, r := range response.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, operation.WithMessage(err, orEmpty(r.ErrorMessage))
		}
		resource := kadm.ResourceConfig{Name: r.ResourceName}
		for _, k := range r.Configs {
			entry := kadm.Config{Key: k.Name, Value: k.Value, Sensitive: k.IsSensitive, Source: k.Source}
			for _, s := range k.ConfigSynonyms {
				entry.Synonyms = append(entry.Synonyms, kadm.ConfigSynonym{Key: s.Name, Value: s.Value, Source: s.Source})
			}
			resource.Configs = append(resource.Configs, entry)
		}
		all = append(all, resource)
	}
	return all, nil
}

func alterResource(c *cli.Call, client *kgo.Client, changes []kadm.AlterConfig, kind kmsg.ConfigResourceType, id string) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: id}
	for _, change := range changes {
		op := kmsg.IncrementalAlterConfigOpSet
		if change.Op == kadm.DeleteConfig {
			op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: change.Name, Op: op, Value: change.Value})
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.ValidateOnly = c.DryRun()
	request.Resources = append(request.Resources, resource)
	response, err := request.RequestWith(c.Context, client)
	if err != nil {
		return err
	}
	for _, r := range response.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return operation.WithMessage(err, orEmpty(r.ErrorMessage))
		}
	}
	return nil
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

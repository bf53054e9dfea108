package configs

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Topics returns the resources of some topics.
func Topics(names ...string) (resources []Resource) {
	for _, name := range names {
		resources = append(resources, Resource{kmsg.ConfigResourceTypeTopic, name})
	}
	return resources
}

// Brokers returns the resources of some brokers.
func Brokers(ids ...int32) (resources []Resource) {
	for _, id := range ids {
		resources = append(resources, Resource{kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id))})
	}
	return resources
}

// Query says how much to describe.
type Query struct {
	Keys                    []string // nil for all
	Synonyms, Documentation bool
}

// Described is the result for one resource.
type Described struct {
	Configs []kmsg.DescribeConfigsResponseResourceConfig
	Err     error
}

// Values returns the configs that have a value, by key.
func (d Described) Values() map[string]string {
	values := map[string]string{}
	for _, c := range d.Configs {
		if c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	return values
}

// ForAdmin converts configs, with their synonyms, to the type of kadm.
func ForAdmin(described []kmsg.DescribeConfigsResponseResourceConfig) (all []kadm.Config) {
	for _, k := range described {
		entry := kadm.Config{Key: k.Name, Value: k.Value, Sensitive: k.IsSensitive, Source: k.Source}
		for _, s := range k.ConfigSynonyms {
			entry.Synonyms = append(entry.Synonyms, kadm.ConfigSynonym{Key: s.Name, Value: s.Value, Source: s.Source})
		}
		all = append(all, entry)
	}
	return all
}

// Describe returns all configs of a resource, with their synonyms and documentation.
func Describe(ctx context.Context, k kmsg.Requestor, of Resource) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	d := DescribeMany(ctx, k, []Resource{of}, Query{Synonyms: true, Documentation: true})[0]
	return d.Configs, d.Err
}

// DescribeMany returns a result for each resource, in order. Unlike with kadm, one that is denied does
// not fail the others. It asks in chunks, and once a request has failed, the remaining resources get its error.
func DescribeMany(ctx context.Context, k kmsg.Requestor, resources []Resource, q Query) []Described {
	found := map[Resource]Described{}
	var asked []kmsg.DescribeConfigsRequestResource
	for _, of := range resources {
		if _, isRepeated := found[of]; !isRepeated {
			found[of] = Described{Err: errOmitted}
			asked = append(asked, kmsg.DescribeConfigsRequestResource{ResourceType: of.Type, ResourceName: of.Name, ConfigNames: q.Keys})
		}
	}

	var failure error
	for chunk := range slices.Chunk(asked, operation.ChunkSize) {
		request := kmsg.DescribeConfigsRequest{Resources: chunk, IncludeSynonyms: q.Synonyms, IncludeDocumentation: q.Documentation}
		var response *kmsg.DescribeConfigsResponse
		if response, failure = request.RequestWith(ctx, k); failure != nil {
			break
		}
		for _, r := range response.Resources {
			found[Resource{r.ResourceType, r.ResourceName}] = Described{r.Configs, operation.ResponseError(r.ErrorCode, r.ErrorMessage)}
		}
	}

	described := make([]Described, len(resources))
	for i, of := range resources {
		described[i] = found[of]
		if described[i].Err == errOmitted {
			described[i].Err = cmp.Or(failure, errOmitted)
		}
	}
	return described
}

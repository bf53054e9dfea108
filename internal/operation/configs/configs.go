// Package configs reads and changes the configs of a topic, a group, a broker or its loggers.
// It has no state and starts no goroutine.
package configs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var errOmitted = errors.New("the broker's response omits the resource")

// Resource is what has configs. The broker with an empty name is the default of all brokers.
type Resource struct {
	Type kmsg.ConfigResourceType
	Name string
}

// Describe returns all configs of a resource, with their synonyms and documentation.
func Describe(ctx context.Context, k kmsg.Requestor, of Resource) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	request := kmsg.DescribeConfigsRequest{
		Resources:            []kmsg.DescribeConfigsRequestResource{{ResourceType: of.Type, ResourceName: of.Name}},
		IncludeSynonyms:      true,
		IncludeDocumentation: true,
	}
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return nil, err
	}
	if len(response.Resources) == 0 {
		return nil, errOmitted
	}
	result := response.Resources[0]
	return result.Configs, operation.ResponseError(result.ErrorCode, result.ErrorMessage)
}

// Described is the result for one of several resources.
type Described struct {
	Configs []kmsg.DescribeConfigsResponseResourceConfig
	Err     error
}

// DescribeMany is Describe for several resources, without the documentation. The results are in
// the order of the resources.
func DescribeMany(ctx context.Context, k kmsg.Requestor, resources []Resource) []Described {
	request := kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
	asked := map[Resource]bool{}
	for _, of := range resources {
		if !asked[of] {
			asked[of] = true
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: of.Type, ResourceName: of.Name})
		}
	}

	results, err := operation.DescribeConfigs(ctx, k, request)
	found := map[Resource]Described{}
	for _, r := range results {
		found[Resource{r.ResourceType, r.ResourceName}] = Described{r.Configs, operation.ResponseError(r.ErrorCode, r.ErrorMessage)}
	}

	described := make([]Described, len(resources))
	for i, of := range resources {
		d, responded := found[of]
		if !responded {
			d.Err = cmp.Or(err, errOmitted)
		}
		described[i] = d
	}
	return described
}

// Change sets and removes overrides, and keeps all others.
type Change struct {
	Set    map[string]string
	Remove []string
}

// Alter applies a change. With validateOnly the broker only checks it.
func Alter(ctx context.Context, k kmsg.Requestor, of Resource, change Change, validateOnly bool) error {
	type entry = kmsg.IncrementalAlterConfigsRequestResourceConfig
	var entries []entry
	for _, name := range slices.Sorted(maps.Keys(change.Set)) {
		entries = append(entries, entry{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(change.Set[name])})
	}
	for _, name := range change.Remove {
		entries = append(entries, entry{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	request := kmsg.IncrementalAlterConfigsRequest{
		Resources:    []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: of.Type, ResourceName: of.Name, Configs: entries}},
		ValidateOnly: validateOnly,
	}
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return err
	}
	if len(response.Resources) == 0 {
		return errOmitted
	}
	return operation.ResponseError(response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
}

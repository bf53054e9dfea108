// Package configs reads and changes the configs of a topic, a group, a broker or its loggers.
// It has no state and starts no goroutine.
package configs

import (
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

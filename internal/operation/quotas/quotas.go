// Package quotas finds and changes client quotas through a broker. It has no state.
package quotas

import (
	"context"
	"maps"
	"slices"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Part is the user, the client id or the address of an Entity.
type Part struct {
	Type string  // "user", "client-id" or "ip"
	Name *string // nil for the default
}

// Entity is whom a quota limits.
type Entity []Part

// Names returns the name of each part by its type.
func (e Entity) Names() map[string]*string {
	names := map[string]*string{}
	for _, part := range e {
		names[part.Type] = part.Name
	}
	return names
}

// Quota has the limits of one entity, by keys such as producer_byte_rate.
type Quota struct {
	Entity Entity
	Limits map[string]float64
}

// Filter selects entities. The zero value selects all.
type Filter struct {
	Parts  []kmsg.DescribeClientQuotasRequestComponent
	Strict bool // omits entities that have further parts
}

// Find returns the quotas that match a filter, in the broker's order. It needs DescribeConfigs on the cluster.
func Find(ctx context.Context, client kmsg.Requestor, f Filter) ([]Quota, error) {
	request := kmsg.DescribeClientQuotasRequest{Components: f.Parts, Strict: f.Strict}
	response, err := request.RequestWith(ctx, client)
	if err == nil {
		err = operation.ResponseError(response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}

	var found []Quota
	for _, entry := range response.Entries {
		q := Quota{Limits: map[string]float64{}}
		for _, part := range entry.Entity {
			q.Entity = append(q.Entity, Part{Type: part.Type, Name: part.Name})
		}
		for _, limit := range entry.Values {
			q.Limits[limit.Key] = limit.Value
		}
		found = append(found, q)
	}
	return found, nil
}

// Change sets and removes limits of one entity.
type Change struct {
	Entity Entity
	Set    map[string]float64
	Remove []string
}

// Alter makes a change, or only has the broker check it. The broker's rejection is an *operation.BrokerError.
//
// It takes one entity, since a response need not list the parts of entities as the request did.
func Alter(ctx context.Context, client kmsg.Requestor, change Change, validateOnly bool) error {
	var entry kmsg.AlterClientQuotasRequestEntry
	for _, part := range change.Entity {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part.Type, Name: part.Name})
	}
	for _, key := range slices.Sorted(maps.Keys(change.Set)) {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: change.Set[key]})
	}
	for _, key := range change.Remove {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
	}

	request := kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}, ValidateOnly: validateOnly}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(response.Entries) == 0 {
		return operation.ErrNoResult
	}
	return operation.ResponseError(response.Entries[0].ErrorCode, response.Entries[0].ErrorMessage)
}

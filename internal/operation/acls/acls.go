// Package acls finds, creates and deletes ACLs through a broker, in the types of package acl.
package acls

import (
	"cmp"
	"context"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Roles are the operations that kafka-acls grants with the options of these names. It is never changed.
var Roles = map[string]map[acl.ResourceType][]acl.Operation{
	"producer":   {acl.Topic: {acl.Write, acl.Describe, acl.Create}, acl.TransactionalID: {acl.Write, acl.Describe}},
	"idempotent": {acl.Cluster: {acl.IdempotentWrite}},
	"consumer":   {acl.Topic: {acl.Read, acl.Describe}, acl.Group: {acl.Read}},
}

// All returns the filter that matches every ACL.
func All() acl.Filter {
	return acl.Filter{Resource: acl.AnyResource, Type: acl.AnyPattern, Operation: acl.AnyOperation, Permission: acl.AnyPermission}
}

// Only returns the filter that matches a concrete ACL and no other.
func Only(b acl.Binding) acl.Filter {
	return acl.Filter{
		Resource: b.Pattern.Resource, Type: b.Pattern.Type, Name: &b.Pattern.Name,
		Principal: &b.Entry.Principal, Host: &b.Entry.Host, Operation: b.Entry.Operation, Permission: b.Entry.Permission,
	}
}

// Find returns the ACLs that match a filter. If the broker has left some out, it returns the others
// with wire.ErrOmittedACLs. A caller that copies or compares ACLs must then stop, since one may be a Deny.
func Find(ctx context.Context, client kmsg.Requestor, f acl.Filter) (found []acl.Binding, err error) {
	request := kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceType(f.Resource), ResourceName: f.Name, ResourcePatternType: kmsg.ACLResourcePatternType(f.Type),
		Principal: f.Principal, Host: f.Host, Operation: kmsg.ACLOperation(f.Operation), PermissionType: kmsg.ACLPermissionType(f.Permission),
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, r := range response.Resources {
		for _, e := range r.ACLs {
			found = append(found, acl.Binding{
				Pattern: acl.Pattern{Resource: acl.ResourceType(r.ResourceType), Type: acl.PatternType(r.ResourcePatternType), Name: r.ResourceName},
				Entry:   acl.Entry{Principal: e.Principal, Host: e.Host, Operation: acl.Operation(e.Operation), Permission: acl.Permission(e.PermissionType)},
			})
		}
	}
	if wire.OmitsACLs(response) {
		return found, wire.ErrOmittedACLs
	}
	return found, operation.ResponseError(response.ErrorCode, response.ErrorMessage)
}

// Create adds ACLs, and returns the first error.
func Create(ctx context.Context, client kmsg.Requestor, bindings []acl.Binding) error {
	errs, err := CreateEach(ctx, client, bindings)
	return cmp.Or(err, cmp.Or(errs...))
}

// CreateEach adds ACLs, and returns the broker's result for each, in order.
func CreateEach(ctx context.Context, client kmsg.Requestor, bindings []acl.Binding) (errs []error, err error) {
	var request kmsg.CreateACLsRequest
	for _, binding := range bindings {
		p, e := binding.Pattern, binding.Entry
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(p.Resource), ResourceName: p.Name, ResourcePatternType: kmsg.ACLResourcePatternType(p.Type),
			Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), PermissionType: kmsg.ACLPermissionType(e.Permission),
		})
	}

	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if len(response.Results) < len(bindings) {
		return nil, operation.ErrNoResult
	}

	for _, r := range response.Results {
		errs = append(errs, operation.ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return errs, nil
}

// Delete removes the ACLs that match any filter, and returns them with the first error.
func Delete(ctx context.Context, client kmsg.Requestor, filters []acl.Filter) (deleted []acl.Binding, err error) {
	results, err := DeleteEach(ctx, client, filters)
	for _, r := range results {
		deleted = append(deleted, r.Matches...)
		err = cmp.Or(err, cmp.Or(r.Errs...))
	}
	return deleted, err
}

// Deletion is the result of one filter.
type Deletion struct {
	Matches []acl.Binding
	Errs    []error // the filter's, and then each match's; nil where there is none
}

// DeleteEach removes the ACLs that match any filter, and returns the broker's result for each filter, in order.
func DeleteEach(ctx context.Context, client kmsg.Requestor, filters []acl.Filter) (results []Deletion, err error) {
	var request kmsg.DeleteACLsRequest
	for _, f := range filters {
		request.Filters = append(request.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(f.Resource), ResourceName: f.Name, ResourcePatternType: kmsg.ACLResourcePatternType(f.Type),
			Principal: f.Principal, Host: f.Host, Operation: kmsg.ACLOperation(f.Operation), PermissionType: kmsg.ACLPermissionType(f.Permission),
		})
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}

	for _, r := range response.Results {
		d := Deletion{Errs: []error{operation.ResponseError(r.ErrorCode, r.ErrorMessage)}}
		for _, m := range r.MatchingACLs {
			d.Errs = append(d.Errs, operation.ResponseError(m.ErrorCode, m.ErrorMessage))
			d.Matches = append(d.Matches, acl.Binding{
				Pattern: acl.Pattern{Resource: acl.ResourceType(m.ResourceType), Type: acl.PatternType(m.ResourcePatternType), Name: m.ResourceName},
				Entry:   acl.Entry{Principal: m.Principal, Host: m.Host, Operation: acl.Operation(m.Operation), Permission: acl.Permission(m.PermissionType)},
			})
		}
		results = append(results, d)
	}

	// A filter without a result must not pass for one that matched nothing.
	if len(results) < len(filters) {
		return results, operation.ErrNoResult
	}
	return results, nil
}

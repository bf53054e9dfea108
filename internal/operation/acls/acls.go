// Package acls finds, creates and deletes ACLs through a broker, in the types of package acl.
package acls

import (
	"cmp"
	"context"

	"barnabas/internal/operation"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Roles are the operations that kafka-acls grants with the options of these names. It is never changed.
var Roles = map[string]map[acl.ResourceType][]acl.Operation{
	"producer":   {acl.Topic: {acl.Write, acl.Describe, acl.Create}, acl.TransactionalID: {acl.Write, acl.Describe}},
	"idempotent": {acl.Cluster: {acl.IdempotentWrite}},
	"consumer":   {acl.Topic: {acl.Read, acl.Describe}, acl.Group: {acl.Read}},
}

// Find returns the ACLs that match a filter.
func Find(ctx context.Context, client *kgo.Client, f acl.Filter) (found []acl.Binding, err error) {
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
	return found, operation.ResponseError(response.ErrorCode, response.ErrorMessage)
}

// Create adds ACLs, and returns the first error.
func Create(ctx context.Context, client *kgo.Client, bindings []acl.Binding) error {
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
		return err
	}
	for _, r := range response.Results {
		err = cmp.Or(err, operation.ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return err
}

// Delete removes the ACLs that match any filter, and returns them with the first error.
func Delete(ctx context.Context, client kmsg.Requestor, filters []acl.Filter) (deleted []acl.Binding, err error) {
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
		err = cmp.Or(err, operation.ResponseError(r.ErrorCode, r.ErrorMessage))
		for _, m := range r.MatchingACLs {
			err = cmp.Or(err, operation.ResponseError(m.ErrorCode, m.ErrorMessage))
			deleted = append(deleted, acl.Binding{
				Pattern: acl.Pattern{Resource: acl.ResourceType(m.ResourceType), Type: acl.PatternType(m.ResourcePatternType), Name: m.ResourceName},
				Entry:   acl.Entry{Principal: m.Principal, Host: m.Host, Operation: acl.Operation(m.Operation), Permission: acl.Permission(m.PermissionType)},
			})
		}
	}
	return deleted, err
}

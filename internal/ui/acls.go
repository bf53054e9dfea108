package ui

import (
	"cmp"
	"errors"
	"strings"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type aclRow struct {
	Principal  string `json:"principal"`
	Type       string `json:"type"`
	Resource   string `json:"resource"`
	Pattern    string `json:"pattern"`
	Operation  string `json:"operation"`
	Permission string `json:"permission"`
	Host       string `json:"host"`
}

func getACLs(r *request) (any, error) {
	req := kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
	resp, err := req.RequestWith(r.ctx, r.kafka)
	if err != nil {
		return nil, err
	}
	if resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		resp.ErrorMessage = new("The UI's principal lacks Describe on the cluster.")
	}
	var rows []aclRow
	for _, on := range resp.Resources {
		for _, a := range on.ACLs {
			if r.matches(a.Principal) || r.matches(on.ResourceName) {
				rows = append(rows, aclRow{a.Principal, on.ResourceType.String(), on.ResourceName, on.ResourcePatternType.String(),
					a.Operation.String(), a.PermissionType.String(), a.Host})
			}
		}
	}
	sortRows(r, rows, func(a aclRow, _ string) (int64, string) {
		return 0, strings.Join([]string{a.Principal, a.Type, a.Resource, a.Pattern, a.Operation, a.Permission, a.Host}, " ")
	})
	return paginate(r, rows), operation.ResponseError(resp.ErrorCode, resp.ErrorMessage)
}

func (a aclRow) resource() string {
	if a.Principal == "" || a.Resource == "" {
		return ""
	}
	return strings.Join([]string{a.Permission, a.Principal, "from", a.Host, a.Operation, a.Type, a.Pattern, a.Resource}, " ")
}

// creation rejects the wildcards of a filter, so that deleting an ACL deletes only that one.
func (a aclRow) creation() (c kmsg.CreateACLsRequestCreation, err error) {
	c.Principal, c.Host, c.ResourceName = a.Principal, a.Host, a.Resource
	c.ResourceType, _ = kmsg.ParseACLResourceType(a.Type)
	c.ResourcePatternType, _ = kmsg.ParseACLResourcePatternType(a.Pattern)
	c.Operation, _ = kmsg.ParseACLOperation(a.Operation)
	c.PermissionType, _ = kmsg.ParseACLPermissionType(a.Permission)
	switch {
	case c.ResourceType <= kmsg.ACLResourceTypeAny, c.ResourcePatternType < kmsg.ACLResourcePatternTypeLiteral,
		c.Operation <= kmsg.ACLOperationAny, c.PermissionType <= kmsg.ACLPermissionTypeAny, a.Host == "":
		return c, invalid("Name a resource type, a pattern, an operation, a permission and a host.")
	case !strings.Contains(a.Principal, ":"):
		return c, invalid("A principal has the form User:NAME.")
	}
	return c, nil
}

func createACL(r *request, in aclRow) (string, error) {
	c, err := in.creation()
	if err != nil {
		return "", err
	}
	resp, err := (&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{c}}).RequestWith(r.ctx, r.kafka)
	if err == nil && len(resp.Results) > 0 {
		err = operation.ResponseError(resp.Results[0].ErrorCode, resp.Results[0].ErrorMessage)
	}
	return "Added the ACL.", err
}

func deleteACL(r *request, in aclRow) (string, error) {
	c, err := in.creation()
	if err != nil {
		return "", err
	}
	resp, err := (&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: c.ResourceType, ResourceName: &c.ResourceName, ResourcePatternType: c.ResourcePatternType,
		Principal: &c.Principal, Host: &c.Host, Operation: c.Operation, PermissionType: c.PermissionType,
	}}}).RequestWith(r.ctx, r.kafka)
	if err != nil || len(resp.Results) == 0 {
		return "", cmp.Or(err, errors.New("the response has no result"))
	}
	result := resp.Results[0]
	if result.ErrorCode != 0 {
		return "", operation.ResponseError(result.ErrorCode, result.ErrorMessage)
	}
	if len(result.MatchingACLs) == 0 {
		return "", invalid("The ACL does not exist.")
	}
	return "Deleted the ACL.", operation.ResponseError(result.MatchingACLs[0].ErrorCode, result.MatchingACLs[0].ErrorMessage)
}

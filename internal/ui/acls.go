package ui

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/operation/acls"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/prose"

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

// newACLRow uses the names of kmsg, which parse reads back.
func newACLRow(b acl.Binding) aclRow {
	return aclRow{
		Principal: b.Entry.Principal, Host: b.Entry.Host, Resource: b.Pattern.Name,
		Type:       kmsg.ACLResourceType(b.Pattern.Resource).String(),
		Pattern:    kmsg.ACLResourcePatternType(b.Pattern.Type).String(),
		Operation:  kmsg.ACLOperation(b.Entry.Operation).String(),
		Permission: kmsg.ACLPermissionType(b.Entry.Permission).String(),
	}
}

// getACLs lists all ACLs, or those that cover a topic by its name, a prefix or the wildcard.
func getACLs(r *request) (any, error) {
	filter := acls.All()
	if topic := r.query.Get("topic"); topic != "" {
		filter.Resource, filter.Type, filter.Name = acl.Topic, acl.Match, &topic
	}

	found, err := acls.Find(r.ctx, r.kafka, filter)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		err = operation.WithMessage(err, "The UI's principal lacks Describe on the cluster.")
	}
	hasOmitted := errors.Is(err, wire.ErrOmittedACLs)
	if err != nil && !hasOmitted {
		return nil, err
	}

	var rows []aclRow
	for _, b := range found {
		if r.matches(b.Entry.Principal) || r.matches(b.Pattern.Name) {
			rows = append(rows, newACLRow(b))
		}
	}
	sortRows(r, rows, func(a aclRow, _ string) (int64, string) {
		return 0, strings.Join([]string{a.Principal, a.Type, a.Resource, a.Pattern, a.Operation, a.Permission, a.Host}, " ")
	})
	page := paginate(r, rows)
	if hasOmitted {
		page.Warning = &problem{
			Message: fmt.Sprintf("Some ACLs cannot be listed, because a name in them is longer than %d bytes. They are in force, and may deny access.", wire.MaxString),
			Hint:    `"barnabas status" names them.`,
		}
	}
	return page, nil
}

func (a aclRow) resource() string {
	if a.Principal == "" || a.Resource == "" {
		return ""
	}
	return strings.Join([]string{a.Permission, a.Principal, "from", a.Host, a.Operation, a.Type, a.Pattern, a.Resource}, " ")
}

// parse rejects the wildcards of a filter, so that deleting an ACL deletes only that one.
func (a aclRow) parse() (acl.Binding, error) {
	// A name that kmsg does not know gives 0, which is below every valid value.
	resource, _ := kmsg.ParseACLResourceType(a.Type)
	pattern, _ := kmsg.ParseACLResourcePatternType(a.Pattern)
	op, _ := kmsg.ParseACLOperation(a.Operation)
	permission, _ := kmsg.ParseACLPermissionType(a.Permission)
	switch {
	case resource <= kmsg.ACLResourceTypeAny, pattern < kmsg.ACLResourcePatternTypeLiteral,
		op <= kmsg.ACLOperationAny, permission <= kmsg.ACLPermissionTypeAny, a.Host == "":
		return acl.Binding{}, invalid("Name a resource type, a pattern, an operation, a permission and a host.")
	case !strings.Contains(a.Principal, ":"):
		return acl.Binding{}, invalid("A principal has the form User:NAME or Group:NAME.")
	}

	return acl.Binding{
		Pattern: acl.Pattern{Resource: acl.ResourceType(resource), Type: acl.PatternType(pattern), Name: a.Resource},
		Entry:   acl.Entry{Principal: a.Principal, Host: a.Host, Operation: acl.Operation(op), Permission: acl.Permission(permission)},
	}, nil
}

// checkEffective rejects an ACL that brokers would store, but that does not mean what it seems to.
func checkEffective(b acl.Binding) error {
	name, op := b.Pattern.Name, b.Entry.Operation
	_, principal, _ := strings.Cut(b.Entry.Principal, ":")
	switch mistake := acl.PrincipalMistake(b.Entry.Principal); {
	case mistake != "":
		return invalid("Check the principal: %s.", mistake)
	case principal == "":
		return invalid("The principal has no name.")
	case strings.TrimSpace(name) == "":
		return invalid("The resource has no name.")
	case strings.Contains(name, acl.Wildcard) && (name != acl.Wildcard || b.Pattern.Type == acl.Prefixed):
		return invalid("* is not a wildcard in %s. An ACL is for one name, for a prefix, or for all.", name)
	case b.Pattern.Resource == acl.Topic && acls.TopicMistake(name) != "":
		return invalid("Check the resource: %s.", acls.TopicMistake(name))
	case !acl.HostCanMatch(b.Entry.Host):
		return invalid("The host %s matches no client. Use one IP address; write IPv6 as in 0:0:0:0:0:0:0:1.", b.Entry.Host)
	case op != acl.All && !b.Pattern.Resource.Operations().Has(op):
		return invalid("A resource of type %s has no operation %s.", b.Pattern.Resource, op)
	}
	return nil
}

// createACL adds an ACL for each of the operations, which commas separate.
func createACL(r *request, in aclRow) (string, error) {
	var bindings []acl.Binding
	for op := range strings.SplitSeq(in.Operation, ",") {
		one := in
		one.Operation = op
		binding, err := one.parse()
		if err := cmp.Or(err, checkEffective(binding)); err != nil {
			return "", err
		}
		bindings = append(bindings, binding)
	}

	errs, err := acls.CreateEach(r.ctx, r.kafka, bindings)
	if err != nil {
		return "", err
	}
	var added []string
	for i, binding := range bindings {
		if errs[i] == nil {
			added = append(added, binding.Entry.Operation.String())
		}
	}
	if err := cmp.Or(errs...); err != nil {
		if len(added) > 0 {
			err = operation.Partly("Only "+strings.Join(added, ", ")+" was added.", err)
		}
		return "", err
	}

	message := "Added " + prose.Count(len(bindings), "ACL") + "."
	if bindings[0].Entry.DeniesGroup() {
		message += " Note that " + acl.GroupDenyWarning + "."
	}
	return message, nil
}

func deleteACL(r *request, in aclRow) (string, error) {
	binding, err := in.parse()
	if err != nil {
		return "", err
	}

	deleted, err := acls.Delete(r.ctx, r.kafka, []acl.Filter{acls.Only(binding)})
	if err == nil && len(deleted) == 0 {
		return "", invalid("The ACL does not exist.")
	}
	return "Deleted the ACL.", err
}

package api

import (
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 29, Name: "DescribeAcls", Min: 0, Max: 3, MaxFrame: 64 << 10, Expansion: 8, Reuse: true,
	Versions: []string{
		"lists the ACLs that match a filter (KIP-140)",
		"pattern types (KIP-290); throttling starts after the response (KIP-219)",
		"flexible encoding",
		"users as resources (KIP-373)",
	},
	Access: onCluster(acl.Describe, denyDescribeACLs),
	Handle: handleDescribeACLs,
})

// noAuthorizer is the message of SECURITY_DISABLED, returned when
// authorizer.class.name is not set.
const noAuthorizer = "No Authorizer is configured on the broker"

func handleDescribeACLs(b *Broker, q *Request) {
	in := kmsg.NewPtrDescribeACLsRequest()
	if !q.Decode(in) {
		return
	}

	filter := acl.Filter{
		Resource: acl.ResourceType(in.ResourceType), Type: patternType(q, in.ResourcePatternType), Name: in.ResourceName,
		Principal: in.Principal, Host: in.Host, Operation: acl.Operation(in.Operation), Permission: acl.Permission(in.PermissionType),
	}
	if !filter.Valid() {
		q.malformed()
		return
	}

	r := kmsg.NewPtrDescribeACLsResponse()
	if b.Authorizer == nil {
		r.ErrorCode, r.ErrorMessage = int16(wire.SecurityDisabled), text(noAuthorizer)
		q.Reply(r)
		return
	}

	r.ErrorMessage = new("")
	var previous acl.Pattern
	for _, found := range b.Authorizer.Policy().Find(filter) {
		if found.TooLong() {
			r.UnknownTags.Set(wire.OmittedACLsTag, nil)
			continue
		}
		if p := found.Pattern; p != previous {
			previous = p
			r.Resources = append(r.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(p.Resource), ResourceName: p.Name, ResourcePatternType: kmsg.ACLResourcePatternType(p.Type)})
		}
		last, e := &r.Resources[len(r.Resources)-1], found.Entry
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), PermissionType: kmsg.ACLPermissionType(e.Permission)})
	}
	q.Reply(r)
}

// patternType converts a pattern type. Version 0 has only literal patterns.
func patternType(q *Request, t kmsg.ACLResourcePatternType) acl.PatternType {
	if q.Version == 0 {
		return acl.Literal
	}
	return acl.PatternType(t)
}

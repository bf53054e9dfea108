package api

import (
	"context"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 31, Name: "DeleteAcls", Min: 0, Max: 3, MaxFrame: 16 << 20, Expansion: 16, Reuse: true,
	Versions: []string{
		"deletes the ACLs that match filters (KIP-140)",
		"pattern types (KIP-290); throttling starts after the response (KIP-219)",
		"flexible encoding",
		"users as resources (KIP-373)",
	},
	Access: onCluster(acl.Alter, denyDeleteACLs),
	Audit:  audited(auditDeleteACLs),
	Handle: handleDeleteACLs,
})

// handleDeleteACLs deletes the ACLs that match each filter, logs them, and lists them in that
// filter's result. One invalid filter makes the whole request malformed, so nothing is deleted.
func handleDeleteACLs(b *Broker, q *Request) {
	in := kmsg.NewPtrDeleteACLsRequest()
	if !q.Decode(in) {
		return
	}

	filters := make([]acl.Filter, len(in.Filters))
	for i, f := range in.Filters {
		filters[i] = acl.Filter{
			Resource: acl.ResourceType(f.ResourceType), Type: patternType(q, f.ResourcePatternType), Name: f.ResourceName,
			Principal: f.Principal, Host: f.Host, Operation: acl.Operation(f.Operation), Permission: acl.Permission(f.PermissionType),
		}
		if !filters[i].Valid() {
			q.malformed()
			return
		}
	}

	r := &kmsg.DeleteACLsResponse{Results: make([]kmsg.DeleteACLsResponseResult, len(filters))}
	if b.Authorizer == nil {
		for i := range r.Results {
			r.Results[i].ErrorCode, r.Results[i].ErrorMessage = int16(wire.SecurityDisabled), text(noAuthorizer)
		}
		q.Reply(r)
		return
	}

	b.background(q, func(ctx context.Context) {
		for i, d := range b.Authorizer.Delete(ctx, filters) {
			result := &r.Results[i]
			if d.Err != nil {
				result.ErrorCode, result.ErrorMessage = b.aclError("deleting ACLs", d.Err)
			}
			for _, deleted := range d.Deleted {
				b.Log.Info("deleted ACL", aclAttributes(q, deleted)...)

				// An ACL that was too long to be listed must still show as deleted.
				p, e := deleted.Pattern, deleted.Entry
				p.Name, e.Principal, e.Host = wire.Cut(p.Name), wire.Cut(e.Principal), wire.Cut(e.Host)
				result.MatchingACLs = append(result.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
					ResourceType: kmsg.ACLResourceType(p.Resource), ResourceName: p.Name, ResourcePatternType: kmsg.ACLResourcePatternType(p.Type),
					Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), PermissionType: kmsg.ACLPermissionType(e.Permission),
				})
			}
		}
		q.Reply(r)
	})
}

package api

import (
	"context"
	"errors"

	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 30, Name: "CreateAcls", Min: 0, Max: 3, MaxFrame: 16 << 20, Expansion: 16, Reuse: true,
	Versions: []string{
		"creates ACLs (KIP-140)",
		"pattern types (KIP-290); throttling starts after the response (KIP-219)",
		"flexible encoding",
		"users as resources (KIP-373)",
	},
	Access: onCluster(acl.Alter, denyCreateACLs),
	Audit:  audited(auditCreateACLs),
	Handle: handleCreateACLs,
})

func handleCreateACLs(b *Broker, q *Request) {
	in := kmsg.NewPtrCreateACLsRequest()
	if !q.Decode(in) {
		return
	}

	bindings := make([]acl.Binding, len(in.Creations))
	for i, c := range in.Creations {
		p := acl.Pattern{Resource: acl.ResourceType(c.ResourceType), Type: patternType(q, c.ResourcePatternType), Name: c.ResourceName}
		e := acl.Entry{Principal: c.Principal, Host: c.Host, Operation: acl.Operation(c.Operation), Permission: acl.Permission(c.PermissionType)}
		if !(acl.Filter{Resource: p.Resource, Type: p.Type, Operation: e.Operation, Permission: e.Permission}).Valid() {
			q.malformed()
			return
		}
		bindings[i] = acl.Binding{Pattern: p, Entry: e}
	}

	r := &kmsg.CreateACLsResponse{Results: make([]kmsg.CreateACLsResponseResult, len(bindings))}
	if b.Authorizer == nil {
		for i := range r.Results {
			r.Results[i].ErrorCode, r.Results[i].ErrorMessage = int16(wire.SecurityDisabled), text(noAuthorizer)
		}
		q.Reply(r)
		return
	}

	b.background(q, func(ctx context.Context) {
		for i, err := range b.Authorizer.Create(ctx, bindings) {
			if err != nil {
				r.Results[i].ErrorCode, r.Results[i].ErrorMessage = b.aclError("creating an ACL", err)
				continue
			}
			r.Results[i].ErrorMessage = new("")
			b.Log.Info("created ACL", aclAttributes(q, bindings[i])...)
		}
		q.Reply(r)
	})
}

// aclError converts a failed ACL change. Unexpected errors keep their text, as
// the sender administers the cluster.
func (b *Broker) aclError(action string, err error) (code int16, message *string) {
	if _, invalid := errors.AsType[authorizer.InvalidError](err); invalid {
		return int16(wire.InvalidRequest), text(err.Error())
	}
	return int16(b.toError(action, err).Code), text(err.Error())
}

// aclAttributes are the log attributes of an ACL change.
func aclAttributes(q *Request, b acl.Binding) []any {
	return []any{"resource", b.Pattern.String(), "principal", b.Entry.Principal, "host", b.Entry.Host,
		"operation", b.Entry.Operation.String(), "permission", b.Entry.Permission.String(), "changed_by", q.Conn.Principal()}
}

package api

import (
	"context"
	"errors"
	"slices"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 38, Name: "CreateDelegationToken", Min: 0, Max: 3, MaxFrame: 64 << 10, Expansion: 16, Reuse: true,
	Versions: []string{
		"creates a token for the requester (KIP-48)",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
		"for another user (KIP-373)",
	},
	Access: needs(acl.CreateTokens, acl.User).note("for another owner"),
	Audit:  audited(auditCreateToken),
	Handle: handleCreateDelegationToken,
})

// handleCreateDelegationToken issues a token, which the requester owns unless the request names
// another owner. That needs the CreateTokens permission on the other user. The response names the
// owner and the requester even after an error.
func handleCreateDelegationToken(b *Broker, q *Request) {
	in := kmsg.NewPtrCreateDelegationTokenRequest()
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrCreateDelegationTokenResponse()
	r.IssueTimestamp, r.ExpiryTimestamp, r.MaxTimestamp, r.HMAC = noTokenTime, noTokenTime, noTokenTime, []byte{}
	requester := q.Conn.Principal()
	owner := requester
	if in.OwnerPrincipalName != nil && *in.OwnerPrincipalName != "" && in.OwnerPrincipalType != nil {
		owner = *in.OwnerPrincipalType + ":" + *in.OwnerPrincipalName
	}
	r.PrincipalType, r.PrincipalName = splitPrincipal(owner)
	r.TokenRequesterPrincipalType, r.TokenRequesterPrincipalName = splitPrincipal(requester)

	var renewers []string
	for _, p := range in.Renewers {
		renewers = append(renewers, p.PrincipalType+":"+p.PrincipalName)
	}

	reply := func(code wire.Code) {
		r.ErrorCode = int16(code)
		q.Reply(r)
	}
	switch {
	case !q.Conn.mayProlongTokens():
		reply(wire.DelegationTokenRequestNotAllowed)
	case owner != requester && !b.allows(q, acl.CreateTokens, acl.User, owner):
		reply(wire.DelegationTokenAuthorizationFailed)
	case slices.ContainsFunc(renewers, func(p string) bool { return !strings.HasPrefix(p, "User:") }):
		reply(wire.InvalidPrincipalType)
	case isLongPrincipal(owner), isLongPrincipal(requester), slices.ContainsFunc(renewers, isLongPrincipal):
		reply(wire.InvalidRequest)
	default:
		b.withTokens(q, func(ctx context.Context, tokens *dynconfig.Tokens) error {
			t, err := tokens.Create(ctx, owner, requester, renewers, in.MaxLifetimeMillis)
			if err == nil {
				err = b.deleteIfRevoked(ctx, q.Conn, t.ID)
			}
			if err == nil {
				r.TokenID, r.HMAC = t.ID, t.HMAC
				r.IssueTimestamp, r.ExpiryTimestamp, r.MaxTimestamp = t.IssueTimestamp, t.ExpiryTimestamp, t.MaxTimestamp
			}
			return err
		}, reply)
	}
}

// deleteIfRevoked keeps a revoked password from getting a token before its connection is closed.
// The revocation itself deletes only the tokens that are older.
func (b *Broker) deleteIfRevoked(ctx context.Context, requester *Conn, tokenID string) error {
	err := b.Revocations.CatchUp(ctx)
	if err == nil && requester.SASL.Revoked() {
		err = wire.DelegationTokenRequestNotAllowed
	}
	if err != nil {
		return errors.Join(err, b.Tokens.Delete(ctx, tokenID))
	}
	return nil
}

package api

import (
	"context"
	"errors"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"
)

// noTokenTime is the timestamp of a failed token request.
const noTokenTime = -1

// mayRequestTokens reports whether the client authenticated, and not by a token.
func (c *Conn) mayRequestTokens() bool {
	if c.SASL != nil {
		return !c.SASL.Delegated()
	}
	return c.Principal() != security.Anonymous
}

// mayProlongTokens reports whether the client may create a token, or let one live longer. A login
// with a delegation token has no groups, so it would free a member from their Deny ACLs.
func (c *Conn) mayProlongTokens() bool {
	return c.mayRequestTokens() && c.Groups() == nil
}

// splitPrincipal cuts a part that is too long, so that a stored token with one can still be listed and expired.
func splitPrincipal(principal string) (kind, name string) {
	kind, name, _ = strings.Cut(principal, ":")
	return wire.Cut(kind), wire.Cut(name)
}

// isLongPrincipal reports whether splitPrincipal would cut. A certificate or an OAuth token can give
// such a principal, and so can a request with a colon in the type.
func isLongPrincipal(principal string) bool {
	kind, name, _ := strings.Cut(principal, ":")
	return max(len(kind), len(name)) > wire.MaxString
}

// withTokens runs work in the background if the client may use delegation tokens,
// and passes the outcome to reply.
func (b *Broker) withTokens(q *Request, work func(context.Context, *dynconfig.Tokens) error, reply func(wire.Code)) {
	switch {
	case !q.Conn.mayRequestTokens():
		reply(wire.DelegationTokenRequestNotAllowed)
	case b.Tokens == nil:
		reply(wire.DelegationTokenAuthDisabled)
	default:
		b.background(q, func(ctx context.Context) {
			err := work(ctx, b.Tokens)
			code, known := errors.AsType[wire.Code](err)
			if err != nil && !known {
				b.Log.Error("delegation token request failed", "principal", q.Conn.Principal(), "err", err)
				code = wire.UnknownServerError
			}
			reply(code)
		})
	}
}

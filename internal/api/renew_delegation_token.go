package api

import (
	"context"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 39, Name: "RenewDelegationToken", Min: 0, Max: 2, MaxFrame: 64 << 10, Expansion: 4, Reuse: true,
	Versions: []string{
		"extends a token's expiry time (KIP-48)",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
	},
	Access: unrestricted("limited to the token's owner and renewers"),
	Audit:  auditTokenExpiry,
	Handle: handleRenewDelegationToken,
})

func handleRenewDelegationToken(b *Broker, q *Request) {
	in := kmsg.NewPtrRenewDelegationTokenRequest()
	if !q.Decode(in) {
		return
	}
	r := kmsg.NewPtrRenewDelegationTokenResponse()
	b.withTokens(q, func(ctx context.Context, tokens *dynconfig.Tokens) (err error) {
		if !q.Conn.mayProlongTokens() {
			return wire.DelegationTokenRequestNotAllowed
		}
		r.ExpiryTimestamp, err = tokens.Renew(ctx, q.Conn.Principal(), in.HMAC, in.RenewTimeMillis)
		return err
	}, func(code wire.Code) {
		if code != wire.None {
			r.ErrorCode, r.ExpiryTimestamp = int16(code), noTokenTime
		}
		q.Reply(r)
	})
}

package api

import (
	"context"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 40, Name: "ExpireDelegationToken", Min: 0, Max: 2, MaxFrame: 64 << 10, Expansion: 4, Reuse: true,
	Versions: []string{
		"expires a token or shortens its lifetime (KIP-48)",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
	},
	Access: unrestricted("limited to the token's owner and renewers"),
	Audit:  auditTokenExpiry,
	Handle: handleExpireDelegationToken,
})

func handleExpireDelegationToken(b *Broker, q *Request) {
	in := kmsg.NewPtrExpireDelegationTokenRequest()
	if !q.Decode(in) {
		return
	}
	r := kmsg.NewPtrExpireDelegationTokenResponse()
	b.withTokens(q, func(ctx context.Context, tokens *dynconfig.Tokens) (err error) {
		// As in Kafka, a period may also end later than the token would have, which renews it.
		if in.ExpiryPeriodMillis > 0 && !q.Conn.mayProlongTokens() {
			return wire.DelegationTokenRequestNotAllowed
		}
		r.ExpiryTimestamp, err = tokens.Expire(ctx, q.Conn.Principal(), in.HMAC, in.ExpiryPeriodMillis)
		return err
	}, func(code wire.Code) {
		if code != wire.None {
			r.ErrorCode, r.ExpiryTimestamp = int16(code), noTokenTime
		}
		q.Reply(r)
	})
}

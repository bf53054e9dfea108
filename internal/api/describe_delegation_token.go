package api

import (
	"barnabas/internal/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 41, Name: "DescribeDelegationToken", Min: 0, Max: 3, MaxFrame: 1 << 20, Expansion: 16, Reuse: true,
	Versions: []string{
		"the tokens of owners, null for all (KIP-48)",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
		"token requester (KIP-373)",
	},
	Access: needs(acl.Describe, acl.DelegationToken).note("tokens of other users").
		and(acl.DescribeTokens, acl.User).note("alternative"),
	Handle: handleDescribeDelegationToken,
})

func handleDescribeDelegationToken(b *Broker, q *Request) {
	in := kmsg.NewPtrDescribeDelegationTokenRequest()
	if !q.Decode(in) {
		return
	}
	r := kmsg.NewPtrDescribeDelegationTokenResponse()
	r.ErrorCode = int16(b.tokenRefusal(q))
	q.Reply(r)
}

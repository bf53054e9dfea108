package api

import (
	"context"
	"slices"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"
	"barnabas/internal/security/acl"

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
	var owners []string
	for _, p := range in.Owners {
		owners = append(owners, p.PrincipalType+":"+p.PrincipalName)
	}

	b.withTokens(q, func(ctx context.Context, tokens *dynconfig.Tokens) error {
		all, err := tokens.All(ctx)
		if err != nil {
			return err
		}
		for _, t := range all {
			if in.Owners != nil && !slices.ContainsFunc(owners, t.Involves) {
				continue
			}
			if t.Involves(q.Conn.Principal()) || b.allowsQuietly(q, acl.Describe, acl.DelegationToken, t.ID) ||
				b.allowsQuietly(q, acl.DescribeTokens, acl.User, t.Owner) {
				r.TokenDetails = append(r.TokenDetails, describeToken(t))
			}
		}
		return nil
	}, func(code wire.Code) {
		r.ErrorCode = int16(code)
		q.Reply(r)
	})
}

func describeToken(t *security.Token) (d kmsg.DescribeDelegationTokenResponseTokenDetail) {
	d.TokenID, d.HMAC = t.ID, t.HMAC
	d.PrincipalType, d.PrincipalName = splitPrincipal(t.Owner)
	d.TokenRequesterPrincipalType, d.TokenRequesterPrincipalName = splitPrincipal(t.Requester)
	d.IssueTimestamp, d.ExpiryTimestamp, d.MaxTimestamp = t.IssueTimestamp, t.ExpiryTimestamp, t.MaxTimestamp
	d.Renewers = make([]kmsg.DescribeDelegationTokenResponseTokenDetailRenewer, len(t.Renewers))
	for i, renewer := range t.Renewers {
		d.Renewers[i].PrincipalType, d.Renewers[i].PrincipalName = splitPrincipal(renewer)
	}
	return d
}

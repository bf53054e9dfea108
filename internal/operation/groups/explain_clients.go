package groups

import (
	"context"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/clients"
	"barnabas/internal/protocol/command"
	"barnabas/internal/security/acl"
	table "barnabas/internal/service/clients"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// A member that fails does so all the time. A consumer that exits may be restarted only after minutes.
	memberFailureAge   = time.Minute
	outsiderFailureAge = 6 * time.Minute

	mostClientReasons = 5
)

// ClientReasons returns the quotas and ACLs that hold back a group, which need not exist. Offsets
// cannot show those. There are none for a caller that may not list the clients.
func ClientReasons(ctx context.Context, k *kgo.Client, r Report) []Reason {
	ctx, cancel := context.WithTimeout(ctx, 2*detailTimeout)
	defer cancel()
	rights, err := acls.ClusterRights(ctx, k)
	if err != nil || !rights.Has(acl.Describe) || !rights.Has(acl.DescribeConfigs) {
		return nil
	}

	listing, _ := clients.List(ctx, k, table.Selection{Failing: true}, detailTimeout) // the other reasons stand without these
	clients.Sort(listing.Clients, "name")
	var reasons []Reason
	for _, c := range listing.Clients {
		if i := slices.IndexFunc(c.Failures, func(f table.Failure) bool { return r.suffersFrom(&c, f) }); i >= 0 {
			reasons = append(reasons, clientReason(&c, c.Failures[i]))
		}
	}
	return reasons[:min(len(reasons), mostClientReasons)]
}

// suffersFrom reports whether a client's failure concerns the group.
func (r *Report) suffersFrom(c *clients.Client, f table.Failure) bool {
	age := time.Duration(f.AgeMs) * time.Millisecond
	isMember := slices.ContainsFunc(r.Members, func(m Member) bool {
		return m.Client == c.ClientID && strings.TrimPrefix(m.Host, "/") == c.Address
	})
	if age > outsiderFailureAge || (len(r.Members) > 0 && age > memberFailureAge) {
		return false
	}

	switch {
	case f.Kind == table.Denied && f.ResourceType == command.Group:
		// A consumer needs no other right. Tools ask for more, as this one does for a share group's configs.
		isNeeded := f.Detail == acl.Read.String() || f.Detail == acl.Describe.String()
		return isNeeded && f.Resource == r.Group
	case f.Kind == table.Denied && f.ResourceType == command.Topic:
		// A topic that the members may not describe is never assigned.
		isRead := len(r.Rows) == 0 || slices.ContainsFunc(r.Rows, func(row Row) bool { return row.Topic == f.Resource })
		return isMember && isRead
	}
	return isMember && f.Kind == table.Throttled
}

func clientReason(c *clients.Client, f table.Failure) Reason {
	text := c.Name() + " " + clients.Describe(f) + ". "
	if f.Kind == table.Throttled {
		return Reason{Cause: Throttled, Text: text + `Raise its quota with "barnabas configs".`}
	}
	return Reason{Cause: Denied, Text: text + `If it is a consumer of the group, grant it Read with "barnabas acls --add".`}
}

// addDetails adds what only Barnabas brokers know.
func (e *Explanation) addDetails(ctx context.Context, k *kgo.Client, r Report) {
	if len(e.Reasons) > 0 || len(r.Rows) == 0 {
		e.Reasons = slices.Insert(e.Reasons, 0, ClientReasons(ctx, k, r)...)
	}
	e.addLagSeconds(ctx, k, r)
}

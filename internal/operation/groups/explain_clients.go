package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/clients"
	"barnabas/internal/protocol/command"
	"barnabas/internal/security/acl"
	table "barnabas/internal/service/clients"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// A member that fails does so all the time. A consumer that exits may be restarted only after minutes.
	memberFailureAge   = time.Minute
	outsiderFailureAge = 6 * time.Minute

	mostClientReasons = 5
	mostPrincipals    = 3
)

// listClients returns what the brokers tell the caller, and causes no denial. An explanation stands without it.
func listClients(ctx context.Context, k *kgo.Client, selection table.Selection) []clients.Client {
	ctx, cancel := context.WithTimeout(ctx, 2*detailTimeout)
	defer cancel()
	rights, err := acls.ClusterRights(ctx, k)
	if err != nil || !rights.Has(acl.Describe) || !rights.Has(acl.DescribeConfigs) {
		return nil
	}

	listing, _ := clients.List(ctx, k, selection, detailTimeout)
	clients.Sort(listing.Clients, "name")
	return listing.Clients
}

func (m Member) runsIn(c *clients.Client) bool {
	return m.Client == c.ClientID && strings.TrimPrefix(m.Host, "/") == c.Address
}

// Consumer is a client that has joined a group, or committed for it.
type Consumer struct {
	Principal string `json:"principal"`
	ClientID  string `json:"clientId"`
	Address   string `json:"address"`
	// IdleMs is the time since its last join, heartbeat or commit.
	IdleMs int64 `json:"idleMs"`
}

// Consumers returns the clients of a group's members, the latest first. For a group that has no members,
// or no longer exists, it returns the recent ones. There are none for a caller that may not list the clients.
func Consumers(ctx context.Context, k *kgo.Client, r Report) (consumers []Consumer) {
	if r.Group == "" { // it would select every client
		return nil
	}

	for _, c := range listClients(ctx, k, table.Selection{Group: r.Group}) {
		isMember := slices.ContainsFunc(r.Members, func(m Member) bool { return m.runsIn(&c) })
		if isMember || len(r.Members) == 0 {
			consumers = append(consumers, Consumer{c.Principal, c.ClientID, c.Address, c.IdleMs})
		}
	}
	slices.SortStableFunc(consumers, func(a, b Consumer) int { return cmp.Compare(a.IdleMs, b.IdleMs) })
	return consumers
}

// NameConsumers returns a sentence on the first few principals, each with its first client.
func NameConsumers(consumers []Consumer) string {
	var names []string
	named := map[string]bool{}
	for _, c := range consumers {
		if named[c.Principal] || len(names) == mostPrincipals {
			continue
		}
		named[c.Principal] = true
		idle := (time.Duration(c.IdleMs) * time.Millisecond).Round(time.Second)
		names = append(names, fmt.Sprintf("%s (client %s on %s, %s ago)",
			clients.Printable(c.Principal), clients.Printable(c.ClientID), c.Address, prose.Duration(idle)))
	}

	return "The group was last used by " + prose.AndMore(strings.Join(names, ", "), len(consumers)-len(names)) + "."
}

// ClientReasons returns the quotas and ACLs that hold back a group, which need not exist. Offsets
// cannot show those. There are none for a caller that may not list the clients.
func ClientReasons(ctx context.Context, k *kgo.Client, r Report) []Reason {
	var reasons []Reason
	for _, c := range listClients(ctx, k, table.Selection{Failing: true}) {
		if i := slices.IndexFunc(c.Failures, func(f table.Failure) bool { return r.suffersFrom(&c, f) }); i >= 0 {
			reasons = append(reasons, clientReason(&c, c.Failures[i]))
		}
	}
	return reasons[:min(len(reasons), mostClientReasons)]
}

// suffersFrom reports whether a client's failure concerns the group.
func (r *Report) suffersFrom(c *clients.Client, f table.Failure) bool {
	age := time.Duration(f.AgeMs) * time.Millisecond
	isMember := slices.ContainsFunc(r.Members, func(m Member) bool { return m.runsIn(c) })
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
		// Each list may wait for a broker that is down.
		var listed sync.WaitGroup
		listed.Go(func() { e.Consumers = Consumers(ctx, k, r) })
		e.Reasons = slices.Insert(e.Reasons, 0, ClientReasons(ctx, k, r)...)
		listed.Wait()
	}

	e.addLagSeconds(ctx, k, r)
	if len(e.Consumers) > 0 {
		e.Summary += " " + NameConsumers(e.Consumers)
	}
	e.addHistory(ctx, k, r)
}

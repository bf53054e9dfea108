package diagnose

import (
	"cmp"
	"slices"
	"time"

	"barnabas/internal/operation/clients"
	table "barnabas/internal/service/clients"
	"barnabas/internal/sys/prose"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// listTopicClients is clients --topic. A limit of 0 lists all.
func listTopicClients(c *cli.Call, k *kgo.Client, limit int) error {
	a := c.Args
	t, err := clients.OfTopic(c.Context, k, a.Text("topic"), cli.WhyTimeout)
	if err != nil {
		return err
	}
	known, err := readClientDetails(c, k, t)
	if err != nil {
		return err
	}

	isHiddenBroker := func(u table.Use) bool { return u.Broker && u.Inspects && !a.Has("include-brokers") }
	hidesBrokers := slices.ContainsFunc(t.Uses, isHiddenBroker)
	t.Uses = slices.DeleteFunc(t.Uses, func(u table.Use) bool { return isHiddenBroker(u) || !matchesFilters(a, known.of(u)) })
	if a.Has("sort") {
		slices.SortStableFunc(t.Uses, func(x, y table.Use) int { return clients.Compare(known.of(x), known.of(y), a.Text("sort")) })
	}
	total := len(t.Uses)
	if limit > 0 {
		t.Uses = t.Uses[:min(total, limit)]
	}

	for _, missing := range t.Missing {
		c.Warnf("%v.", missing)
	}
	if t.UnlistedMs != table.Never {
		c.Warnf("the brokers had no room for all clients; an unlisted one used the topic %s.", formatAge(t.UnlistedMs))
	}
	if c.JSON {
		return c.PrintJSON(t)
	}

	printUses(c, t.Uses)
	if more := total - len(t.Uses); more > 0 {
		c.Notef("--limit 0 lists %d more.", more)
	}
	if hidesBrokers {
		c.Notef("--include-brokers also lists the brokers that have read the topic.")
	}
	if t.Filling {
		c.Notef("A mirror link or a restore is filling this topic.")
	}
	c.Notef("The brokers have watched this topic for %s. An application that was stopped for all that time is not seen.", formatSpan(t.WatchedMs))
	return nil
}

// clientDetails are the failures and counts of the present and recent clients, in all topics.
type clientDetails map[table.Identity]clients.Client

// readClientDetails asks the brokers only if a filter or an order needs more than the topic's entries have.
// It adds the brokers that do not respond to those that the topic misses.
func readClientDetails(c *cli.Call, k *kgo.Client, t *clients.TopicUse) (clientDetails, error) {
	ordersByEntry := !c.Args.Has("sort") || slices.Contains([]string{"traffic", "bytes-in", "bytes-out", "name"}, c.Args.Text("sort"))
	if ordersByEntry && !c.Args.Has("failing") {
		return nil, nil
	}

	listing, err := clients.List(c.Context, k, table.Selection{}, cli.WhyTimeout)
	if err != nil {
		return nil, err
	}
	for _, m := range listing.Missing {
		if !slices.ContainsFunc(t.Missing, func(known clients.Missing) bool { return known.Broker == m.Broker }) {
			t.Missing = append(t.Missing, m)
		}
	}

	details := clientDetails{}
	for _, one := range listing.Clients {
		details[one.Identity] = one
	}
	return details, nil
}

// of returns the client of an entry, with only the entry's traffic.
func (d clientDetails) of(u table.Use) *clients.Client {
	one := d[u.Identity]
	one.Identity, one.BytesIn, one.BytesOut = u.Identity, 0, u.Rate
	if u.Role == table.Writes.String() {
		one.BytesIn, one.BytesOut = u.Rate, 0
	}
	return &one
}

func printUses(c *cli.Call, all []table.Use) {
	if len(all) == 0 {
		c.Printf("No client matches.\n")
		return
	}

	rows := [][]string{{"ROLE", "PRINCIPAL", "CLIENT-ID", "ADDRESS", "SOFTWARE", "BYTES/S", "LAST"}}
	for _, u := range all {
		user, id := clients.Printable(u.Principal), clients.Printable(u.ClientID)
		if u.Outside {
			user, id = clients.Outsider, "-"
		}
		rows = append(rows, []string{u.Role, user, id, cmp.Or(u.Address, "-"), cmp.Or(u.Software, "-"), prose.Bytes(u.Rate), formatAge(u.IdleMs)})
	}
	c.PrintColumns(0, rows)

	if slices.ContainsFunc(all, func(u table.Use) bool { return u.Inspects }) {
		c.Notef("The reads of the web UI, admin commands, mirror links and brokers do not count as a use of the topic.")
	}
}

func formatSpan(ms int64) string {
	if ms == table.Never {
		return "-"
	}
	return prose.Duration((time.Duration(ms) * time.Millisecond).Truncate(time.Second))
}

func formatAge(ms int64) string {
	if ms == table.Never {
		return "-"
	}
	return formatSpan(ms) + " ago"
}

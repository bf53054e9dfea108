package ui

import (
	"fmt"
	"testing"

	"barnabas/barnabastest"
	"barnabas/internal/operation/clients"
	table "barnabas/internal/service/clients"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheClientsPageFoldsAdminClients(t *testing.T) {
	cluster := barnabastest.Start(t)
	s, _ := serveCluster(t, cluster)
	for _, id := range []string{"adminclient-11", "adminclient-22", "adminclient-33", "adminclient-billing"} {
		k, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.ClientID(id))
		must(t, err)
		t.Cleanup(k.Close)
		must(t, k.Ping(t.Context()))
	}

	for search, want := range map[string]string{
		"adminclient":    "4 clients: [adminclient-* (3 clients) adminclient-billing]",
		"adminclient-22": "1 clients: [adminclient-22]",
	} {
		page := get[listing[clientRow]](t, s, "clients?sort=name&q="+search)
		var names []string
		for _, row := range page.Rows {
			names = append(names, row.Name)
		}
		if got := fmt.Sprintf("%d clients: %v", page.Items, names); got != want {
			t.Errorf("a search for %s finds %s, want %s", search, got, want)
		}
	}
}

func TestFoldedRowsKeepUsersApartAndAddUp(t *testing.T) {
	denied := table.Failure{Kind: table.Denied, Detail: "Alter", Resource: "orders"}
	var all []clients.Client
	for i, id := range []table.Identity{
		{Principal: "User:a", Address: "10.0.0.2"},
		{Principal: "User:a", Address: "10.0.0.1"},
		{Principal: "User:a", Address: "10.0.0.1"},
		{Principal: "User:a", Address: "10.0.0.9", Unauthenticated: true},
		{Principal: "User:b", Address: "10.0.0.1"},
	} {
		id.ClientID = fmt.Sprint("adminclient-", i)
		totals := table.Totals{ThrottledMs: 5, Denials: 2}
		all = append(all, clients.Client{Identity: id, Connections: 1, BytesIn: 10, Totals: totals, Failures: []table.Failure{denied}})
	}

	folded := clients.FoldAdminClients(all)
	clients.Sort(folded, "name")
	var got []string
	for _, c := range folded {
		row := newClientRow(c)
		got = append(got, fmt.Sprintln(row.User, row.Name, row.Address, row.Connections, row.BytesIn, row.ThrottledMs, row.Denials, len(row.Problems)))
	}
	want := []string{
		"User:a adminclient-* (3 clients) 10.0.0.1, 10.0.0.2 3 30 15 6 1\n",
		"(User:a) adminclient-3 10.0.0.9 1 10 5 2 1\n",
		"User:b adminclient-4 10.0.0.1 1 10 5 2 1\n",
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("rows = %q, want %q", got, want)
	}
}

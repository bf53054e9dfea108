package ui

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"barnabas/internal/operation/clients"
	"barnabas/internal/protocol/command"
	"barnabas/internal/security/acl"
	table "barnabas/internal/service/clients"
)

type clientRow struct {
	clients.Client
	User     string   `json:"user"`
	Name     string   `json:"name"`
	Problems []string `json:"problems"`
}

// getClients is "barnabas clients".
func getClients(r *request) (any, error) {
	if !r.may(acl.Describe) || !r.may(acl.DescribeConfigs) {
		return nil, clients.ErrDenied
	}
	found, err := clients.List(r.ctx, r.kafka, table.Selection{}, detailTimeout)
	if errors.Is(err, command.ErrUnsupported) {
		return nil, &problem{http.StatusNotImplemented, "These brokers do not list their clients.", "They are Apache Kafka."}
	}
	if err != nil {
		return nil, err
	}

	// The filters come first, so that a search for one id or address finds that client's own counts.
	selected := slices.DeleteFunc(found.Clients, func(c clients.Client) bool { return !r.selectsClient(&c) })
	folded := clients.FoldAdminClients(selected)

	// Sort puts names in ascending order, and numbers in descending order.
	column, descending := r.sortColumn()
	clients.Sort(folded, column)
	if column != "" && descending == (column == "name") {
		slices.Reverse(folded)
	}

	var rows []clientRow
	for _, c := range folded {
		rows = append(rows, newClientRow(c))
	}
	page := paginate(r, rows)
	page.Items = len(selected)
	page.Warning = missingClients(found.Missing)
	return page, nil
}

func (r *request) selectsClient(c *clients.Client) bool {
	switch {
	case c.IsRoutine() && !r.query.Has("brokers"):
		return false
	case r.query.Has("failing") && len(c.Failures) == 0:
		return false
	}
	return slices.ContainsFunc([]string{c.Principal, c.ClientID, c.Address, c.Software}, r.matches)
}

func newClientRow(c clients.Client) clientRow {
	row := clientRow{Client: c, User: c.User(), Name: clients.Printable(c.ClientID), Problems: []string{}}
	subject := "It "
	if c.Folded > 0 {
		row.Name = fmt.Sprintf("%s (%d clients)", row.Name, c.Folded)
		subject = "At least one "
	}

	for _, f := range c.Failures {
		row.Problems = append(row.Problems, subject+clients.Describe(f)+".")
	}
	return row
}

func missingClients(missing []clients.Missing) *problem {
	if len(missing) == 0 {
		return nil
	}
	var reasons []string
	for _, m := range missing {
		reasons = append(reasons, m.String())
	}
	return &problem{http.StatusBadGateway, "It lacks the clients of some brokers.", strings.Join(reasons, "; ") + "."}
}

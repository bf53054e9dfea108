package users

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"barnabas/internal/operation/users"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
)

type userRow struct {
	Name       string   `json:"user"`
	Mechanisms []string `json:"mechanisms"`
	Access     []string `json:"access"`
}

func (u *usersCall) list() error {
	all, err := users.List(u.Context, u.kafka)
	if err != nil {
		return err
	}
	access, err := u.readAccess()
	if err != nil {
		return err
	}
	rows := []userRow{}
	for _, user := range all {
		rows = append(rows, userRow{user.Name, user.Mechanisms(), users.Summarize(access[user.Name])})
	}
	if u.JSON {
		return u.PrintJSON(map[string]any{"users": rows})
	}
	table := tabwriter.NewWriter(u.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "USER\tMECHANISMS\tACLS")
	for _, row := range rows {
		lines := cmp.Or(strings.Join(row.Access, "\n\t\t"), "none")
		fmt.Fprintf(table, "%s\t%s\t%s\n", u.Escape(row.Name), strings.Join(row.Mechanisms, ","), lines)
	}
	return table.Flush()
}

func (u *usersCall) describe() error {
	user, err := users.Find(u.Context, u.kafka, u.name)
	if err != nil {
		return err
	}
	access, err := u.readAccess()
	if err != nil {
		return err
	}
	row := userRow{u.name, user.Mechanisms(), users.Summarize(access[u.name])}
	shared := users.Summarize(access[acl.Wildcard])
	if u.JSON {
		return u.PrintJSON(struct {
			userRow
			Shared []string `json:"accessOfAllUsers"`
		}{row, shared})
	}
	u.Printf("User: %s\nMechanisms: %s\n", u.name, strings.Join(row.Mechanisms, ", "))
	u.printAccess("ACLs", row.Access)
	if len(shared) > 0 {
		u.printAccess("ACLs of all users", shared)
	}
	if len(row.Access) == 0 {
		u.Notef("A user who is among the brokers' super.users may do everything, and needs no ACLs.")
	}
	return nil
}

func (u *usersCall) readAccess() (map[string][]acl.Binding, error) {
	access, err := users.Access(u.Context, u.kafka)
	if errors.Is(err, kerr.SecurityDisabled) {
		u.Warnf("the cluster has no authorizer, so every user may do everything.")
		return nil, nil
	}
	if errors.Is(err, wire.ErrOmittedACLs) {
		u.Warnf("%v.", err)
		return access, nil
	}
	return access, err
}

func (u *usersCall) printAccess(heading string, lines []string) {
	if len(lines) == 0 {
		u.Printf("%s: none\n", heading)
		return
	}
	u.Printf("%s:\n", heading)
	for _, line := range lines {
		u.Printf("  %s\n", u.Escape(line))
	}
}

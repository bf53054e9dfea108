package users

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/operation/users"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

var userActions = []string{"create", "grant", "list", "describe", "set-password", "delete"}

// Command is "barnabas users".
func Command() *cli.Command {
	return &cli.Command{
		Name: "users", Short: "Create users with their ACLs and client settings",
		Purpose: "This tool creates, lists and deletes SCRAM users together with their ACLs, and changes their passwords.",
		Long: "create NAME generates a password, grants access, and prints the settings for Java, librdkafka and the schema registry. " +
			"The options that grant access may be repeated, and a name that ends in * is a prefix. Access to a topic includes its schemas.\n\n" +
			"grant NAME adds access with the same options, and describe NAME shows it. barnabas acls --remove takes it away.\n\n" +
			"set-password NAME replaces the password, and keeps open connections unless you add --revoke. " +
			"delete NAME removes the password and the ACLs that allow the user anything, and always revokes. See docs/operate/security/users.md.",
		Example: []string{
			"barnabas users create billing --produce invoices --consume orders --group billing --profile prod --out billing",
			"barnabas users grant billing --consume refunds --profile prod",
			"barnabas users list --profile prod",
			"barnabas users describe billing --profile prod",
			"barnabas users set-password billing --revoke --profile prod",
			"barnabas users delete billing --profile prod",
		},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig, cli.Yes, cli.DryRun,
			{Name: "produce", Arg: "topic", Topic: true, Text: "With create or grant: a topic that the user may create and write to."},
			{Name: "consume", Arg: "topic", Topic: true, Text: "With create or grant: a topic that the user may read."},
			{Name: "group", Arg: "group", Group: true, Text: "With create or grant: a group that the user may join."},
			{Name: "transactional-id", Arg: "id", Text: "With create or grant: a transactional id that the user may use."},
			{Name: "mechanism", Arg: "name", Values: users.Mechanisms(),
				Text: "With create: SCRAM-SHA-256 or SCRAM-SHA-512. The default is the one that you log in with, else SCRAM-SHA-512."},
			{Name: "revoke", Text: "With set-password: close the connections that used an earlier password, and delete the user's delegation tokens."},
			{Name: "password-file", Arg: "file", Text: "Read the password from this file, or from standard input for -, in place of generating one."},
			{Name: "out", Arg: "directory", Text: "Write the settings to files in this directory in place of printing them."},
		},
		Words: complete,
		Run:   runUsers,
	}
}

// usersCall is one run of the command.
type usersCall struct {
	*cli.Call
	name   string // of the user; empty for list
	props  map[string]string
	kafka  *kgo.Client
	caller users.Caller
	// registry is lookUpRegistry, which runs only once.
	registry func() (map[string]string, error)
}

func (u *usersCall) connect(props map[string]string) (*kgo.Client, error) {
	return u.Connect(u.Args.Text("bootstrap-server"), props)
}

func runUsers(c *cli.Call) error {
	a := c.Args
	if len(a.Rest) > 0 && a.Rest[0] == "revoke" {
		return cli.Usage(`To end a user's connections, use "set-password NAME --revoke" or "delete NAME". ` +
			`To take a right away, use "barnabas acls --remove".`)
	}
	if len(a.Rest) == 0 || !slices.Contains(userActions, a.Rest[0]) {
		return cli.Usage("Name an action: %s.", strings.Join(userActions, ", "))
	}
	action, names := a.Rest[0], a.Rest[1:]
	switch {
	case action == "list" && len(names) > 0:
		return cli.Usage("Unexpected argument %q.", names[0])
	case action != "list" && (len(names) != 1 || names[0] == ""):
		return cli.Usage("%s needs the name of one user.", action)
	case !a.Has("bootstrap-server"):
		return cli.Usage("%s needs --profile or --bootstrap-server.", action)
	}
	err := cmp.Or(
		a.OnlyWith(action, []string{"create"}, "mechanism"),
		a.OnlyWith(action, []string{"create", "grant"}, rightOptions...),
		a.OnlyWith(action, []string{"create", "set-password"}, "password-file", "out"),
		a.OnlyWith(action, []string{"set-password"}, "revoke"),
		a.OnlyWith(action, []string{"create", "grant", "set-password", "delete"}, "dry-run"),
	)
	if err != nil {
		return err
	}
	u := &usersCall{Call: c, name: strings.Join(names, "")}
	u.registry = sync.OnceValues(u.lookUpRegistry)
	if u.props, err = cli.ReadProperties(a.Text("command-config")); err != nil {
		return err
	}
	if u.kafka, err = u.connect(u.props); err != nil {
		return err
	}
	defer u.kafka.Close()
	u.caller = users.Caller{User: cli.UserOf(u.props), Mechanism: cli.Mechanism(u.props)}
	switch action {
	case "create":
		return u.create()
	case "grant":
		return u.grant()
	case "describe":
		return u.describe()
	case "set-password":
		return u.setPassword()
	case "delete":
		return u.delete()
	}
	return u.list()
}

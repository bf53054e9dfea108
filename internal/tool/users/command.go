package users

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation/users"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Command is "barnabas users".
func Command() *cli.Command {
	return &cli.Command{
		Name: "users", Short: "Create users with their ACLs and client settings",
		Long:    "The users log in with SCRAM. See docs/operate/security/users.md.",
		Actions: userActions,
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig, cli.Yes, cli.DryRun,
			{Name: "produce", Arg: "topic", Topic: true, Text: "A topic that the user may create and write to."},
			{Name: "consume", Arg: "topic", Topic: true, Text: "A topic that the user may read."},
			{Name: "group", Arg: "group", Group: true, Text: "A group that the user may join."},
			{Name: "transactional-id", Arg: "id", Text: "A transactional id that the user may use."},
			{Name: "mechanism", Arg: "name", Values: users.Mechanisms(),
				Text: "SCRAM-SHA-256 or SCRAM-SHA-512. The default is the one that you log in with, else SCRAM-SHA-512."},
			{Name: "no-revoke", Text: "Keep the user's open connections and delegation tokens, as for a planned change."},
			{Name: "revoke", Text: "Fail if a broker cannot close the user's connections."},
			{Name: "password-file", Arg: "file", Text: "Read the password from this file, or from standard input for -, in place of generating one."},
			{Name: "external", Text: "Give the settings the addresses of \"barnabas init --external\", and no schema registry."},
			{Name: "out", Arg: "directory", Text: "Write the settings to files in this directory in place of printing them."},
		},
		Instead: map[string]string{
			"revoke": `To end a user's connections, use "set-password NAME" or "delete NAME". ` +
				`To take a right away, use "barnabas acls remove".`,
			"update":     "To add access, use \"grant NAME\". To replace the password, use \"set-password NAME\".",
			"--password": "Other users of this machine could read it there. Use --password-file FILE, or let the command generate one.",
			"--topic":    "Use --produce TOPIC or --consume TOPIC.",
			"--read":     "Use --consume TOPIC.",
			"--write":    "Use --produce TOPIC.",
		},
		Words: complete,
		Run:   runUsers,
	}
}

const accessDetails = "The options that grant access may be repeated, and a name that ends in * is a prefix. Access to a topic includes its schemas."

var userActions = []cli.Action{
	{
		Word: "create", Aliases: []string{"add"}, Summary: "Give an application a login and access to topics.",
		Details:  "It generates a password, and prints the settings for Java, librdkafka and the schema registry. " + accessDetails,
		Operands: "NAME", Effect: cli.Adds,
		Options: slices.Concat(rightOptions, []string{"out", "external", "password-file", "mechanism", "dry-run"}),
		Examples: []string{
			"barnabas users create billing --produce invoices --consume orders --group billing",
			"barnabas users create reports --consume 'sales.*' --group reports --out reports --profile prod",
		},
	},
	{
		Word: "grant", Summary: "Give a user more access.",
		Details:  accessDetails + " \"barnabas acls remove\" takes access away.",
		Operands: "NAME",
		Options:  slices.Concat(rightOptions, []string{"dry-run"}),
		Examples: []string{"barnabas users grant billing --consume refunds --profile prod"},
	},
	{
		Word: "list", Summary: "Show all users with their access.", Effect: cli.Reads,
		Examples: []string{"barnabas users list"},
	},
	{
		Word: "describe", Aliases: []string{"get"}, Summary: "Show the mechanisms and the access of a user.", Operands: "NAME", Effect: cli.Reads,
		Examples: []string{"barnabas users describe billing"},
	},
	{
		Word: "set-password", Summary: "Replace a user's password, and print the new settings.",
		Details:  "It closes the connections that used an earlier password, and deletes the user's delegation tokens.",
		Operands: "NAME",
		Options:  []string{"no-revoke", "revoke", "out", "external", "password-file", "dry-run", "yes"},
		Examples: []string{"barnabas users set-password billing --profile prod"},
	},
	{
		Word: "delete", Summary: "Delete a user, and close its connections.",
		Details:  "It removes the password, the delegation tokens, and the ACLs that allow the user anything.",
		Operands: "NAME",
		Options:  []string{"dry-run", "yes"},
		Examples: []string{"barnabas users delete billing --profile prod"},
	},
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

// runUsers checks the operands and options against the action, connects, and runs the action. The
// schema registry is looked up at most once, and only if the action needs it.
func runUsers(c *cli.Call) error {
	a := c.Args
	action, names := a.Rest[0], a.Rest[1:]
	switch {
	case action == "list" && len(names) > 0:
		return cli.Usage("Unexpected argument %q.", names[0])
	case action != "list" && (len(names) != 1 || names[0] == ""):
		return cli.Usage("%s needs the name of one user.", action)
	}
	err := cmp.Or(
		a.Require("bootstrap-server"),
		a.OnlyWith(action, []string{"create"}, "mechanism"),
		a.OnlyWith(action, []string{"create", "grant"}, rightOptions...),
		a.OnlyWith(action, []string{"create", "set-password"}, "password-file", "out", "external"),
		a.OnlyWith(action, []string{"set-password"}, "revoke", "no-revoke"),
		a.Exclude("revoke", "no-revoke"),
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
	u.caller = users.Caller{User: clientconn.UserOf(u.props), Mechanism: clientconn.Mechanism(u.props)}

	// These cannot be run again once the user exists, or is gone. To stop at a lost response would
	// discard a password that is in effect, or leave a deleted user's connections open.
	if action == "create" || action == "delete" {
		clientconn.AllowRepeats(u.kafka)
	}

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

package profile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"text/tabwriter"

	"barnabas/internal/clientconn"
	"barnabas/internal/tool/cli"
)

// ProfileCommand is "barnabas profile".
func ProfileCommand() *cli.Command {
	return &cli.Command{
		Name: "profile", Short: "Save a cluster's address and credentials under a name",
		Long:    "Other commands then need only --profile NAME. See docs/operate/security/users.md.",
		Actions: profileActions,
		Options: []cli.Option{
			{Name: "bootstrap-server", Aliases: []string{"b", "brokers"}, Arg: "host:port", Text: "The brokers, if not bootstrap.servers of --command-config."},
			{Name: "command-config", Arg: "file", Text: "The client properties to copy."},
			{Name: "replace", Text: "Replace a profile of the same name."},
			{Name: "none", Text: "Have no default profile."},
			{Name: "dry-run", Text: "Check that the profile exists, and keep it."},
		},
		Words: func(_ context.Context, _ *cli.Command, before []string) []string {
			if len(before) == 0 {
				return nil
			}
			names, _ := cli.ProfileNames() // completion shows no errors
			return names
		},
		Run: runProfile,
	}
}

var profileActions = []cli.Action{
	{
		Word: "save", Aliases: []string{"create", "add"}, Summary: "Save an address and credentials, for --profile NAME.",
		Details:  "The copy is in ~/.config/barnabas/profiles, and only you can read it.",
		Operands: "NAME",
		Options:  []string{"bootstrap-server", "command-config", "replace"},
		Examples: []string{"barnabas profile save dev -b localhost:9092", "barnabas profile save staging --command-config admin.properties"},
	},
	{
		Word: "list", Summary: "Show the profiles, without their secrets.", Effect: cli.Reads,
		Examples: []string{"barnabas profile list"},
	},
	{
		Word: "use", Summary: "Make a profile the default.",
		Details:  "The default applies to dry runs, and to commands that only read, create or produce. Every other command needs --profile or -b.",
		Operands: "NAME",
		Options:  []string{"none"},
		Examples: []string{"barnabas profile use dev", "barnabas profile use --none"},
	},
	{
		Word: "delete", Summary: "Delete a profile.",
		Operands: "NAME",
		Options:  []string{"dry-run"},
		Examples: []string{"barnabas profile delete dev"},
	},
}

func runProfile(c *cli.Call) error {
	a := c.Args
	action, names := a.Rest[0], a.Rest[1:]
	err := cmp.Or(
		a.OnlyWith(action, []string{"save"}, "bootstrap-server", "command-config", "replace"),
		a.OnlyWith(action, []string{"use"}, "none"),
		a.OnlyWith(action, []string{"delete"}, "dry-run"),
	)
	if err != nil {
		return err
	}

	nameless := action == "list" || a.Has("none")
	switch {
	case nameless && len(names) > 0:
		return cli.Usage("Unexpected argument %q.", names[0])
	case !nameless && len(names) != 1:
		return cli.Usage("%s needs the name of one profile.", action)
	case action == "save":
		err = saveProfile(c, names[0])
	case action == "delete":
		err = deleteProfile(c, names[0])
	case a.Has("none"):
		err = useNoProfile(c)
	case action == "use":
		err = useProfile(c, names[0])
	}

	if err == nil && c.DryRun() {
		return c.EndDryRun(nil)
	}
	if err == nil && (action == "list" || c.JSON) {
		return listProfiles(c)
	}
	return err
}

func saveProfile(c *cli.Call, name string) error {
	p, err := cli.NewProfile(name)
	if err != nil {
		return err
	}
	if _, err := os.Stat(p.File); err == nil && !c.Args.Has("replace") {
		return cli.Errorf("Profile %s exists. --replace replaces it, with its credentials.", name)
	}

	file := c.Args.Text("command-config")
	resolved, err := cli.ReadProperties(file)
	if err != nil {
		return err
	}
	servers := cmp.Or(c.Args.Text("bootstrap-server"), resolved["bootstrap.servers"])
	if !clientconn.ValidServers(servers) {
		return cli.Usage("A profile needs HOST:PORT in --bootstrap-server, or in bootstrap.servers of --command-config.")
	}

	c.WarnMisspelled(resolved)
	if _, err := cli.NewConnector(c.ClientConfig(servers, resolved)); err != nil {
		return err
	}

	// As written, so that a secret which a config provider supplies is not copied.
	if p.Properties, err = cli.ReadLiteralProperties(file); err != nil {
		return err
	}
	p.Properties["bootstrap.servers"] = servers
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	makePathsAbsolute(p.Properties, dir)

	if err := p.Save(); err != nil {
		return err
	}
	c.Printf("Saved profile %s in %s. Use it with --profile %[1]s.\n", name, p.File)
	return nil
}

func useProfile(c *cli.Call, name string) error {
	if _, err := cli.LoadProfile(name); err != nil {
		return err
	}
	if err := cli.SetDefaultProfile(name); err != nil {
		return err
	}
	c.Printf("Commands that read, create or produce now default to profile %s. The others need --profile %[1]s.\n", name)
	if os.Getenv(cli.ServerVariable) != "" {
		fmt.Fprintf(c.Err, "Warning: %s is set, and takes precedence over the default profile.\n", cli.ServerVariable)
	}
	return nil
}

func useNoProfile(c *cli.Call) error {
	if err := cli.SetDefaultProfile(""); err != nil {
		return err
	}
	c.Printf("There is no default profile.\n")
	return nil
}

// deleteProfile does not read the file, so that it also removes a corrupt one.
func deleteProfile(c *cli.Call, name string) error {
	p, err := cli.NewProfile(name)
	if err != nil {
		return err
	}
	if _, err := os.Stat(p.File); errors.Is(err, fs.ErrNotExist) {
		return cli.Errorf("There is no profile %s.", name)
	}
	if c.DryRun() {
		c.Would("delete profile %s", name)
		return nil
	}
	current, err := cli.DefaultProfile()
	if err == nil && current == name {
		err = useNoProfile(c)
	}
	if err != nil {
		return err
	}
	if err := os.Remove(p.File); err != nil {
		return err
	}
	c.Printf("Deleted profile %s.\n", name)
	return nil
}

// profileRow describes a profile without its secrets.
type profileRow struct {
	Name    string `json:"name"`
	Default bool   `json:"default"`
	Servers string `json:"bootstrap_servers"`
	User    string `json:"user,omitempty"`
	File    string `json:"file"`
}

// listProfiles shows the readable profiles, and warns of the others.
func listProfiles(c *cli.Call) error {
	names, err := cli.ProfileNames()
	if err != nil {
		return err
	}
	current, err := cli.DefaultProfile()
	if err != nil {
		return err
	}

	rows := []profileRow{}
	for _, name := range names {
		p, err := cli.LoadProfile(name)
		if err != nil {
			fmt.Fprintln(c.Err, "Warning:", cli.ErrorText(err))
			continue
		}
		rows = append(rows, profileRow{name, name == current, p.Servers(), clientconn.UserOf(p.Properties), p.File})
	}

	if c.JSON {
		return c.PrintJSON(map[string]any{"profiles": rows})
	}
	if len(names) == 0 {
		c.Printf("There are no profiles. \"barnabas profile save\" adds one.\n")
		return nil
	}

	table := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "PROFILE\tUSER\tBOOTSTRAP SERVERS")
	for _, row := range rows {
		if row.Default {
			row.Name += " (default)"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", row.Name, cmp.Or(row.User, "-"), row.Servers)
	}
	return table.Flush()
}

// Package format implements kafka-storage. A node needs no formatting, so format only leaves
// the cluster id and the first SCRAM users for the node's first start; see package bootstrap.
//
// Invariant: it creates directories and that one file, and changes nothing that exists.
package format

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"barnabas/internal/cluster/bootstrap"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
)

const votersFromConfig = "The voters are those of controller.quorum.voters or controller.quorum.bootstrap.servers."

// withoutEffect are Kafka's options that scripts pass, with the reason why each changes nothing here.
var withoutEffect = []cli.Option{
	{Name: "release-version", Short: "r", Arg: "version", Text: "There is no metadata log whose version could be chosen."},
	{Name: "feature", Short: "f", Arg: "name=level", Text: "Set features with barnabas features once the cluster runs."},
	{Name: "standalone", Short: "s", Text: votersFromConfig},
	{Name: "initial-controllers", Short: "I", Arg: "voters", Text: votersFromConfig},
	{Name: "no-initial-controllers", Short: "N", Text: votersFromConfig},
}

// Command returns barnabas storage.
func Command() *cli.Command {
	options := []cli.Option{
		{Name: "config", Short: "c", Arg: "file", Text: "The node's server.properties."},
		{Name: "cluster-id", Short: "t", Arg: "id", Text: "The id of the new cluster, the same on every node."},
		{Name: "add-scram", Short: "S", Arg: "credential",
			Text: "A first user, as SCRAM-SHA-512=[name=alice,password=secret]. It may also have iterations and salt, " +
				"and saltedpassword in place of password. May be repeated."},
		{Name: "ignore-formatted", Short: "g", Text: "Skip the directories that are formatted or in use."},
	}
	var ineffective []string
	for _, o := range withoutEffect {
		o.Text = "Has no effect. " + o.Text
		options = append(options, o)
		ineffective = append(ineffective, o.Name)
	}

	return &cli.Command{
		Name: "storage", Script: "kafka-storage", Short: "Give a new cluster its id and its first SCRAM users",
		Actions: []cli.Action{{
			Word: "format", Summary: "Leave the cluster id and the first SCRAM users for a node's first start.",
			Details: "Formatting is optional. It writes the file " + bootstrap.FileName + " into each log directory, and changes no existing data. " +
				"The users are created once per cluster, so neither a restart nor a new node undoes a changed password or brings a deleted user back.",
			Options: []string{"config", "cluster-id", "add-scram", "ignore-formatted"},
			Rare:    ineffective,
			Examples: []string{
				"barnabas storage format -c server.properties -t q1Sh9_ISTiaMeg0nS5LrVA --add-scram 'SCRAM-SHA-512=[name=admin,password=secret]'",
			},
		}, {
			Word: "random-uuid", Summary: "Print a new cluster id.",
			Examples: []string{"barnabas storage random-uuid"},
			Effect:   cli.Reads,
		}},
		Options: options,
		Run:     run,
	}
}

func run(c *cli.Call) error {
	action, err := c.WordAction()
	switch {
	case err != nil:
		return err
	case action.Word == "format":
		return formatDirectories(c)
	case c.JSON:
		return c.PrintJSON(map[string]string{"uuid": wire.NewUUID().String()})
	}
	c.Printf("%s\n", wire.NewUUID())
	return nil
}

// formatDirectories writes the bootstrap file, with the cluster id and any SCRAM credentials, to
// each of the node's directories that is not yet formatted. It checks all directories before it
// writes to any.
func formatDirectories(c *cli.Call) error {
	a := c.Args
	if err := a.Require("config", "cluster-id"); err != nil {
		return err
	}

	f := bootstrap.File{ClusterID: a.Text("cluster-id"), Credentials: bootstrap.Credentials{}}
	if !regexp.MustCompile(`^[!-~]{1,255}$`).MatchString(f.ClusterID) {
		return cli.Terse("A cluster id must be 1 to 255 printable ASCII characters without spaces; barnabas storage random-uuid prints one.")
	}
	for _, argument := range a.All("add-scram") {
		if err := addSCRAM(f.Credentials, argument); err != nil {
			return err
		}
	}

	node, err := readConfig(a.Text("config"))
	if err != nil {
		return err
	}
	fresh, err := unformatted(node, f.ClusterID, a.Has("ignore-formatted"))
	if err != nil {
		return err
	}

	for _, o := range withoutEffect {
		if a.Has(o.Name) {
			fmt.Fprintf(c.Err, "Warning: --%s has no effect. %s\n", o.Name, o.Text)
		}
	}

	if len(fresh) == 0 && !c.JSON {
		c.Printf("All of the log directories are already formatted.\n")
	}
	for _, dir := range fresh {
		if !c.JSON {
			c.Printf("Formatting %s directory %s with metadata.version %s.\n", purpose(node, dir), dir, node.IBP())
		}
		if err := vfs.MkdirAllSynced(vfs.OS, dir, layout.LogDirMode); err != nil {
			return err
		}
		if err := vfs.WriteFileAtomic(vfs.OS, filepath.Join(dir, bootstrap.FileName), f.Encode(), 0o600, true); err != nil {
			return err
		}
	}

	if c.JSON {
		return c.PrintJSON(map[string]any{"formatted": append([]string{}, fresh...)})
	}
	return nil
}

func readConfig(file string) (*config.Broker, error) {
	loader := config.NewLoader()
	if err := loader.ReadFile(file); err != nil {
		return nil, err
	}
	checked := loader.Check(config.JVMOptionsFromEnv())
	if len(checked.Errors) > 0 {
		return nil, fmt.Errorf("%s: %s", file, checked.Errors[0].Text)
	}
	if !checked.Config.EmbeddedKeeper() {
		return nil, cli.Terse("%s sets zookeeper.connect. Only a node with an embedded quorum can be formatted; start this one as it is.", file)
	}
	return checked.Config, nil
}

// purpose returns Kafka's word for a directory.
func purpose(node *config.Broker, dir string) string {
	if dir == filepath.Clean(cmp.Or(node.String("metadata.log.dir"), node.LogDirs()[0])) {
		return "metadata"
	}
	return "data"
}

// unformatted returns the directories to format. It checks all before any is written to.
func unformatted(node *config.Broker, clusterID string, ignoreFormatted bool) (fresh []string, err error) {
	for _, dir := range bootstrap.Directories(node) {
		used, id, err := inspect(dir)
		switch {
		case err != nil:
			return nil, err
		case !used:
			fresh = append(fresh, dir)
		case id != "" && id != clusterID:
			return nil, cli.Terse("%s belongs to the cluster %s, not to %s. "+
				"Pass that id, or remove its %s if no node has started on the directory.", dir, id, clusterID, bootstrap.FileName)
		case !ignoreFormatted: // the start scripts of container images match "already formatted"
			return nil, cli.Terse("Log directory %s is already formatted. To skip it, add --ignore-formatted.", dir)
		}
	}
	return fresh, nil
}

// inspect reports whether a directory is formatted or in use, and for which cluster if it says so.
func inspect(dir string) (used bool, clusterID string, err error) {
	meta, err := metafile.Read(vfs.OS, dir)
	if err != nil {
		return false, "", err
	}
	if meta != nil {
		return true, meta.Identity().ClusterID, nil
	}
	f, err := bootstrap.Read(filepath.Join(dir, bootstrap.FileName))
	if !errors.Is(err, fs.ErrNotExist) {
		return true, f.ClusterID, err
	}
	_, err = os.Stat(filepath.Join(dir, config.KeeperSubdirectory)) // all that a controller has
	return err == nil, "", nil
}

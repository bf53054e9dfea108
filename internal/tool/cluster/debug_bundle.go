package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"barnabas/internal/diagnosis/bundle"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// DebugBundleCommand writes the archive for a bug report. Kafka has no counterpart.
func DebugBundleCommand() *cli.Command {
	return &cli.Command{
		Name: "debug-bundle", Short: "Write one archive for a bug report",
		Actions: []cli.Action{{
			Details: "It collects the releases, configuration, problems, metrics, history, profiles and recent log lines " +
				"of every broker that responds, and names the nodes that it lacks. " +
				"The archive has no secrets and no records. It does have the names of hosts, topics, groups and users. " +
				"It needs Alter on the cluster.",
			Options:  []string{"file", "profile-seconds"},
			Examples: []string{"barnabas debug-bundle", "barnabas debug-bundle -f report.tar.gz --profile-seconds 0"},
			Effect:   cli.Reads,
		}},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "file", Aliases: []string{"f"}, Arg: "file", Text: "The archive, which must not exist. By default it is barnabas-debug-TIME.tar.gz."},
			{Name: "profile-seconds", Arg: "seconds", Default: "5", Unit: time.Second, Text: "The length of the CPU profiles, up to 30. 0 takes none."},
		},
		IgnoresArguments: true,
		Run:              runDebugBundle,
	}
}

func runDebugBundle(c *cli.Call) error {
	if err := c.Args.Require("bootstrap-server"); err != nil {
		return err
	}
	seconds, _, err := c.Args.Integer("profile-seconds", 32)
	if err != nil {
		return err
	}
	profile := time.Duration(seconds) * time.Second
	if profile < 0 || profile > bundle.MaxProfile {
		return cli.Usage("--profile-seconds must be from 0 to %d.", bundle.MaxProfile/time.Second)
	}

	name := "barnabas-debug-" + time.Now().UTC().Format("20060102T150405Z")
	path := name + ".tar.gz"
	if c.Args.Has("file") {
		if path, err = c.Args.One("file"); err != nil {
			return err
		}
	}

	// The file is created first, so that a wrong path costs no wait.
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return cli.Errorf("%s exists. Give another name with --file.", path)
	}
	if err != nil {
		return err
	}

	collected, err := collectBundle(c, profile)
	if err == nil {
		err = collected.Write(file, name)
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return printBundle(c, path, collected.Manifest)
}

func collectBundle(c *cli.Call, profile time.Duration) (*bundle.Bundle, error) {
	props, err := cli.ReadProperties(c.Args.Text("command-config"))
	if err != nil {
		return nil, err
	}
	k, err := c.Connect(c.Args.Text("bootstrap-server"), props, kgo.RequestTimeoutOverhead(profile+bundle.PartTimeout))
	if err != nil {
		return nil, err
	}
	defer k.Close()
	return bundle.Collect(c.Context, k, profile)
}

func printBundle(c *cli.Call, path string, m bundle.Manifest) error {
	if c.JSON {
		return c.PrintJSON(struct {
			File string `json:"file"`
			bundle.Manifest
		}{path, m})
	}
	fmt.Fprintf(c.Out, "Wrote %s.\n", path)
	for _, id := range slices.Sorted(maps.Keys(m.MissingNodes)) {
		fmt.Fprintf(c.Out, "It lacks node %d: %s.\n", id, m.MissingNodes[id])
	}
	for _, name := range cli.SortedKeys(m.MissingFiles) {
		fmt.Fprintf(c.Out, "It lacks %s: %s.\n", name, m.MissingFiles[name])
	}
	return nil
}

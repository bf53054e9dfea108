package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/config"
	"barnabas/internal/launch/kraft"
	"barnabas/internal/launch/preflight"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
)

func importKRaftCommand() *cli.Command {
	return localCommand("import-kraft", "Import the directories of a stopped KRaft node", cli.Action{
		Operands: "[server.properties]",
		Details: "The node may be of Kafka 3.3 to 4.4. Run this on every broker and controller, in any order, then start them from " +
			"the same files. It deletes nothing. If it is interrupted, run it again. See docs/operate/migration/README.md.",
		Examples: []string{
			"barnabas import-kraft server.properties --dry-run",
			"barnabas import-kraft server.properties",
			"barnabas import-kraft server.properties --undo",
		},
	}, []cli.Option{
		overrideOption, fromEnvOption,
		{Name: "dry-run", Text: "Only check and report; Kafka may be running."},
		{Name: "exclude-voter", Arg: "id", Text: "The id of a lost voter, which the first start does not wait for."},
		{Name: "undo", Text: "Give the directories back to Kafka, unless Barnabas has changed a log."},
		{Name: "brokers-undone", Text: "With --undo on a controller: it has succeeded on every broker."},
	}, runImportKRaft)
}

func runImportKRaft(c *cli.Call) error {
	a := c.Args
	o := kraft.Options{FS: vfs.OS, DryRun: a.Has("dry-run"), BrokersUndone: a.Has("brokers-undone")}
	switch {
	case o.BrokersUndone && !a.Has("undo"):
		return errors.New("--brokers-undone needs --undo")
	case a.Has("exclude-voter") && a.Has("undo"):
		return errors.New("--exclude-voter cannot be used with --undo")
	}

	for _, text := range readList(a, "exclude-voter") {
		id, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return cli.Terse("--exclude-voter takes whole numbers, not %q.", text)
		}
		o.Excluded = append(o.Excluded, int32(id))
	}
	o.Excluded = slices.Compact(slices.Sorted(slices.Values(o.Excluded)))

	in, err := requireInput(c)
	if err != nil {
		return err
	}
	in.AnyData = true
	return importKRaft(c.Out, in, o, a.Has("undo"))
}

func importKRaft(out io.Writer, in preflight.Input, o kraft.Options, undo bool) error {
	checked := loadReport(in)
	// A configuration that does not start must not prevent the way back.
	if o.Config = checked.Config; o.Config == nil || (len(checked.Errors) > 0 && !undo) {
		return checked.Err()
	}

	var warnings preflight.Findings // those that start would log
	run, state, next := kraft.Undo, "Kafka's", "Start Kafka once this has succeeded on every node"
	if !undo {
		run, state, next = kraft.Import, "imported", "Run barnabas start once every node is"
		var complete bool
		checked.Config, complete = kraft.StartConfig(o)
		if checked.CheckResources(); complete { // otherwise a dynamic config may supply what is missing
			for _, f := range checked.Errors {
				o.Obstacles = append(o.Obstacles, fmt.Sprint("Barnabas would not start: ", f))
			}
			checked.Errors = nil
		}
		o.RejectsNodes = voters.CheckAdmission(checked.Config)
		warnings = checked.Warnings
	}

	// Root switches to the node's owner before it writes, because that user must be able to use the new files.
	if err := becomeOwner(o.Config); err != nil {
		return err
	}

	r, err := run(o)
	for _, line := range r.Facts {
		fmt.Fprintln(out, line)
	}
	for _, f := range checked.Errors {
		fmt.Fprintln(out, "warning: Barnabas may not start:", f)
	}
	for _, f := range warnings {
		fmt.Fprintln(out, "warning:", f)
	}
	for _, line := range r.Warnings {
		fmt.Fprintln(out, "warning:", line)
	}
	for _, line := range r.Obstacles {
		fmt.Fprintln(out, "error:", line)
	}

	switch {
	case err != nil:
		return err
	case len(r.Obstacles) > 0:
		return errors.New("nothing was changed, because of the errors above")
	case r.Done:
		fmt.Fprintf(out, "This node is already %s. Nothing was changed.\n", state)
	case o.DryRun:
		fmt.Fprintln(out, "The dry run found no error. Nothing was changed.")
	default:
		fmt.Fprintf(out, "This node is now %s. %s.\n", state, next)
	}
	return nil
}

// becomeOwner makes root act as the owner of the node's files, who must be able to use the new ones.
func becomeOwner(c *config.Broker) error {
	var owner syscall.Stat_t
	dir := c.String("keeper.dir")
	entries, _ := os.ReadDir(dir) // missing before the import
	for _, e := range entries {
		if e.Name() != "lost+found" && syscall.Stat(filepath.Join(dir, e.Name()), &owner) == nil && owner.Uid == 0 {
			return nil // the node has run as root, and only root can read its store
		}
	}
	path := filepath.Join(kraft.MetadataDir(c), layout.MetaFile)
	if os.Geteuid() != 0 || syscall.Stat(path, &owner) != nil || owner.Uid == 0 {
		return nil
	}
	if err := errors.Join(syscall.Setegid(int(owner.Gid)), syscall.Seteuid(int(owner.Uid))); err != nil {
		return fmt.Errorf("run this command as the owner of %s: %w", path, err)
	}
	return nil
}

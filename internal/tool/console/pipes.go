package console

import "barnabas/internal/tool/cli"

var commitOnWriteOption = cli.Option{
	Name: "commit-on-write",
	Text: "Allow standard output to be a pipe. A record then counts as done once it is written, even if nothing reads it.",
}.OutsideScript()

// rejectPipe is for a command that is about to finish the records that it prints. A program that fails
// cannot give back what is in its pipe, so the group would skip those records (invariant 6).
// alternatives is a sentence that names the command's safe options.
func rejectPipe(c *cli.Call, group, alternatives string) error {
	if c.Script || !c.Feeds || c.Args.Has(commitOnWriteOption.Name) {
		return nil
	}
	return cli.Terse("Standard output is a pipe, so group %s would lose the records that its reader does not finish. Nothing was read.\n%s\n"+
		"$(...), CI jobs and kubectl exec are pipes too. Redirect to a file, or add --commit-on-write to count each record as done once it is written.",
		group, alternatives)
}

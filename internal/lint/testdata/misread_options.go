// Package misread has the mistakes that TestCommandsReadOnlyTheOptionsThatTheyDefine must find.
package misread

import "barnabas/internal/tool/cli"

func consumeCommand() *cli.Command { return &cli.Command{Name: "consume", Run: runConsume} }

func produceCommand() *cli.Command { return &cli.Command{Name: "produce", Run: runProduce} }

var conflicts = []string{
	"since",
	"untill", // want untill
}

func runConsume(c *cli.Call) error {
	c.Args.Has("follow")
	c.Args.Has("folow") // want folow
	c.Args.Text("key")  // want key
	c.Args.Has("n")     // want n
	c.Args.Count(conflicts...)
	number(c, "lines") // want lines
	return c.Args.Exclude("group",
		"execute", // want execute
	)
}

func runProduce(c *cli.Call) error {
	number(c, "lines")
	return nil
}

func number(c *cli.Call, name string) { c.Args.Integer(name, 32) }

package main

import (
	"barnabas/internal/tool/cli"

	"github.com/spf13/cobra"
)

func completionCommand(root *cobra.Command) *cli.Command {
	shell := func(name, details, example string) cli.Action {
		return cli.Action{
			Word: name, Summary: "Print the script for " + name + ".", Details: details,
			Options: []string{"no-descriptions"}, Examples: []string{example},
		}
	}
	return &cli.Command{
		Name: "completion", Short: "Print the script that completes commands in a shell", Local: true,
		Actions: []cli.Action{
			{Operands: "SHELL", Examples: []string{"barnabas completion bash"}},
			shell("bash", "It needs the package bash-completion.", "barnabas completion bash > /etc/bash_completion.d/barnabas"),
			shell("fish", "", "barnabas completion fish > ~/.config/fish/completions/barnabas.fish"),
			shell("powershell", "", "barnabas completion powershell | Out-String | Invoke-Expression"),
			shell("zsh", "It needs \"autoload -U compinit; compinit\" in ~/.zshrc.", `barnabas completion zsh > "${fpath[1]}/_barnabas"`),
		},
		Options: []cli.Option{{Name: "no-descriptions", Text: "Complete words without their descriptions."}},
		Run:     func(c *cli.Call) error { return printCompletion(c, root) },
	}
}

func printCompletion(c *cli.Call, root *cobra.Command) error {
	if len(c.Args.Rest) == 0 {
		c.Command.PrintHelp(c.Out)
		return nil
	}
	action, err := c.WordAction()
	if err != nil {
		return err
	}
	if action.Word == "" {
		return atMost(c, 0)
	}

	switch describes := !c.Args.Has("no-descriptions"); {
	case action.Word == "bash":
		return root.GenBashCompletionV2(c.Out, describes)
	case action.Word == "fish":
		return root.GenFishCompletion(c.Out, describes)
	case action.Word == "powershell" && describes:
		return root.GenPowerShellCompletionWithDesc(c.Out)
	case action.Word == "powershell":
		return root.GenPowerShellCompletion(c.Out)
	case action.Word == "zsh" && describes:
		return root.GenZshCompletion(c.Out)
	case action.Word == "zsh":
		return root.GenZshCompletionNoDesc(c.Out)
	}
	return cli.ErrUnhandledAction
}

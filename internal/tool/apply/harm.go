package apply

import (
	"barnabas/internal/declare"
	"barnabas/internal/operation/clients"
	operationconfigs "barnabas/internal/operation/configs"
	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/configs"

	"github.com/twmb/franz-go/pkg/kgo"
)

// warnOfHarm names the groups that steps may take unread records from, and the clients whose access they end.
func warnOfHarm(c *cli.Call, k *kgo.Client, steps []declare.Step) {
	deletion := groups.RecordDeletion{Configs: map[string]operationconfigs.Change{}}
	var principals []string
	for _, step := range steps {
		change := step.ConfigChange()
		switch {
		case step.RestrictedPrincipal() != "":
			principals = append(principals, step.RestrictedPrincipal())
		case len(change.Tightened()) == 0:
		case step.Action == declare.ConfigureTopic:
			deletion.Configs[step.Name] = operationconfigs.Change{Set: change.Set, Remove: change.Remove}
		case step.Action == declare.SetDefaults:
			deletion.Defaults = change.Set
		}
	}

	configs.WarnOfUnread(c, k, deletion)
	for _, sentence := range clients.Connected(c.Context, k, principals...) {
		c.Warnf("%s", sentence)
	}
}

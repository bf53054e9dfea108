package topic

import (
	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// WarnOfReaders names the groups that may skip the first records of new partitions, with the reset for each,
// and the compacted topics among the grown ones.
func WarnOfReaders(c *cli.Call, k *kgo.Client, growths []groups.Growth) {
	if c.Script || len(growths) == 0 {
		return
	}
	for _, warning := range groups.WarnOfKeys(c.Context, k, growths...) {
		c.Warnf("%s", warning)
	}

	readers, incomplete := groups.FindReaders(c.Context, k, growths...)
	for _, growth := range growths {
		if names := readers[growth.Topic]; len(names) > 0 {
			c.Warnf("%s", growth.Warning(names))
			for _, name := range names {
				c.Notef("  %s", c.Suggest(growth.ResetCommand(name)...))
			}
		}
		if incomplete != nil {
			warnOfUnlistedReaders(c, growth, cli.ErrorText(incomplete), c.Connection())
		}
	}
}

func warnOfUnlistedReaders(c *cli.Call, growth groups.Growth, cause string, connection problem.Connection) {
	c.Warnf("not all groups with offsets in topic %s could be listed (%s). %s", growth.Topic, cause, groups.GrowthAdvice)
	c.Notef("  %s", problem.Remedy{Command: growth.ResetCommand("GROUP")}.CommandLine(connection))
}

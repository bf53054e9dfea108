package topic

import (
	"strings"
	"testing"

	"barnabas/internal/tool/cli"
)

func TestOnlyKafkasScriptWarnsOfAPeriodInAName(t *testing.T) {
	command := TopicsCommand()
	args, err := command.Parse([]string{"--create", "--topic", "shop.orders"})
	if err != nil {
		t.Fatal(err)
	}

	for _, isScript := range []bool{false, true} {
		var out strings.Builder
		warnOfCollision(&cli.Call{Command: command, Args: args, Script: isScript, Out: &out})
		if warned := out.Len() > 0; warned != isScript {
			t.Errorf("as a script: %t; output = %q, want a warning: %[1]t", isScript, out.String())
		}
	}
}

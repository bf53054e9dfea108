package partition

import (
	"slices"
	"strings"
	"testing"

	"barnabas/internal/tool/cli"
)

func TestAThrottleListThatNoRequestCanCarryCoversTheWholeTopic(t *testing.T) {
	var warnings strings.Builder
	c := new(cli.Call)
	c.Err = &warnings

	fitting := slices.Repeat([]string{"10000:1"}, 4096)
	if got := *throttleList(c, "t", "leader", fitting); len(got) != 32767 || warnings.Len() > 0 {
		t.Errorf("list at the limit = %d bytes with the warning %q, want 32767 and none", len(got), warnings.String())
	}

	fitting[0] = "100000:1"
	if got := *throttleList(c, "t", "leader", fitting); got != "*" || !strings.Contains(warnings.String(), "all of its partitions") {
		t.Errorf("list above the limit = %.20q with the warning %q, want * and a warning", got, warnings.String())
	}
}

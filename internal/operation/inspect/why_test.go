package inspect

import (
	"strings"
	"testing"
)

func TestWhyDoesNotReferToTheLogOfAnUnreachableBroker(t *testing.T) {
	const rest = " is not in sync: its broker is registered, but has not fetched since the last leader change. If the leader is reachable from there, the cause is on that broker; see its log."
	reasons := []string{"Partition 0: replica 2" + rest, "Partition 0: replica 3" + rest}
	blameSilent(reasons, []int32{3})
	if !strings.Contains(reasons[0], "see its log") || strings.Contains(reasons[1], "see its log") || !strings.Contains(reasons[1], "unreachable") {
		t.Errorf(`reasons = %q, want "see its log" for replica 2, and "unreachable" in its place for replica 3`, reasons)
	}
}

package core

import (
	"testing"

	"barnabas/internal/zk/znode"
)

func TestARemovedReplicaIsRecordedUntilItIsAssignedAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		script   []string
		recorded bool
	}{
		"moved off a dead broker":    {[]string{"ours 2", "create t 1,3", "down 3", "reassign t-0 1,2", "isr t-0 1,2"}, true},
		"another may run Kafka":      {[]string{"create t 2,3", "down 3", "reassign t-0 2"}, false},
		"the move has not finished":  {[]string{"ours 2", "create t 1,3", "down 3", "reassign t-0 1,2"}, false},
		"a move to it is cancelled":  {[]string{"ours 2", "create t 1", "reassign t-0 1,3", "down 3", "reassign t-0 cancel"}, true},
		"it is dead, but registered": {[]string{"create t 1,3", "ours 3", "hold 3", "reassign t-0 1"}, true},
		"it may run Kafka":           {[]string{"create t 1,3", "reassign t-0 1"}, false},
		"it is assigned again":       {[]string{"ours 2", "create t 1,3", "down 3", "reassign t-0 1", "failover", "up 3", "reassign t-0 1,3"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, []string{"1,2,3"})
			command(t, &w, "elect")
			for _, line := range tc.script {
				t.Logf("%s\n%s", line, command(t, &w, line))
			}
			if record := w.tree[znode.RemovedReplicaPath(3, w.m.topics["t"].id, 0)]; (record != nil) != tc.recorded {
				t.Errorf("record %+v, want one: %t", record, tc.recorded)
			}
		})
	}
}

package voters

import (
	"bytes"
	"testing"

	"barnabas/internal/zk/znode"
)

func TestAVoterChangesOnlyItsOwnPartOfTheDefaults(t *testing.T) {
	defaults := func(node, partitions int32, noDeletion ...int32) znode.TopicDefaults {
		return znode.TopicDefaults{Node: node, Partitions: partitions, Factor: 1, NoDeletion: noDeletion}
	}
	var data []byte
	for _, step := range []struct {
		name           string
		own            znode.TopicDefaults
		allowsDeletion bool
		want           []byte
	}{
		{"nothing is set", defaults(1, 1), false, nil},
		{"partitions", defaults(1, 3), false, defaults(1, 3).Encode()},
		{"another forbids deletion", defaults(3, 1, 3), false, defaults(1, 3, 3).Encode()},
		{"a third restarts", defaults(2, 3), false, defaults(2, 3, 3).Encode()},
		{"it forbids deletion too", defaults(2, 3, 2), false, defaults(2, 3, 2, 3).Encode()},
		{"it withdraws both", defaults(2, 1), false, defaults(2, 1, 3).Encode()},
		{"deletion is allowed explicitly", defaults(1, 1), true, nil},
	} {
		if data = mergeDefaults(data, step.own, step.allowsDeletion); !bytes.Equal(data, step.want) {
			t.Fatalf("%s: merged defaults = %s, want %s", step.name, data, step.want)
		}
	}
}

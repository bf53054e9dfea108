package core

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// The move was planned while broker 1 led. By the time it arrives, broker 1 has lost its
// page cache, and only the dead broker 3 has all records.
func TestAPlannedMoveDoesNotEndTheWaitForADeadBroker(t *testing.T) {
	w := cluster(t, []string{"1,2,3,4"})
	for _, line := range []string{"elect", "create t 1,2,3", "down 3", "down 2", "down 1"} {
		command(t, &w, line)
	}
	w.logs = map[int32]wire.LogEnd{1: {Offset: 5}, 2: {Offset: 10}, 3: {Offset: 20}}
	const mark = `set /brokers/topics/t/partitions/0/state {"controller_epoch":1,"leader":-1,"leader_epoch":10,"isr":[1],"unverified_replicas":[1]}`
	for _, line := range []string{mark, "up 1", "up 2"} {
		command(t, &w, line)
	}
	move := func() wire.Code {
		r := Reassignment{TopicPartition: parseTP("t-0"), Replicas: []int32{1, 2, 4}, NeedsLeader: true}
		return w.call(Reassign{[]Reassignment{r}}).([]PartitionResult)[0].Code
	}
	if code := move(); code != wire.LeaderNotAvailable || w.state(t).Leader != znode.NoLeader {
		t.Fatalf("code of the move = %v, state = %+v; want LEADER_NOT_AVAILABLE and no leader", code, w.state(t))
	}
	command(t, &w, "up 3")
	if leader, code := w.state(t).Leader, move(); leader != 3 || code != wire.None {
		t.Errorf("leader = %d, code of the move = %v; want 3 and NONE", leader, code)
	}
}

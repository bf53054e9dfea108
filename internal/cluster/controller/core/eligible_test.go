package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// eligibleScript adds to the commands of scripts:
//
//	start ID MIN    a broker registers with a default min.insync.replicas; 0 is Kafka
//	default ID MIN  that default changes
//	override MIN    the topic's setting changes
//	alter ISR MIN   the leader proposes an ISR
//	successor       a controller of this release is elected; failover stands for any other
func eligibleScript(t *testing.T, w *world, line string) {
	args := strings.Fields(line)
	register := func() {
		id := numbers(args[1])[0]
		b, _ := znode.DecodeBroker([]byte(w.tree[znode.BrokerPath(id)].data))
		b.MinISR = numbers(args[2])[0]
		w.set(znode.BrokerPath(id), string(b.Encode()))
	}
	switch args[0] {
	case "start":
		w.up(numbers(args[1])[0])
		register()
	case "default":
		register()
	case "override":
		w.set("/config/topics/t", fmt.Sprintf(`{"version":1,"config":{"min.insync.replicas":%q}}`, args[1]))
		w.step(TopicConfigChanged{"t"})
	case "alter":
		s := w.state(t)
		p := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: s.LeaderEpoch, NewISR: numbers(args[1]),
			PartitionEpoch: w.tree[znode.StatePath("t", 0)].version}
		wire.SetInt32s(&p.UnknownTags, wire.MinISRTag, numbers(args[2])...)
		response := w.call(AlterPartition{&kmsg.AlterPartitionRequest{Version: 1, BrokerID: s.Leader, BrokerEpoch: w.brokers[s.Leader].epoch,
			Topics: []kmsg.AlterPartitionRequestTopic{{Topic: "t", Partitions: []kmsg.AlterPartitionRequestTopicPartition{p}}}}})
		result := response.(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0]
		if told := wire.Int32sIn(&result.UnknownTags, wire.EligibleTag); result.ErrorCode != 0 || !sameSet(told, w.state(t).Eligible) {
			t.Errorf("%s: error %d, eligible %v, state %+v", line, result.ErrorCode, told, w.state(t))
		}
	case "successor":
		if run := znode.DecodeEligibility([]byte(w.tree[znode.EligibilityPath].data)); run.Reaches(w.epoch) {
			run.LastEpoch++
			w.set(znode.EligibilityPath, string(run.Encode()))
		}
		w.failover()
	default:
		command(t, &w, line)
	}
	w.settle()
}

func TestEligibleLeaderReplicas(t *testing.T) {
	const (
		short   = "shutdown 1; down 1; shutdown 2; down 2; "
		stopped = short + "shutdown 3; down 3; "
	)
	for name, c := range map[string]struct {
		script   string
		leader   int32
		eligible []int32
	}{
		"an ISR that suffices has none":          {"down 1", 2, nil},
		"the replica that leaves it short":       {short, 3, []int32{2}},
		"a lagging one too":                      {"alter 1,2 2; alter 1 2", 1, []int32{2}},
		"a failed log directory begins none":     {"down 3; fail 2 t-0", 1, nil},
		"and ends it":                            {"alter 1 2; fail 2 t-0", 1, []int32{3}},
		"all that leave together":                {"alter 1 2", 1, []int32{2, 3}},
		"it leads after a full stop":             {stopped + "start 1 2; start 2 2", 2, []int32{3}},
		"one that left earlier does not":         {stopped + "start 1 2", -1, []int32{2}},
		"the ISR comes first":                    {short + "start 2 2; successor", 3, []int32{2}},
		"an expansion ends it":                   {short + "start 1 2; alter 1,3 2", 3, nil},
		"a short expansion does not":             {"override 3; " + short + "start 1 2; alter 1,3 3", 3, []int32{2}},
		"it survives controller failover":        {stopped + "successor; successor; start 2 2", 2, []int32{3}},
		"another kind of controller ends it":     {stopped + "failover; start 1 2; successor; start 2 2", -1, nil},
		"it begins again afterwards":             {"failover; " + short, 3, []int32{2}},
		"returning as Kafka ends it":             {stopped + "start 2 0; down 2; start 2 2", -1, nil},
		"a Kafka leader ends it":                 {stopped + "start 3 0", 3, nil},
		"so does one that kept its leadership":   {short + "start 1 2; default 3 0; successor", 3, nil},
		"a Kafka leader begins none":             {"override 2; default 3 0; " + short, 3, nil},
		"the leader's default counts":            {"default 3 1; " + short, 3, nil},
		"a follower's does not":                  {"default 1 1; default 2 1; default 4 1; " + short, 3, []int32{2}},
		"the topic's setting comes first":        {"override 1; " + short, 3, nil},
		"an invalid one does not":                {"override two; " + short, 3, []int32{2}},
		"a new setting ends it":                  {short + "override 3", 3, nil},
		"even without a leader":                  {stopped + "override 1; start 2 2", -1, nil},
		"a new default ends it":                  {short + "default 3 1", 3, nil},
		"the same setting does not":              {short + "override 2", 3, []int32{2}},
		"a leader with a lower setting ends it":  {short + "alter 3 1", 3, nil},
		"an unclean election ends it":            {stopped + "start 1 2; unclean t-0", 1, nil},
		"a replica being added is not eligible":  {"reassign t-0 1,2,3,4,5; alter 1,4 2; alter 1 2", 1, nil},
		"it is eligible if the leader fails too": {"down 3; crash", -1, []int32{1}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, testConfig())
			script := "start 1 2; start 2 2; start 3 2; start 4 2; start 5 2; elect; create t 1,2,3; " + c.script
			for line := range strings.SplitSeq(strings.TrimSuffix(script, "; "), "; ") {
				if line == "crash" {
					w.down(1)
					line = "down 2"
				}
				eligibleScript(t, w, line)
			}
			s := w.state(t)
			told := w.brokers[4].metadata[wire.TopicPartition{Topic: "t"}]
			eligible := wire.Int32sIn(&told.UnknownTags, wire.EligibleTag)
			if slices.Sort(eligible); s.Leader != c.leader || !slices.Equal(eligible, c.eligible) || len(w.problems) > 0 {
				t.Errorf("state %+v, announced as eligible %v; problems: %v", s, eligible, w.problems)
			}
		})
	}
}

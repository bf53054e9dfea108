package group

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnExpressionFollowsTheGroupsOfALoginWithoutRepeatedRebalances(t *testing.T) {
	w := newWorld()
	w.setTopics([]string{"ta=1", "tb=1"})
	seesAll := TopicView{Groups: 1}
	seesOne := TopicView{Groups: 2, Hidden: func(topic string) bool { return topic == "tb" }}

	epochs := map[string]int32{}
	otherExpressions := map[string]string{}
	beat := func(member string, view TopicView) {
		t.Helper()
		r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		r.Group, r.MemberID, r.MemberEpoch, r.RebalanceTimeoutMillis = "g", member, epochs[member], 60_000
		r.SubscribedTopicRegex, r.Topics = new("t."), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		if expression, ok := otherExpressions[member]; ok {
			r.SubscribedTopicRegex, r.SubscribedTopicNames = &expression, []string{"ta"}
		}
		w.Step(func() { w.M.ConsumerHeartbeat(r, "c", "/h", view, client("c"), w.Now, &w.Out) })
		response := w.Out.Replies[0].Response.(*kmsg.ConsumerGroupHeartbeatResponse)
		if response.ErrorCode != 0 {
			t.Fatalf("heartbeat of %s = %+v, want no error", member, response)
		}
		epochs[member] = response.MemberEpoch
	}
	group := func() *consumerGroup { return w.M.groups["g"].consumer }
	expect := func(when string, want ...string) {
		t.Helper()
		if got := group().patterns["t."]; !slices.Equal(got, want) {
			t.Fatalf("matches %s = %q, want %q", when, got, want)
		}
	}

	beat("a", seesOne)
	beat("a", seesOne)
	expect("at first", "ta")
	beat("a", seesAll)
	expect("after a has gained a group", "ta", "tb")
	beat("a", seesOne)
	expect("after a has lost it", "ta")
	beat("b", seesAll)
	expect("after b has joined with other groups", "ta", "tb")

	settled := group().epoch
	for range 10 {
		w.Now = w.Now.Add(resolveInterval)
		beat("a", seesOne)
		beat("b", seesAll)
	}
	if got := group().epoch; got != settled {
		t.Errorf("group epoch while the members differ = %d, want it to stay %d", got, settled)
	}

	epochs["a"] = leaveEpoch
	beat("a", seesOne)
	if got := group().logins; len(got) != 1 {
		t.Errorf("logins after a has left = %v, want only that of b", got)
	}
	beat("b", seesAll)
	expect("after the last member with the old groups has left", "ta", "tb")

	beat("z", seesAll)
	beat("other", TopicView{Groups: 3})
	beat("visitor", seesOne)
	expect("while a member with fewer rights visits", "ta")
	epochs["other"] = leaveEpoch
	beat("other", TopicView{Groups: 3})
	beat("z", seesAll)
	expect("while the remaining members still differ", "ta")

	epochs["visitor"] = leaveEpoch
	beat("visitor", seesOne)
	beat("b", seesAll)
	beat("z", seesAll)
	expect("after that visit", "ta", "tb")

	for _, expression := range []string{"ta", ""} {
		visitor := "resubscriber to " + expression
		beat(visitor, seesOne)
		expect("while the "+visitor+" has the same expression", "ta")
		otherExpressions[visitor] = expression
		beat(visitor, seesOne)
		beat("b", seesAll)
		expect("once the "+visitor+" has given it up", "ta", "tb")
	}
}

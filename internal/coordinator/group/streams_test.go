package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAStandbyTakesOverItsTasks(t *testing.T) {
	b := newBench(t, countingTopics(6))
	workers := []*worker{{id: "a", process: "A"}, {id: "b", process: "B"}, {id: "c", process: "C"}}
	b.settle(workers...)
	b.settings.Streams.Standbys = 1 // a change of the config is enough for a rebalance
	b.settle(workers...)
	before := []worker{*workers[0], *workers[1]}
	b.expire("c")
	b.settle(workers[:2]...)
	for i, w := range workers[:2] {
		had := taskNamesOf(slices.Concat(before[i].active, before[i].standby))
		b.expect("active tasks of "+w.id, len(taskNamesOf(w.active)), 6)
		for _, task := range taskNamesOf(w.active) {
			if task[0] == '1' && !slices.Contains(had, task) {
				t.Errorf("%s got %s without having its state: %v", w.id, task, had)
			}
		}
	}
}

func TestATaskGoesToAMemberThatReportsItsState(t *testing.T) {
	b := newBench(t, countingTopics(2))
	b.settings.Streams.InitialDelay = time.Second
	first, second := &worker{id: "a", process: "A"}, &worker{id: "b", process: "B"}
	b.expect("status", showStatuses(first.beat(b)), "5 Assignment delayed due to the configured initial rebalance delay.")
	r := second.request()
	r.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "1", Partition: 0, Offset: 9}, {SubtopologyID: "1", Partition: 1, Offset: 9}}
	b.heartbeat(r)
	b.settle(first, second)
	b.expect("tasks", taskNamesOf(second.active), "[1_0 1_1]")
}

func TestAnEarlierEpochCommitsOnlyTasksThatItAlreadyHad(t *testing.T) {
	b := newBench(t, countingTopics(2))
	stays, goes := &worker{id: "a", process: "A"}, &worker{id: "b", process: "B"}
	b.settle(stays, goes)
	old, kept := stays.epoch, stays.active[0].Partitions[0]
	b.expire("b")
	b.settle(stays)
	b.load()
	b.expect("a task that it kept", b.commit("a", old, kept), wire.None)
	b.expect("a task that it got later", b.commit("a", old, 1-kept), wire.StaleMemberEpoch)
	b.expect("a later epoch", b.commit("a", stays.epoch+1, kept), wire.StaleMemberEpoch)
	b.expect("the removed member", b.commit("b", old, 1-kept), wire.UnknownMemberID)
}

func TestAFencedMemberRejoinsWithEpochZero(t *testing.T) {
	for _, instance := range []*string{nil, new("i")} {
		b := newBench(t, countingTopics(1))
		w := &worker{id: "a", process: "A", instance: instance}
		b.settle(w)
		w.epoch += 5
		b.expect("error", wire.Code(b.heartbeat(w.request()).Response.ErrorCode), wire.FencedMemberEpoch)
		w.abandon()
		b.expect("tasks", taskNamesOf(w.beat(b).ActiveTasks), "[0_0 1_0]")
	}
}

func TestEndpointListsHaveTheNewMemberAndBecomeEmpty(t *testing.T) {
	b := newBench(t, countingTopics(1))
	served, plain := &worker{id: "a", process: "A", port: 80}, &worker{id: "b", process: "B"}
	served.beat(b)
	if len(served.endpoints) != 1 || len(served.endpoints[0].ActivePartitions) != 2 {
		t.Fatalf("the first response has %+v", served.endpoints)
	}
	b.settle(served, plain)
	b.load()
	if r := plain.beat(b); r.PartitionsByUserEndpoint != nil || len(plain.endpoints[0].ActivePartitions) != 1 {
		t.Fatalf("nothing changed: sent %+v, known %+v", r.PartitionsByUserEndpoint, plain.endpoints)
	}
	b.expire("a")
	if list := plain.beat(b).PartitionsByUserEndpoint; list == nil || len(list) > 0 {
		t.Fatalf("after the last endpoint has gone: %#v", list)
	}
}

func TestTheThreadsOfAnInstanceShareAnEntryInTheEndpointList(t *testing.T) {
	b := newBench(t, countingTopics(2))
	workers := []*worker{{id: "a", process: "A", port: 80}, {id: "b", process: "A", port: 80}}
	b.settle(workers...)
	b.expect("entries", len(workers[0].endpoints), 1)
	var served []string
	for _, topic := range workers[0].endpoints[0].ActivePartitions {
		for _, p := range topic.Partitions {
			served = append(served, fmt.Sprint(topic.Topic, "-", p))
		}
	}
	b.expect("partitions", sortedNames(served), "[by-key-0 by-key-1 in-0 in-1]")
}

func TestACompactedLogWithOffsetsFirstLoadsAsAStableGroup(t *testing.T) {
	b := newBench(t, countingTopics(2))
	b.expect("commit", b.commit("", -1, 0), wire.None)
	workers := []*worker{{id: "a", process: "A", port: 1}, {id: "b", process: "B"}}
	b.settle(workers...)
	want := b.describe()
	b.compact()
	b.load()
	got := b.describe() // before any heartbeat
	b.expect("group", []any{got.State, got.Epoch, *got.Topology, got.Members[1]}, []any{"Stable", want.Epoch, *want.Topology, want.Members[1]})
	b.expect("offsets", b.m.groups["g"].offsetCount(), 1)
	b.expect("epoch after a heartbeat", workers[0].beat(b).MemberEpoch, want.Epoch)
}

func TestOffsetsAreRetainedFromWhenTheGroupBecameEmpty(t *testing.T) {
	b := newBench(t, countingTopics(1))
	retention := b.m.c.Retention
	checkAfter := func(pause time.Duration) {
		b.now = b.now.Add(pause)
		b.compact()
		b.load()
		b.do(func(out *coordinator.Effects) { b.m.Expired(coordinator.Timer{Kind: expiryTimer}, b.now, out) })
	}
	w := &worker{id: "a", process: "A"}
	b.settle(w)
	b.commit("a", w.epoch, 0)
	checkAfter(2 * retention)
	b.expire("a")
	checkAfter(retention - time.Minute)
	b.expect("groups", len(b.m.groups), 1)
	b.expect("offsets", b.m.groups["g"].offsetCount(), 1)
	checkAfter(time.Minute)
	b.expect("groups", len(b.m.groups), 0)
}

func (b *bench) joinClassic() wire.Code {
	r := &kmsg.JoinGroupRequest{Version: 3, Group: "g", ProtocolType: consumerType, SessionTimeoutMillis: 10_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "stream", Metadata: new(kmsg.ConsumerMemberMetadata).AppendTo(nil)}}}
	response, _ := b.do(func(out *coordinator.Effects) { b.m.Join(r, "c", "/h", client("c"), b.now, out) }).(*kmsg.JoinGroupResponse)
	if response == nil { // it waits for the end of the join phase
		return wire.None
	}
	return wire.Code(response.ErrorCode)
}

func TestOnlyAnEmptyGroupChangesItsProtocolAndKeepsItsOffsets(t *testing.T) {
	b := newBench(t, countingTopics(1))
	w := &worker{id: "a", process: "A"}
	b.settle(w)
	b.commit("a", w.epoch, 0)
	b.expect("a classic member", b.joinClassic(), wire.InconsistentGroupProtocol)
	b.expire("a")
	b.expect("a classic member of the empty group", b.joinClassic(), wire.None)
	w.abandon()
	b.expect("a streams member", wire.Code(b.heartbeat(w.request()).Response.ErrorCode), wire.GroupIDNotFound)
	b.compact()
	b.load()
	b.expect("records", len(b.log), 1)
	b.expect("group", []any{b.m.groups["g"].listed().GroupType, b.m.groups["g"].offsetCount()}, "[classic 1]")
}

// Release 0.4.0 skipped the records of an imported streams group, and served its application as classic.
func TestRecordsThatAClassicGroupSupersededAreDeleted(t *testing.T) {
	b := newBench(t, countingTopics(1))
	ghost := &worker{id: "ghost", process: "A"}
	b.settle(ghost)
	b.commit("ghost", ghost.epoch, 0)
	classic := newGroup("g", 0)
	classic.protocolType = consumerType
	classic.generation = 4
	b.write(coordinator.Record{Key: groupKey("g"), Value: groupValue(classic, 0, nil)})
	b.load()
	b.expect("type", b.m.groups["g"].listed().GroupType, "classic")

	w := &worker{id: "a", process: "A"}
	b.settle(w)
	b.compact()
	b.load()
	b.expect("members", len(b.describe().Members), 1)
	b.expect("offsets", b.m.groups["g"].offsetCount(), 1)
}

func TestAShutdownRequestLastsUntilTheGroupIsEmpty(t *testing.T) {
	b := newBench(t, countingTopics(1))
	failing, other := &worker{id: "a", process: "A"}, &worker{id: "b", process: "B"}
	b.settle(failing, other)
	r := failing.request()
	r.MemberEpoch = leaveEpoch
	r.ShutdownApplication = true
	b.heartbeat(r)
	b.expect("status", other.beat(b).Status[0].StatusCode, shutdownApplication)
	b.expire("b")
	other.abandon()
	b.expect("status", showStatuses(other.beat(b)), "")
}

func TestOnlyVersion1HearsOfMissingClientTags(t *testing.T) {
	b := newBench(t, countingTopics(1))
	b.settings.Streams.RackAwareTags = []string{"zone"}
	r := (&worker{id: "a"}).request()
	b.expect("status", b.heartbeat(r).Response.Status[0].StatusCode, missingClientTags)
	r.Version = 0
	b.expect("status", showStatuses(b.heartbeat(r).Response), "")
}

func TestATopologyThatIsRejectedLeavesNothingBehind(t *testing.T) {
	for name, change := range map[string]func(subs []subtopology){
		"a repeated id":      func(subs []subtopology) { subs[1].SubtopologyID = "0" },
		"no input":           func(subs []subtopology) { subs[0].SourceTopics = nil },
		"no writer":          func(subs []subtopology) { subs[0].RepartitionSinkTopics = nil },
		"a negative size":    func(subs []subtopology) { subs[1].RepartitionSourceTopics[0].NumPartitions = -1 },
		"too many tasks":     func(subs []subtopology) { subs[1].RepartitionSourceTopics[0].NumPartitions = 1 << 30 },
		"a wrong index":      func(subs []subtopology) { subs[0].CopartitionGroups = []copartitionGroup{{SourceTopics: []int16{1}}} },
		"too large a record": func(subs []subtopology) { subs[0].SubtopologyID = string(make([]byte, 2<<20)) },
		"a loop without size": func(subs []subtopology) {
			subs[0].RepartitionSinkTopics, subs[1].RepartitionSinkTopics = nil, []string{"by-key"}
		},
	} {
		b := newBench(t, countingTopics(1))
		r := (&worker{id: "a"}).request()
		change(r.Topology.Subtopologies)
		b.expect(name, wire.Code(b.heartbeat(r).Response.ErrorCode), wire.StreamsInvalidTopology)
		b.expect(name+": records and groups", len(b.log)+len(b.m.groups), 0)
	}
}

func TestRepartitionTopicsInALoopGetTheLargestCountThatIsKnownSoFar(t *testing.T) {
	b := newBench(t, map[string]int32{"in": 2, "more": 5})
	r := (&worker{id: "a"}).request()
	subs := r.Topology.Subtopologies
	subs[0].RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: "back"}}
	subs[1].RepartitionSinkTopics = []string{"back"}
	subs[1].SourceTopics = []string{"more"}
	var got []string
	for _, info := range b.heartbeat(r).Missing {
		got = append(got, fmt.Sprint(info.Topic, "=", info.NumPartitions))
	}
	b.expect("missing topics", got, "[back=5 by-key=2 counts=5]")
}

// checkExclusive checks invariant 8 on what the workers believe they hold.
func (b *bench) checkExclusive(workers []*worker) {
	b.Helper()
	holder := map[string]string{}
	hold := func(w *worker, what string) {
		if other, taken := holder[what]; taken {
			b.Fatalf("%s and %s both hold %s", other, w.id, what)
		}
		holder[what] = w.id
	}
	for _, w := range workers {
		for _, task := range taskNamesOf(w.active) {
			hold(w, task)
		}
		for _, task := range taskNamesOf(slices.Concat(w.active, w.standby)) {
			hold(w, task+" in "+w.process)
		}
	}
}

func TestNoTaskIsHeldTwiceWhileMembersAndCoordinatorsChange(t *testing.T) {
	seed := testseed.New(t)
	for round := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, round))
		b := newBench(t, countingTopics(1+random.Int32N(9)))
		b.settings.Streams.AssignmentInterval = time.Duration(random.IntN(2)) * time.Second
		workers := []*worker{{id: "first", process: "0"}}
		workers[0].beat(b)
		for step := range 300 {
			workers = b.disturb(random, workers, fmt.Sprint("m", step))
			b.checkExclusive(workers)
			b.now = b.now.Add(100 * time.Millisecond)
		}
		b.settle(workers...)
		b.checkExclusive(workers)
		b.checkComplete(workers)
	}
}

// disturb takes one random step. id is free for a new member.
func (b *bench) disturb(random *rand.Rand, workers []*worker, id string) []*worker {
	i := random.IntN(len(workers))
	w := workers[i]
	fresh := &worker{id: id, process: fmt.Sprint(random.IntN(4)), port: uint16(random.IntN(3))}
	switch n := random.IntN(30); {
	case n < 2:
		if n == 0 {
			fresh.instance = &id
		}
		fresh.beat(b)
		return append(workers, fresh)
	case n == 2 && len(workers) > 1:
		b.expire(w.id)
		return slices.Delete(workers, i, i+1)
	case n == 3 && w.instance != nil: // it restarts, perhaps in another process
		w.epoch = staticLeaveEpoch
		w.beat(b)
		fresh.instance = w.instance
		workers[i] = fresh
		fresh.beat(b)
	case n == 4:
		b.compact()
		b.load()
	case n == 5:
		b.settings.Streams.Standbys = random.IntN(3)
	case n == 6: // the response is lost
		b.heartbeat(w.request())
		c := b.m.groups["g"].consumer
		has := c.members[w.id].withPromotions(c.streams.names.ownedTasks(w.request()))
		retry := &heartbeat{epoch: w.epoch, listed: true, has: has}
		if retry.checkEpoch(c, c.members[w.id]) != nil {
			w.abandon()
		}
		w.beat(b)
	default:
		w.beat(b)
	}
	return workers
}

// checkComplete checks that all tasks run, evenly spread and with their standbys.
func (b *bench) checkComplete(workers []*worker) {
	b.Helper()
	processes := map[string]bool{}
	var counts []int
	var active, standby int
	endpoints := map[uint16]bool{}
	for _, w := range workers {
		processes[w.process] = true
		counts = append(counts, len(taskNamesOf(w.active)))
		active += len(taskNamesOf(w.active))
		standby += len(taskNamesOf(w.standby))
		if w.port != 0 {
			endpoints[w.port] = true
		}
	}
	partitions := int(b.topics["in"])
	b.expect("active tasks", active, 2*partitions)
	b.expect("standby tasks", standby, partitions*min(b.settings.Streams.Standbys, len(processes)-1))
	b.expect(fmt.Sprint("balance of ", counts), slices.Max(counts)-slices.Min(counts) <= 1, true)
	b.expect("endpoints", len(workers[0].endpoints), len(endpoints))
}

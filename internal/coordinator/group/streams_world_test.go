package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// bench drives a Machine as the runtime does, with a log, a clock and topics of its own. Its group is "g".
type bench struct {
	testing.TB
	m        *Machine
	log      []coordinator.Entry
	now      time.Time
	topics   map[string]int32
	settings *config.Group
}

func newBench(t testing.TB, topics map[string]int32) *bench {
	b := &bench{TB: t, now: time.UnixMilli(1 << 40), topics: topics, settings: &config.Group{
		ConsumerSession: time.Minute, ConsumerHeartbeat: time.Second, Streams: config.StreamsGroup{Session: time.Minute, Heartbeat: time.Second},
	}}
	b.load()
	return b
}

// load replaces the machine, as a change of coordinator does.
func (b *bench) load() {
	c := testConfig()
	c.StreamsMaxSize = 1 << 30
	c.Group = func(string) *config.Group { return b.settings }
	c.Topic = func(name string) (wire.UUID, int32) { return topicID(name), b.topics[name] }
	b.m = New(c)
	for _, e := range b.log {
		if err := b.m.Replay(e); err != nil {
			b.Fatal(err)
		}
	}
	b.do(func(out *coordinator.Effects) { b.m.Loaded(b.now, out) })
}

// compact keeps the last record of each key, unless it is a tombstone.
func (b *bench) compact() {
	last := map[string]int64{}
	for _, e := range b.log {
		last[string(e.Key)] = e.Position
	}
	b.log = slices.DeleteFunc(b.log, func(e coordinator.Entry) bool { return e.Value == nil || last[string(e.Key)] != e.Position })
}

// write adds a record to the log without showing it to the machine.
func (b *bench) write(r coordinator.Record) coordinator.Entry {
	e := coordinator.Entry{Time: b.now.UnixMilli(), Record: r}
	if len(b.log) > 0 {
		e.Position = b.log[len(b.log)-1].Position + 1
	}
	b.log = append(b.log, e)
	return e
}

// do handles an event and returns its first response.
func (b *bench) do(decide func(out *coordinator.Effects)) any {
	var out coordinator.Effects
	decide(&out)
	for _, r := range out.Records {
		if err := b.m.Replay(b.write(r)); err != nil {
			b.Fatal(err)
		}
	}
	if len(out.Replies) == 0 {
		return nil
	}
	return out.Replies[0].Response
}

func (b *bench) heartbeat(r *kmsg.StreamsGroupHeartbeatRequest) *StreamsResult {
	return b.do(func(out *coordinator.Effects) { b.m.StreamsHeartbeat(r, "c", "/h", client("c"), b.now, out) }).(*StreamsResult)
}

func (b *bench) describe() *kmsg.StreamsGroupDescribeResponseGroup {
	return b.do(func(out *coordinator.Effects) { b.m.StreamsDescribe("g", client("c"), out) }).(*kmsg.StreamsGroupDescribeResponseGroup)
}

func (b *bench) commit(member string, epoch int32, partition int32) wire.Code {
	c := &Commit{Group: "g", Member: member, Generation: epoch, Version: 9,
		Offsets: []CommitOffset{{Topic: "in", Partition: partition, Offset: 7, Expire: -1, Time: b.now.UnixMilli()}}}
	b.do(func(out *coordinator.Effects) { b.m.Commit(c, client("c"), b.now, out) })
	return c.Offsets[0].Code
}

func (b *bench) expire(member string) {
	b.do(func(out *coordinator.Effects) { b.m.Expired(consumerSessionOf("g", member), b.now, out) })
}

func (b *bench) expect(what string, got, want any) {
	b.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		b.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// counting reads "in", repartitions it, and has state in the second subtopology.
func counting() *kmsg.StreamsGroupHeartbeatRequestTopology {
	return &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []subtopology{
		{SubtopologyID: "0", SourceTopics: []string{"in"}, RepartitionSinkTopics: []string{"by-key"}},
		{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "by-key"}}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "counts"}}},
	}}
}

func countingTopics(partitions int32) map[string]int32 {
	return map[string]int32{"in": partitions, "by-key": partitions, "counts": partitions}
}

// worker is a member of a streams group. It holds what it was last told.
type worker struct {
	id, process     string
	instance        *string
	port            uint16 // of its endpoint; 0 for none
	epoch           int32
	active, standby []kmsg.TaskIDs
	endpointEpoch   int32
	endpoints       []endpointPartitions
}

func (w *worker) request() *kmsg.StreamsGroupHeartbeatRequest {
	r := &kmsg.StreamsGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: w.id, MemberEpoch: w.epoch, InstanceID: w.instance, RebalanceTimeoutMillis: -1,
		ActiveTasks: append([]kmsg.TaskIDs{}, w.active...), StandbyTasks: append([]kmsg.TaskIDs{}, w.standby...), WarmupTasks: []kmsg.TaskIDs{},
		EndpointInformationEpoch: w.endpointEpoch,
	}
	if w.epoch == joinEpoch {
		r.RebalanceTimeoutMillis = 60_000
		r.Topology = counting()
		r.ProcessID = &w.process
		if w.port != 0 {
			r.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: w.port}
		}
	}
	return r
}

func (w *worker) beat(b *bench) *kmsg.StreamsGroupHeartbeatResponse {
	b.Helper()
	r := b.heartbeat(w.request()).Response
	if r.ErrorCode != 0 {
		b.Fatalf("heartbeat of %s = %v (%s), want NONE", w.id, wire.Code(r.ErrorCode), deref(r.ErrorMessage))
	}
	w.epoch = r.MemberEpoch
	w.endpointEpoch = r.EndpointInformationEpoch
	if r.ActiveTasks != nil {
		w.active = r.ActiveTasks
		w.standby = r.StandbyTasks
	}
	if r.PartitionsByUserEndpoint != nil {
		w.endpoints = r.PartitionsByUserEndpoint
	}
	return r
}

func (w *worker) abandon() {
	w.epoch = joinEpoch
	w.active = nil
	w.standby = nil
}

// settle has the workers send heartbeats until the group is stable and each has seen that.
func (b *bench) settle(workers ...*worker) {
	b.Helper()
	for range 4 {
		for _, w := range workers {
			w.beat(b)
		}
		b.now = b.now.Add(5 * time.Second)
	}
	b.expect("state", b.describe().State, "Stable")
}

// taskNamesOf lists tasks as Kafka Streams names them.
func taskNamesOf(list []kmsg.TaskIDs) (names []string) {
	for _, ids := range list {
		for _, p := range ids.Partitions {
			names = append(names, fmt.Sprint(ids.SubtopologyID, "_", p))
		}
	}
	return names
}

func showStatuses(r *kmsg.StreamsGroupHeartbeatResponse) string {
	var all []string
	for _, s := range r.Status {
		all = append(all, fmt.Sprint(s.StatusCode, " ", s.StatusDetail))
	}
	return strings.Join(all, "|")
}

package connectors

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/security/acl"
	"barnabas/test/support/connect"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func topicWith(name string, records ...connect.Record) *statusTopic {
	s := newStatusTopic(name)
	for i, record := range records {
		r := &kgo.Record{Key: []byte(record.Key), Offset: int64(i)}
		if record.Value != nil {
			r.Value = []byte(*record.Value)
		}
		s.apply(r)
	}
	return s
}

func groupWith(name string, members ...connect.Member) *workerGroup {
	described := kmsg.DescribeGroupsResponseGroup{Group: name, State: "Stable"}
	for _, m := range members {
		described.Members = append(described.Members, kmsg.DescribeGroupsResponseGroupMember{ProtocolMetadata: m.Metadata, MemberAssignment: m.Assignment})
	}
	return newWorkerGroup(described)
}

func statesOf(all []Connector) connect.States {
	states := connect.States{}
	for _, c := range all {
		for _, p := range c.Parts {
			states.Add(c.Name, p.Task, string(p.State), p.Worker)
		}
	}
	return states
}

func state(key string, state State, worker string, generation int) connect.Record {
	return connect.Record{Key: key, Value: new(fmt.Sprintf(`{"state":%q,"worker_id":%q,"generation":%d}`, state, worker, generation))}
}

// disturb returns records as a reader may find them: keys in another order, each key's records in
// their own, and records between them that do not parse.
func disturb(rng *rand.Rand, records []connect.Record) (mixed []connect.Record) {
	partitions := make([][]connect.Record, 1+rng.IntN(8))
	partitionOf := map[string]int{}
	for _, r := range records {
		if _, ok := partitionOf[r.Key]; !ok {
			partitionOf[r.Key] = rng.IntN(len(partitions))
		}
		p := &partitions[partitionOf[r.Key]]
		*p = append(*p, r)

		junk := []connect.Record{
			{Key: r.Key, Value: new("")}, {Key: r.Key, Value: new("{}")}, {Key: r.Key, Value: new(`{"state":7}`)}, {Key: r.Key, Value: new("null")},
			{Key: "status-task-", Value: r.Value}, {Key: "status-task-x-y", Value: r.Value}, {Key: "status-connector-", Value: r.Value}, {Value: r.Value},
		}
		if r.Value != nil {
			junk = append(junk, connect.Record{Key: r.Key, Value: new((*r.Value)[:rng.IntN(len(*r.Value))])})
		}
		if rng.IntN(3) == 0 {
			*p = slices.Insert(*p, rng.IntN(len(*p)+1), junk[rng.IntN(len(junk))])
		}
	}
	return slices.Concat(partitions...)
}

func TestStatesEqualThoseOfRESTExceptForLost(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, release := range connect.Releases {
		recording := connect.Recorded(t, release)
		for _, scene := range recording.Scenes {
			g := groupWith(connect.Group, scene.Members...)
			for range 30 {
				records := disturb(rng, recording.Records[:scene.Records])
				topics := []*statusTopic{topicWith("a."+connect.StatusTopic, records...), topicWith(connect.StatusTopic, records...)}
				if matched := matchTopics([]*workerGroup{g}, topics, nil); len(matched) != 1 || matched[connect.StatusTopic] != g {
					t.Fatalf("%s %s: matched topics = %v, want the source and not its mirrored copy", release, scene.Name, matched)
				}
				if got := statesOf(assemble(topics[1], g, g.doubt)); !maps.Equal(got, scene.Want()) {
					t.Fatalf("%s %s: states = %v, want %v", release, scene.Name, got, scene.Want())
				}
			}
		}

		if killed := recording.Scene(t, "killed"); maps.Equal(killed.Want(), killed.REST) {
			t.Errorf("%s: the killed worker had nothing in %v, want a part that is LOST", release, killed.REST)
		}
	}
}

func TestAConnectorHasTheStateAndRootCauseOfItsWorstPart(t *testing.T) {
	for _, release := range connect.Releases {
		recording := connect.Recorded(t, release)
		scene := recording.Scene(t, "failed")
		l := Listing{Connectors: assemble(topicWith("s", recording.Records[:scene.Records]...), groupWith("g", scene.Members...), "")}

		for name, want := range map[string]string{
			"archive": "FAILED 0/1 NoSuchFileException: /srv/archive/orders.txt",
			"json-1":  "FAILED 0/1 JsonParseException: Unrecognized token 'three'",
			"copy":    "RUNNING 2/2 ",
		} {
			c, err := l.Find("", name)
			if got := fmt.Sprintf("%s %d/%d %s", c.State, c.Running, c.Tasks, c.Cause); err != nil || !strings.HasPrefix(got, want) {
				t.Errorf("%s: %s = %q with the error %v, want %q", release, name, got, err, want)
			}
		}
	}
}

func TestATruncatedAssignmentMakesNothingLost(t *testing.T) {
	recording := connect.Recorded(t, connect.Releases[0])
	scene := recording.Scene(t, "failed")
	topic := topicWith("s", recording.Records[:scene.Records]...)
	whole := scene.Members[0]

	var truncated []connect.Member
	for n := range whole.Metadata {
		truncated = append(truncated, connect.Member{Metadata: whole.Metadata[:n], Assignment: whole.Assignment})
	}
	for n := 1; n < len(whole.Assignment); n++ {
		truncated = append(truncated, connect.Member{Metadata: whole.Metadata, Assignment: whole.Assignment[:n]})
	}
	for _, member := range truncated {
		g := groupWith("g", member, scene.Members[1])
		if got := statesOf(assemble(topic, g, g.doubt)); !maps.Equal(got, scene.REST) {
			t.Fatalf("states with the member %x = %v, want %v", member, got, scene.REST)
		}
	}
}

func TestStatesOfATaskThatMoves(t *testing.T) {
	const task = "status-task-c-0"
	started := []connect.Record{state("status-connector-c", Running, "a:1", 1), state(task, Running, "a:1", 1)}
	for name, test := range map[string]struct {
		records []connect.Record
		owner   string
		want    string
	}{
		"a late UNASSIGNED": {[]connect.Record{state(task, Running, "b:1", 2), state(task, Unassigned, "a:1", 2)}, "b:1", "RUNNING b:1"},
		"given up":          {[]connect.Record{state(task, Unassigned, "a:1", 1)}, "", "UNASSIGNED a:1"},
		"not started yet":   {nil, "b:1", "UNASSIGNED a:1"},
		"without an owner":  {nil, "", "LOST a:1"},
		"deleted":           {[]connect.Record{{Key: task}}, "", ""},
	} {
		g := &workerGroup{owners: map[unit]string{{"c", itself}: "a:1"}}
		if test.owner != "" {
			g.owners[unit{"c", 0}] = test.owner
		}
		if got := statesOf(assemble(topicWith("s", slices.Concat(started, test.records)...), g, ""))["c/0"]; got != test.want {
			t.Errorf("%s: state = %q, want %q", name, got, test.want)
		}
	}
}

func TestATaskThatALiveWorkerIsGivingUpIsNotLost(t *testing.T) {
	assignment := func(assigned, revoked []int32) []byte {
		b := kbin.AppendInt64(kbin.AppendString(kbin.AppendString([]byte{0, 2, 0, 0}, "leader"), "http://a:1/"), 1)
		for _, tasks := range [][]int32{assigned, revoked} {
			b = kbin.AppendArrayLen(kbin.AppendString(kbin.AppendArrayLen(b, 1), "c"), len(tasks))
			for _, task := range tasks {
				b = kbin.AppendInt32(b, task)
			}
		}
		return b
	}
	metadata := kbin.AppendInt64(kbin.AppendString([]byte{0, 2}, "http://a:1/"), 1)
	g := groupWith("g", connect.Member{
		Metadata: kbin.AppendBytes(metadata, assignment([]int32{itself, 0}, nil)), Assignment: assignment(nil, []int32{0}),
	})

	topic := topicWith("s", state("status-connector-c", Running, "a:1", 1), state("status-task-c-0", Running, "a:1", 1))
	want := connect.States{"c/-1": "RUNNING a:1", "c/0": "UNASSIGNED a:1"}
	if got := statesOf(assemble(topic, g, g.doubt)); !maps.Equal(got, want) {
		t.Errorf("states = %v, want %v", got, want)
	}
}

// MirrorMaker's flows into one cluster have connectors of the same names, and workers without URLs.
func TestGroupsThatLookAlikeGetATopicEach(t *testing.T) {
	var groups []*workerGroup
	var topics []*statusTopic
	for _, source := range []string{"east", "us"} {
		groups = append(groups, &workerGroup{name: source + "-mm2", owners: map[unit]string{{"MirrorSourceConnector", itself}: ""}})
		topics = append(topics, topicWith("mm2-status."+source+".internal", state("status-connector-MirrorSourceConnector", Running, source+"->dr", 1)))
	}

	matched := matchTopics(groups, topics, nil)
	for i, topic := range topics {
		if matched[topic.name] != groups[i] {
			t.Errorf("the group of %s = %+v, want %s", topic.name, matched[topic.name], groups[i].name)
		}
	}
}

func TestOnlyABrokersExplicitDeleteAllowsAChange(t *testing.T) {
	for operations, want := range map[int32]bool{
		1<<acl.Delete | 1<<acl.Describe: true,
		1<<acl.Read | 1<<acl.Describe:   false,
		0:                               false,
		-1:                              false,
		math.MinInt32:                   false,
	} {
		c := Connector{workers: newWorkerGroup(kmsg.DescribeGroupsResponseGroup{AuthorizedOperations: operations})}
		if c.MayOperate() != want {
			t.Errorf("MayOperate with the operations %#x = %t, want %t", operations, c.MayOperate(), want)
		}
	}
}

func TestMirrorMakersWorkersWithRESTOwnTheirTasks(t *testing.T) {
	g := &workerGroup{owners: map[unit]string{{"c", itself}: "a:8083"}}
	for worker, want := range map[string]State{"A->B": Running, "a:8083/A->B": Running, "b:8083/A->B": Unassigned} {
		topic := topicWith("s", state("status-connector-c", Running, worker, 1))
		if got := assemble(topic, g, "")[0].State; got != want {
			t.Errorf("state that the worker %s reported = %s, want %s", worker, got, want)
		}
	}
}

func TestACauseGoesOnBelowALineThatEndsInAColon(t *testing.T) {
	for trace, want := range map[string]string{
		"a.B: x\nCaused by: java.sql.SQLException: Exception chain:\r\nno table t\n\n\tat c.D": "SQLException: Exception chain: no table t",
		"a.B: failed:\n\tat c.D": "B: failed:",
		"a.B: failed:":           "B: failed:",
		"a.B: failed\nmore":      "B: failed",
	} {
		if got := rootCause(trace); got != want {
			t.Errorf("cause of %q = %q, want %q", trace, got, want)
		}
	}
}

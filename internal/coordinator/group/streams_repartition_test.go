package group

import (
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// askKafka returns the recorded response of testdata/StreamsOracle.java to each line.
func askKafka(t *testing.T, subject string, lines []string) []string {
	return real.Recorded(t, "streams-"+subject, lines, func() []string {
		cmd := real.QuickJava("256m", "-cp", filepath.Join(real.Jars(t, "4.4.0"), "*"), "testdata/StreamsOracle.java", subject)
		cmd.Stdin = strings.NewReader(strings.Join(lines, "\n"))
		return strings.Split(strings.TrimSpace(real.Run(t, 5*time.Minute, cmd)), "\n")
	})
}

// generateTopology returns subtopologies that merge and join source topics and each other's output,
// and the source topics, whose names end in their partition counts. The ids are in no order of the flow.
func generateTopology(seed uint64) ([]subtopology, map[string]int32) {
	random := rand.New(rand.NewPCG(seed, 0))
	subs := make([]subtopology, 2+random.IntN(5))
	if seed%5 == 0 {
		subs = make([]subtopology, 10+random.IntN(20)) // here the order of Kafka's hash table shows
	}
	sources := map[string]int32{}
	size := 1 + random.Int32N(9)
	for i, id := range random.Perm(len(subs)) {
		sub := &subs[i]
		sub.SubtopologyID = fmt.Sprint(id)
		var joined copartitionGroup
		if i == 0 || random.IntN(2) == 0 {
			count := 1 + random.Int32N(9)
			sub.SourceTopics = []string{fmt.Sprintf("in%d-%d", id, count)}
			sources[sub.SourceTopics[0]] = count
			joined.SourceTopics = []int16{0}
		}
		for input := range min(i, 1+random.IntN(2)-len(sub.SourceTopics)*random.IntN(2)) {
			info := kmsg.TopicInfo{Topic: fmt.Sprintf("r%d.%d", id, input)}
			if random.IntN(3*len(subs)) == 0 {
				info.NumPartitions = size
			}
			writers := []int{random.IntN(i)}
			if random.IntN(8) == 0 {
				writers = append(writers, random.IntN(len(subs))) // this may close a loop
			}
			for _, writer := range writers {
				subs[writer].RepartitionSinkTopics = append(subs[writer].RepartitionSinkTopics, info.Topic)
			}
			sub.RepartitionSourceTopics = append(sub.RepartitionSourceTopics, info)
			joined.RepartitionSourceTopics = append(joined.RepartitionSourceTopics, int16(input))
		}
		if len(inputsOf(sub)) > 1 && random.IntN(2) == 0 {
			sub.CopartitionGroups = []copartitionGroup{joined}
		}
		if i == 0 || random.IntN(2) == 0 {
			sub.StateChangelogTopics = []kmsg.TopicInfo{{Topic: fmt.Sprint("c", id)}}
		}
	}
	slices.SortFunc(subs, func(a, b subtopology) int { return strings.Compare(a.SubtopologyID, b.SubtopologyID) })
	return subs, sources
}

func joinWith(subs []subtopology) *kmsg.StreamsGroupHeartbeatRequest {
	r := (&worker{id: "a", process: "A"}).request()
	r.Topology.Subtopologies = subs
	return r
}

// showMissing returns the statuses and the topics to create.
func showMissing(r *StreamsResult) string {
	text := "status"
	for _, status := range r.Response.Status {
		text += fmt.Sprint(" ", status.StatusCode)
	}
	for _, info := range r.Missing {
		text += fmt.Sprint(" ", info.Topic, "=", info.NumPartitions)
	}
	return text
}

//race:off compares with Kafka's results in one goroutine
func TestInternalTopicsGetKafkasPartitionCounts(t *testing.T) {
	var requests []string
	for seed := range uint64(300) {
		subs, _ := generateTopology(seed)
		requests = append(requests, hex.EncodeToString(joinWith(subs).AppendTo(nil)))
	}
	for seed, want := range askKafka(t, "sizes", requests) {
		subs, sources := generateTopology(uint64(seed))
		b := newBench(t, sources)
		result := b.heartbeat(joinWith(subs))
		b.expect(fmt.Sprint("seed ", seed), showMissing(result), want)

		// The counts do not depend on which topics are created first.
		for rest := result.Missing; len(rest) > 0; {
			b.topics[rest[len(rest)-1].Topic] = rest[len(rest)-1].NumPartitions
			rest = rest[:len(rest)-1]
			b.expect(fmt.Sprint("the rest of seed ", seed), b.heartbeat(joinWith(subs)).Missing, rest)
		}
	}
}

// A table, which is declared first, is joined with a re-keyed stream. The result is regrouped and counted.
func TestARepartitionTopicWithoutASizeKeepsItsCountUnlessAJoinNeedsAnother(t *testing.T) {
	subs := []subtopology{
		{
			SubtopologyID:           "0",
			SourceTopics:            []string{"table"},
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "rekeyed"}},
			RepartitionSinkTopics:   []string{"regrouped"},
			CopartitionGroups:       []copartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}},
		},
		{SubtopologyID: "1", SourceTopics: []string{"stream"}, RepartitionSinkTopics: []string{"rekeyed"}},
		{
			SubtopologyID:           "2",
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "regrouped"}},
			StateChangelogTopics:    []kmsg.TopicInfo{{Topic: "counts"}},
		},
	}
	for _, c := range []struct {
		name     string
		existing map[string]int32
		want     string
		tasks    int
	}{
		{"new", nil, "status 3 counts=2 regrouped=2 rekeyed=2", 0},
		{"from Kafka", map[string]int32{"rekeyed": 2, "regrouped": 2, "counts": 2}, "status", 8},
		{"from 0.5.0", map[string]int32{"rekeyed": 2, "regrouped": 4, "counts": 4}, "status", 10},
		{"no changelog", map[string]int32{"rekeyed": 2, "regrouped": 4}, "status 3 counts=4", 0},
		{"unlike the table", map[string]int32{"rekeyed": 4, "regrouped": 2, "counts": 2}, "status 2", 0},
		{"unlike the changelog", map[string]int32{"rekeyed": 2, "regrouped": 4, "counts": 2}, "status 2", 0},
	} {
		b := newBench(t, map[string]int32{"table": 2, "stream": 4})
		maps.Copy(b.topics, c.existing)
		result := b.heartbeat(joinWith(subs))
		b.expect(c.name, showMissing(result), c.want)
		b.expect(c.name+": tasks", len(taskNamesOf(result.Response.ActiveTasks)), c.tasks)
	}
}

package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/clients"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func withTopicUsers(o *Options) {
	find := func(name string) clients.Hosted { return o.Broker.Replicas.Topic([]byte(name)) }
	options := clients.TopicsOptions{MaxEntries: 50000, Find: find, IsFilling: func(string) bool { return false }}
	o.Broker.TopicUsers = clients.NewTopics(options, time.Now())
}

// rolesIn returns the roles of a topic's clients.
func (h *harness) rolesIn(topic string) (roles []string) {
	h.tb.Helper()
	handlers := command.Handlers{}
	h.broker.TopicUsers.Handle(handlers)
	caller := command.Caller{MayDescribe: func(command.Resource, string) bool { return true }}

	body, err := handlers[clients.TopicsCommand](h.tb.Context(), caller, fmt.Appendf(nil, `{"topics":[%q],"clients":true}`, topic))
	var response clients.TopicsResponse
	if err != nil || json.Unmarshal(body, &response) != nil {
		h.tb.Fatalf("clients of %s = %s, %v; want a response", topic, body, err)
	}
	for _, u := range response.Topics[0].Uses {
		roles = append(roles, u.Role)
	}
	return roles
}

func immediateFetch(topic string, partition int32, offset int64) *kmsg.FetchRequest {
	r := fetchRequest(topic, wire.UUID{}, partition, offset)
	r.MaxWaitMillis = 0
	return r
}

func TestNotingTopicsChangesNoResponse(t *testing.T) {
	on, off := start(t, withTopicUsers), start(t)
	on.topic("t", 2)
	off.topic("t", 2)
	toOn, toOff := on.dial(), off.dial()

	batch := records(3, 10)
	for i, r := range []kmsg.Request{
		immediateFetch("t", 0, 0), produceRequest("t", 0, 1, batch), produceRequest("t", 0, -1, batch),
		produceRequest("t", 1, 1, batch[:len(batch)-1]), produceRequest("t", 7, 1, batch), produceRequest("absent", 0, 1, batch),
		immediateFetch("t", 0, 0), immediateFetch("t", 0, 1000), immediateFetch("t", 7, 0), immediateFetch("absent", 0, 0),
	} {
		for version := int16(3); version <= 12; version++ {
			toOn.send(r, version)
			toOff.send(r, version)
			_, got := toOn.next()
			if _, want := toOff.next(); !bytes.Equal(got, want) {
				t.Errorf("response to request %d in version %d = %x, want %x", i, version, got, want)
			}
		}
	}
	equal(t, "roles", on.rolesIn("t"), []string{"writes", "reads"})
}

func TestWhoIsAWriterOrAReader(t *testing.T) {
	h := start(t, withTopicUsers)
	for _, topic := range []string{"rejects", "empty", "added"} {
		h.topic(topic, 1)
	}
	h.topic("wide", 40)
	h.lead("followed", wire.NewUUID(), 1, 0, []int32{1, 2}, []int32{1})
	c := h.dial()

	batch := records(1, 10)
	c.produce(9, "rejects", 0, 1, batch[:len(batch)-1])
	c.fetch(12, immediateFetch("empty", 0, 0))
	follower := immediateFetch("followed", 0, 0)
	follower.ReplicaID = 2
	c.fetch(12, follower)

	// A large session is not counted with every request, but a topic that it adds is noted at once.
	wide := immediateFetch("wide", 0, 0)
	wide.SessionEpoch = 0
	for p := int32(1); p < 40; p++ {
		wide.Topics[0].Partitions = append(wide.Topics[0].Partitions, immediateFetch("wide", p, 0).Topics[0].Partitions[0])
	}
	added := immediateFetch("added", 0, 0)
	added.SessionID, added.SessionEpoch = c.fetch(12, wide).SessionID, 1
	c.fetch(12, added)

	for topic, want := range map[string][]string{"rejects": {"writes"}, "empty": {"reads"}, "wide": {"reads"}, "added": {"reads"}, "followed": nil} {
		equal(t, "roles in "+topic, h.rolesIn(topic), want)
	}
}

func TestANewTopicHasNoneOfTheClientsOfADeletedOne(t *testing.T) {
	h := start(t, withTopicUsers)
	h.topic("t", 2)
	h.dial().produce(9, "t", 0, 1, records(1, 10))

	// Partition 1 is left over, as on a broker that has missed the deletion.
	stop := &kmsg.StopReplicaRequest{Version: 3, ControllerEpoch: 1, BrokerEpoch: -1, Topics: []kmsg.StopReplicaRequestTopic{
		{Topic: "t", PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{{Partition: 0, LeaderEpoch: -2, Delete: true}}}}}
	h.broker.Replicas.StopReplica(stop)
	equal(t, "roles before the topic has another id", h.rolesIn("t"), []string{"writes"})

	h.topic("t", 1)
	equal(t, "roles in the new topic", h.rolesIn("t"), []string(nil))
}

// BenchmarkTopicUsers sends each request to a broker that notes topics and to one that does not, in turn.
// It reports the ratio of their median times.
func BenchmarkTopicUsers(b *testing.B) {
	for _, topics := range []int{1, 200} {
		produce, fetch := &kmsg.ProduceRequest{Acks: 1}, immediateFetch("", 0, 0)
		fetch.Topics = nil
		for i := range topics {
			name := fmt.Sprint("t", i)
			produce.Topics = append(produce.Topics, produceRequest(name, 0, 1, records(1, 100)).Topics...)
			fetch.Topics = append(fetch.Topics, immediateFetch(name, 0, 0).Topics...)
		}

		for _, r := range []kmsg.Request{produce, fetch} {
			b.Run(fmt.Sprintf("%s/topics=%d", kmsg.NameForKey(r.Key()), topics), func(b *testing.B) {
				var conns []*client
				for _, h := range []*harness{start(b, withTopicUsers), start(b)} {
					for i := range topics {
						h.topic(fmt.Sprint("t", i), 1)
					}
					c := h.dial()
					_ = c.nc.SetDeadline(time.Time{}) // a benchmark may take longer than a test
					conns = append(conns, c)
				}

				request, into := encode(r, 11, 1), make([]byte, 1<<20)
				var times [2][]time.Duration
				for b.Loop() {
					for i, c := range conns {
						began := time.Now()
						exchange(b, c, request, into)
						times[i] = append(times[i], time.Since(began))
					}
				}
				median := func(all []time.Duration) float64 { return float64(slices.Sorted(slices.Values(all))[len(all)/2]) }
				b.ReportMetric(median(times[0])/median(times[1]), "on/off")
			})
		}
	}
}

package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/admission"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// exhaust takes all of a budget and its overdraft, until release is called.
func exhaust(t *testing.T, m *admission.Memory) (release func()) {
	claim := new(admission.Claim)
	m.Take(claim, m.Limit()+1, nil)
	t.Cleanup(claim.Release)
	return claim.Release
}

func TestWaitingForMemoryIsNotTheClientsStall(t *testing.T) {
	const stall = 1500 * time.Millisecond
	h := start(t, func(o *Options) { o.Stall = stall })
	h.topic("t", 1)
	budget, c := h.server.memory.requests, h.dial()
	frame := encode(produceRequest("t", 0, 1, set(record.None, strings.Repeat("x", 100<<10))), 9, 7)
	c.write(frame[:firstGrowth-100]) // the buffer fills up within the next minProgress bytes
	eventually(t, "the frame has begun", func() bool { return budget.Used() == firstGrowth })
	release := exhaust(t, budget)
	c.write(frame[firstGrowth-100 : firstGrowth-50])
	go c.nc.Write(frame[firstGrowth-50:])
	eventually(t, "it waits", func() bool { return budget.Waiting() == 1 })
	<-time.After(stall)
	release()
	if _, err := c.read(); err != nil {
		t.Fatalf("reading the response after the wait for memory failed: %v\nlog: %v", err, h.log)
	}
}

func TestSmallRequestsUseTheReserve(t *testing.T) {
	h := start(t)
	h.topic("t", 1)
	exhaust(t, h.server.memory.requests)
	c := h.dial()
	equal(t, "produce", c.produce(9, "t", 0, 1, set(record.None, "a")).ErrorCode, 0)
	var producers admission.Claim
	h.server.memory.reserve.Charge(&producers, h.server.memory.reserve.Limit()/2)
	c.send(produceRequest("t", 0, 1, set(record.None, "b")), 9)
	eventually(t, "the producer waits", func() bool { return h.server.memory.requests.Waiting() == 1 })
	equal(t, "topics", len(do[*kmsg.MetadataResponse](h.dial(), kmsg.NewPtrMetadataRequest(), 9).Topics), 1)
}

func TestUnauthenticatedClientsDelayNobodyElse(t *testing.T) {
	c, err := config.NewBroker(map[string]string{
		"listeners": "PLAINTEXT://localhost:0,SASL_PLAINTEXT://localhost:0", "broker.id": "1", "zookeeper.connect": "unused:1",
		"sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": `PlainLoginModule required user_alice="secret";`,
	})
	if err != nil {
		t.Fatal(err)
	}
	h := startSASL(t, 0, func(o *Options) { o.Listeners[0].Security, o.MemoryLimit, o.Stall = secured(t, c), 32<<20, time.Hour })
	h.topic("t", 1)
	token := encode(saslToken(strings.Repeat("x", 500_000)), 1, 2)
	for range 100 {
		c := h.dial()
		c.shake(1)
		c.write(token[:20_000])
	}
	eventually(t, "the tokens wait", func() bool { return h.server.Stats().WaitingForMemory > 0 })
	alice := h.dial()
	alice.shake(1)
	equal(t, "login", do[*kmsg.SASLAuthenticateResponse](alice, saslToken("secret"), 1).ErrorCode, 0)
	equal(t, "produce", alice.produce(9, "t", 0, 1, records(1, 900_000)).ErrorCode, 0)
	eventually(t, "a log line", func() bool { return strings.Contains(h.log.String(), "resource=login_memory") })
}

func TestAClientThatDoesNotReadGivesUpResponseMemory(t *testing.T) {
	h := start(t, func(o *Options) { o.MemoryLimit, o.Stall = 512<<20, 3*time.Second })
	h.topic("t", 1)
	budget := h.server.memory.responses
	var others admission.Claim
	budget.Charge(&others, budget.Limit())
	large := kmsg.NewPtrMetadataRequest()
	for i := range 280 {
		name := strings.Repeat("x", 30_000+i)
		large.Topics = append(large.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	stalled := h.dial()
	stalled.send(large, 9)
	eventually(t, "the response is charged", func() bool { return budget.Used() > budget.Limit()+1 })
	do[*kmsg.MetadataResponse](h.dial(), kmsg.NewPtrMetadataRequest(), 9)
	if !stalled.closed() {
		t.Error("the stalled connection is still open")
	}
}

func TestARequestTooLargeForTheProcessIsRejected(t *testing.T) {
	h := start(t, func(o *Options) { o.MemoryLimit = 256 << 20 })
	c := h.dial()
	c.write([]byte{2, 0, 0, 0, 0, byte(kmsg.Metadata), 0, 9})
	if !c.closed() {
		t.Fatal("the connection is open after an oversized request, want it closed")
	}
	eventually(t, "a log line", func() bool { return strings.Contains(h.log.String(), "too large to decode within the memory limit") })
}

func TestEvictionOrder(t *testing.T) {
	h := start(t)
	id := h.topic("t", 1)
	h.lead("t", id, 1, 1, []int32{1, 2}, []int32{1})
	follower, consumer, idle, recent := h.dial(), h.dial(), h.dial(), h.dial()
	fetch := fetchRequest("t", id, 0, 0)
	fetch.MaxWaitMillis = 60_000
	consumer.send(fetch, 11)
	fetch.ReplicaID, fetch.MaxWaitMillis = 2, 0
	follower.fetch(11, fetch)
	for _, c := range []*client{idle, recent} {
		do[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 9)
	}
	silent := h.dial()
	eventually(t, "all are connected", func() bool { return h.server.Connections() == 5 && h.server.Stats().Parked[kmsg.Fetch] == 1 })
	later := time.Now().Add(time.Hour)
	for i, want := range []*client{silent, idle, recent, follower} {
		eventually(t, "the next connection is chosen", func() bool {
			c := h.server.idlest(later)
			return c != nil && c.info.RemoteAddr == want.nc.LocalAddr().String()
		})
		h.server.idlest(later).hangUp()
		eventually(t, "it is gone", func() bool { return h.server.Connections() == 4-i })
	}
	if h.server.idlest(later) != nil {
		t.Error("a connection with a request in flight was chosen")
	}
}

func TestLargeMetadataRequestsDoNotWaitForProducers(t *testing.T) {
	h := start(t)
	h.topic("t", 1)
	exhaust(t, h.server.memory.requests)
	r := kmsg.NewPtrMetadataRequest()
	for i := range 100 {
		r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: new(strings.Repeat("x", 140+i))})
	}
	equal(t, "topics", len(do[*kmsg.MetadataResponse](h.dial(), r, 9).Topics), 100)
}

func TestAFollowerConnectsWhileBusyClientsFillTheOnlyListener(t *testing.T) {
	const limit = 16
	h := start(t, func(o *Options) { o.Limits.MaxConnections, o.Limits.Descriptors = limit, limit })
	id := h.topic("t", 1)
	h.lead("t", id, 1, 1, []int32{1, 2}, []int32{1})
	h.broker.Metadata.Update(&kmsg.UpdateMetadataRequest{Version: 8, ControllerEpoch: 1, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}, {ID: 2}}})
	fetch := fetchRequest("t", id, 0, 0)
	fetch.MaxWaitMillis = 600_000
	var consumers []*client
	for i := range limit + 2 {
		consumers = append(consumers, h.dial())
		consumers[i].send(fetch, 11)
		// Connections whose first request is still unread count as a flood, and are evicted.
		eventually(t, "the fetch waits", func() bool { return i >= limit || int(h.server.Stats().Parked[kmsg.Fetch]) == i+1 })
	}
	fetch.ReplicaID, fetch.MaxWaitMillis = 2, 0
	equal(t, "the follower's fetch", h.dial().fetch(11, fetch).Topics[0].Partitions[0].ErrorCode, 0)
	for _, oldest := range consumers[:limit*3/4] {
		if !slices.ContainsFunc(h.server.connections(), func(c *conn) bool { return c.info.RemoteAddr == oldest.nc.LocalAddr().String() }) {
			t.Error("an established client was disconnected")
		}
	}
}

//go:build interop

package limits

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The slow producers have sent such a request quickly before. They send over twice the budget,
// and finish only after new producers have been served.
//
//tier:release loads a broker to its limits
func TestSlowProducersLeaveMemoryToTheOthers(t *testing.T) {
	t.Parallel()
	b := real.Barnabas(t, 1, "queued.max.request.bytes=16000000", "socket.request.max.bytes=8000000")
	r := produceRequest(t, raw.NewTopic(t, b.Addr, 1), 0, record.None, 900, 1000)
	request, hurry := frame(r), make(chan struct{})
	send := func(nc net.Conn) {
		_, _ = nc.Write(request) // a failure shows in the response
		checkProduced(t, nc, r)
	}
	var slow []net.Conn
	for i := range 80 {
		slow = append(slow, dial(t, b.Addr))
		send(slow[i])
	}
	var bursts, producers sync.WaitGroup
	bursts.Add(len(slow))
	for i, nc := range slow {
		producers.Go(func() {
			burst := 100 + i*10_500
			_, _ = nc.Write(request[:burst])
			bursts.Done()
			pace := time.Tick(time.Second)
			for chunk := range slices.Chunk(request[burst:len(request)-1], 5000) {
				select {
				case <-pace:
				case <-hurry:
				}
				_, _ = nc.Write(chunk)
			}
			<-hurry
			_, _ = nc.Write(request[len(request)-1:])
			checkProduced(t, nc, r)
		})
	}
	bursts.Wait()
	b.UntilRunning(time.Minute, "producers wait", func() bool { return strings.Contains(b.Output(), "request_memory") })
	for range 5 {
		send(dial(t, b.Addr))
	}
	close(hurry)
	producers.Wait()
}

// The requests begin fast enough to exhaust request_memory.
//
//tier:release is a variant of the slow producers
func TestProducersThatSlowDownMidRequestAreAllServed(t *testing.T) {
	t.Parallel()
	b := real.Barnabas(t, 1, "queued.max.request.bytes=4000000", "socket.request.max.bytes=2000000")
	r := produceRequest(t, raw.NewTopic(t, b.Addr, 1), 0, record.None, 900, 1000)
	const slowFrom, slowTo = 70_000, 120_000
	request := frame(r)
	var producers sync.WaitGroup
	for range 40 {
		nc := dial(t, b.Addr)
		producers.Go(func() {
			_, _ = nc.Write(request[:slowFrom]) // a failure shows in the response
			pace := time.Tick(150 * time.Millisecond)
			for chunk := range slices.Chunk(request[slowFrom:slowTo], 5000) {
				<-pace
				_, _ = nc.Write(chunk)
			}
			_, _ = nc.Write(request[slowTo:])
			checkProduced(t, nc, r)
		})
	}
	producers.Wait()
}

// Busy connections that pose as a broker's fill the only listener of a leader.
func TestAFollowerRejoinsPastClientsThatPoseAsBrokers(t *testing.T) {
	t.Parallel()
	common := []string{
		"listeners=SASL_PLAINTEXT://{addr}", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
		"sasl.mechanism.inter.broker.protocol=PLAIN", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:broker",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`username="broker" password="secret" user_broker="secret" user_guest="secret";`,
	}
	leader := startUnder(t, "ulimit -n 256", common...)
	follower := real.Barnabas(t, 2, append(common, "zookeeper.connect="+leader.Keeper)...)
	exchange := func(nc net.Conn, r kmsg.Request) (kmsg.Response, error) {
		if _, err := nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(wire.ProbeClientID)).AppendRequest(nil, r, 1)); err != nil {
			return nil, err
		}
		return receive(nc, r)
	}
	login := func(nc net.Conn, user string) net.Conn { // a failure recurs in the next exchange
		_, _ = exchange(nc, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		_, _ = exchange(nc, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: fmt.Appendf(nil, "\x00%s\x00secret", user)})
		return nc
	}
	operator := login(dial(t, leader.Addr), "broker")
	awaitISR := func(n int) {
		leader.UntilRunning(time.Minute, fmt.Sprint(n, " replicas are in sync"), func() bool {
			r, err := exchange(operator, &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}})
			check(t, err)
			partitions := r.(*kmsg.MetadataResponse).Topics[0].Partitions
			return len(partitions) == 1 && len(partitions[0].ISR) == n
		})
	}
	_, err := exchange(operator, &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "t", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}}}}})
	check(t, err)
	awaitISR(2)
	follower.Stop()
	awaitISR(1)
	keepBusy := func(nc net.Conn, r kmsg.Request) {
		for range time.Tick(200 * time.Millisecond) { // until the broker or the test closes nc
			if _, err := exchange(nc, r); err != nil {
				return
			}
		}
	}
	for i := range 80 {
		nc, r := dial(t, leader.Addr), []kmsg.Request{&kmsg.ApiVersionsRequest{}, &kmsg.FetchRequest{Version: 4, ReplicaID: 2}}[i%2]
		go func() { keepBusy(login(nc, "guest"), r) }()
	}
	before := len(leader.Output())
	follower.Launch(t)
	leader.UntilRunning(2*time.Minute, "the follower rejoins", func() bool { return strings.Contains(leader.Output()[before:], "ISR expansion") })
	if !strings.Contains(leader.Output(), "resource=connections") {
		t.Error("the connections did not run out")
	}
}

//go:build interop

package broker_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/markers"
	"barnabas/internal/interbroker"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/transactions"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Values that differ from each other, for the messages whose values cannot be generated.
const (
	ourID       = 7
	ourEpoch    = 0x1112131415161718
	peerID      = 9
	topic       = "orders"
	partition   = 3
	formerEpoch = 37 // a leader epoch
	leaderEpoch = 41
)

var topicID = wire.UUID([]byte("the id of orders"))

//race:off compares codecs at every version
func TestKafkaReadsWhatOurSendersMean(t *testing.T) {
	releases := readReleases(t)
	c := newComparison(t, inSender)

	// Only Kafka 3.9 can be in a cluster with us. Kafka 4.4 has the newer versions that we send each other.
	zk := releases[0]
	for _, key := range []kmsg.Key{kmsg.LeaderAndISR, kmsg.UpdateMetadata, kmsg.StopReplica, kmsg.AlterPartition} {
		for version := range zk.requests[int16(key)].ValidVersions.end {
			c.checkPassedOn(zk, key, version)
		}
	}
	c.checkProducerIDsSender(zk)
	for _, protocol := range []string{"2.4-IV0", "3.9"} {
		c.checkShutdownSender(zk, protocol)
		c.checkMarkerSender(zk, protocol, false)
	}
	for _, r := range releases {
		c.checkMarkerSender(r, "3.9", true)
		c.checkVerificationSender(r, 4)
		c.checkVerificationSender(r, 5)
	}

	followed := map[int16]bool{}
	for protocol := range config.LatestIBP + 1 {
		if !followed[protocol.Fetch()] {
			followed[protocol.Fetch()] = true
			c.checkFollower(zk, protocol)
		}
	}
}

func newConfig(t *testing.T, properties map[string]string) *config.Broker {
	all := map[string]string{"broker.id": fmt.Sprint(ourID), "zookeeper.connect": "unused:1"}
	maps.Copy(all, properties)
	conf, err := config.NewBroker(all)
	must(t, err)
	return conf
}

// newSender returns the client of a broker whose controller and only peer is p.
func newSender(p *specPeer, protocol string) *interbroker.Client {
	cache := metadata.New()
	cache.Update(&kmsg.UpdateMetadataRequest{Version: 8, ControllerID: peerID, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{
		ID: peerID, Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{ListenerName: "PLAINTEXT", Host: "peer", Port: 1}},
	}}})

	sender := interbroker.New(p.t.Context(), interbroker.Options{
		BrokerID:    ourID,
		BrokerEpoch: func() int64 { return ourEpoch },
		Config:      config.NewDynamic(newConfig(p.t, map[string]string{"inter.broker.protocol.version": protocol})),
		Metadata:    cache,
		Controller:  func() *controller.Controller { return new(controller.Controller) }, // inactive
		Dialer:      func(string) peer.Dialer { return p },
		Logger:      slog.New(slog.DiscardHandler),
	})
	p.t.Cleanup(sender.Close)
	return sender
}

// passOn sends a request that the controller or a leader has built.
func passOn(ctx context.Context, sender *interbroker.Client, request kmsg.Request) (kmsg.Response, error) {
	target := sender.Target(peerID, []controller.Endpoint{{Listener: "PLAINTEXT", Host: "peer", Port: 1}})
	switch r := request.(type) {
	case *kmsg.LeaderAndISRRequest:
		return target.LeaderAndISR(ctx, r)
	case *kmsg.UpdateMetadataRequest:
		return target.UpdateMetadata(ctx, r)
	case *kmsg.StopReplicaRequest:
		return target.StopReplica(ctx, r)
	}

	r := request.(*kmsg.AlterPartitionRequest)
	return sender.AlterPartition(ctx, r.Version, func(int16) *kmsg.AlterPartitionRequest { return r })
}

func (c *comparison) checkPassedOn(r *release, key kmsg.Key, version int16) {
	l, _, _ := r.layouts(int16(key), version)
	meant, request := l.generate(), key.Request()
	l.fill(request, meant)

	p := newSpecPeer(c.T, r, nil)
	sender := newSender(p, "3.9")
	var got kmsg.Response
	var want message
	var sent received
	p.exchange(key, func() (err error) {
		got, err = passOn(c.Context(), sender, request)
		return err
	}, func(r received) message {
		// The sender may choose an older version, if Kafka's defaults make up for what that lacks.
		older, err := r.request.decode(r.body)
		must(c.T, err)
		c.expect(l, l.complete(older), meant)
		c.expectBody(r.request, r.body, r.request.complete(meant))

		sent, want = r, r.response.generate()
		return want
	})
	c.expect(sent.response, sent.response.extract(got), want)
}

func (c *comparison) checkProducerIDsSender(r *release) {
	p := newSpecPeer(c.T, r, nil)
	sender := newSender(p, "3.9")
	var start int64
	var count int32
	p.exchange(kmsg.AllocateProducerIDs, func() (err error) {
		start, count, err = sender.AllocateProducerIDs(c.Context())
		return err
	}, func(r received) message {
		c.expectBody(r.request, r.body, r.request.complete(message{"BrokerId": ourID, "BrokerEpoch": ourEpoch}))
		return r.response.complete(message{"ThrottleTimeMs": 11, "ProducerIdStart": 5000, "ProducerIdLen": 1000})
	})

	if start != 5000 || count != 1000 {
		c.Errorf("got %d producer ids from %d, want 1000 from 5000", count, start)
	}
}

func (c *comparison) checkShutdownSender(r *release, protocol string) {
	p := newSpecPeer(c.T, r, nil)
	sender := newSender(p, protocol)
	var rest int
	p.exchange(kmsg.ControlledShutdown, func() (err error) {
		rest, err = sender.ControlledShutdown(c.Context())
		return err
	}, func(r received) message {
		c.expectBody(r.request, r.body, r.request.complete(message{"BrokerId": ourID, "BrokerEpoch": ourEpoch}))
		response := r.response.generate()
		response["ErrorCode"] = int64(0)
		return response
	})

	if rest != 2 {
		c.Errorf("protocol %s: %d partitions remain, want 2", protocol, rest)
	}
}

var twoPartitions = []wire.TopicPartition{{Topic: topic, Partition: partition}, {Topic: topic, Partition: 5}}

func (c *comparison) checkMarkerSender(r *release, protocol string, bumped bool) {
	marker := coordinator.Marker{ID: 1001, Epoch: 13, Commit: true, CoordinatorEpoch: 17, Bumped: bumped}
	p := newSpecPeer(c.T, r, nil)
	sender := newSender(p, protocol)
	var codes [][]wire.Code
	p.exchange(kmsg.WriteTxnMarkers, func() (err error) {
		codes, err = sender.WriteMarkers(c.Context(), peerID, []markers.End{{Marker: marker, Partitions: twoPartitions}})
		return err
	}, func(r received) message {
		c.expectBody(r.request, r.body, r.request.complete(message{"Markers": list{message{
			"ProducerId": 1001, "ProducerEpoch": 13, "TransactionResult": true, "CoordinatorEpoch": 17, "TransactionVersion": 2,
			"Topics": list{message{"Name": topic, "PartitionIndexes": list{partition, 5}}},
		}}}))
		return r.response.complete(message{"Markers": list{message{"ProducerId": 1001, "Topics": list{message{
			"Name": topic, "Partitions": list{message{"PartitionIndex": 5, "ErrorCode": 47}, message{"PartitionIndex": partition, "ErrorCode": 6}},
		}}}}})
	})

	if want := []wire.Code{6, 47}; !slices.Equal(codes[0], want) {
		c.Errorf("codes of a marker = %v, want %v", codes[0], want)
	}
}

func (c *comparison) checkVerificationSender(r *release, version int16) {
	question := transactions.Verification{TransactionalID: "txn", ID: 1001, Epoch: 13, Partitions: twoPartitions}
	p := newSpecPeer(c.T, r, map[int16]int16{int16(kmsg.AddPartitionsToTxn): version})
	sender := newSender(p, "3.9")
	var codes []wire.Code
	p.exchange(kmsg.AddPartitionsToTxn, func() (err error) {
		codes, err = sender.VerifyTransaction(c.Context(), peerID, question)
		return err
	}, func(r received) message {
		c.expectBody(r.request, r.body, r.request.complete(message{"Transactions": list{message{
			"TransactionalId": "txn", "ProducerId": 1001, "ProducerEpoch": 13, "VerifyOnly": true,
			"Topics": list{message{"Name": topic, "Partitions": list{partition, 5}}},
		}}}))
		results := list{message{"PartitionIndex": 5, "PartitionErrorCode": 47}, message{"PartitionIndex": partition, "PartitionErrorCode": 6}}
		return r.response.complete(message{"ThrottleTimeMs": 11, "ResultsByTransaction": list{message{
			"TransactionalId": "txn", "TopicResults": list{message{"Name": topic, "ResultsByPartition": results}},
		}}})
	})

	if want := []wire.Code{6, 47}; !slices.Equal(codes, want) {
		c.Errorf("codes of a verification = %v, want %v", codes, want)
	}
}

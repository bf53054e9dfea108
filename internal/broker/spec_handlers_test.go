//go:build interop

package broker_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
	"barnabas/internal/service/fetchsession"
	"barnabas/internal/service/routing"
	"barnabas/internal/service/transactions"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//race:off compares codecs at every version
func TestOurHandlersReadWhatKafkaMeans(t *testing.T) {
	releases := readReleases(t)
	c := newComparison(t, inHandler)

	for key, check := range map[kmsg.Key]func(b *api.Broker, request, response layout){
		kmsg.LeaderAndISR:         c.checkPassingHandler,
		kmsg.UpdateMetadata:       c.checkPassingHandler,
		kmsg.StopReplica:          c.checkPassingHandler,
		kmsg.AlterPartition:       c.checkPassingHandler,
		kmsg.ControlledShutdown:   c.checkShutdownHandler,
		kmsg.AllocateProducerIDs:  c.checkProducerIDsHandler,
		kmsg.WriteTxnMarkers:      c.checkMarkerHandler,
		kmsg.Fetch:                c.checkFetchHandler,
		kmsg.ListOffsets:          c.checkListOffsetsHandler,
		kmsg.OffsetForLeaderEpoch: c.checkEpochHandler,
		kmsg.Produce:              c.checkProduceHandler,
		kmsg.Metadata:             c.checkMetadataHandler,
	} {
		a := api.Lookup(int16(key))
		for version := a.Min; version <= a.Max; version++ {
			for _, r := range releases {
				if request, response, ok := r.layouts(a.Key, version); ok {
					check(newBroker(t), request, response)
				}
			}
		}
	}
}

// newBroker returns the handlers of a broker without partitions.
func newBroker(t *testing.T) *api.Broker {
	conf := newConfig(t, map[string]string{"transaction.partition.verification.enable": "false"})
	b := &api.Broker{
		ID: ourID, ClusterID: "cluster", Config: config.NewDynamic(conf), Metadata: metadata.New(),
		Replicas: newReplicas(t, conf, nil), Log: slog.New(slog.DiscardHandler), Now: time.Now,
	}
	b.Tasks = service.NewTasks()
	t.Cleanup(b.Tasks.Close)

	b.Fetches = fetchsession.NewCache(10, time.Now)
	b.Partitions = routing.NewPartitions(routing.PartitionOptions{Metadata: b.Metadata, Replicas: b.Replicas})
	b.Markers = transactions.NewAppender(transactions.AppenderOptions{Replicas: b.Replicas, Partitions: b.Partitions})
	b.Verifier = transactions.NewVerifier(transactions.VerifierOptions{Config: b.Config})
	return b
}

// rawRequest and rawResponse carry bodies past kmsg's codecs.
type rawRequest struct {
	kmsg.Request
	body     []byte
	response *rawResponse
}

func (r rawRequest) AppendTo(b []byte) []byte    { return append(b, r.body...) }
func (r rawRequest) ResponseKind() kmsg.Response { return r.response }

type rawResponse struct {
	kmsg.Response
	body []byte
}

func (r *rawResponse) ReadFrom(body []byte) error {
	r.body = body
	return nil
}

// handle passes a request in Kafka's bytes to its handler, and returns the body of the response.
func (c *comparison) handle(b *api.Broker, l layout, m message) []byte {
	c.Helper()
	request := rawRequest{kmsg.RequestForKey(l.APIKey), l.encode(l.complete(m)), new(rawResponse)}
	request.SetVersion(l.version)

	ctx, cancel := context.WithTimeout(c.Context(), patience)
	defer cancel()
	if _, err := b.Local(ctx, request); err != nil {
		c.Fatalf("handling %v failed: %v", l, err)
	}
	return request.response.body
}

// recorder takes the place of what lies behind the handlers of the controller's requests, and of
// those to the controller.
type recorder struct {
	api.Controller
	request  kmsg.Request
	response kmsg.Response
	sender   message
}

func (r *recorder) LeaderAndISR(_ context.Context, in *kmsg.LeaderAndISRRequest) (*kmsg.LeaderAndISRResponse, error) {
	r.request = in
	return r.response.(*kmsg.LeaderAndISRResponse), nil
}

func (r *recorder) UpdateMetadata(_ context.Context, in *kmsg.UpdateMetadataRequest) (*kmsg.UpdateMetadataResponse, error) {
	r.request = in
	return r.response.(*kmsg.UpdateMetadataResponse), nil
}

func (r *recorder) StopReplica(_ context.Context, in *kmsg.StopReplicaRequest) (*kmsg.StopReplicaResponse, error) {
	r.request = in
	return r.response.(*kmsg.StopReplicaResponse), nil
}

func (r *recorder) AlterPartition(_ context.Context, in *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse {
	r.request = in
	return r.response.(*kmsg.AlterPartitionResponse)
}

func (r *recorder) ControlledShutdown(_ context.Context, id int32, epoch int64) ([]wire.TopicPartition, error) {
	r.sender = message{"BrokerId": int64(id), "BrokerEpoch": epoch}
	return twoPartitions, nil
}

func (r *recorder) AllocateProducerIDs(_ context.Context, id int32, epoch int64) (int64, int32, error) {
	r.sender = message{"BrokerId": int64(id), "BrokerEpoch": epoch}
	return 5000, 1000, nil
}

// checkPassingHandler checks a handler that passes on the whole request and the whole response.
func (c *comparison) checkPassingHandler(b *api.Broker, request, response layout) {
	result := response.generate()
	if _, has := result["ThrottleTimeMs"]; has {
		result["ThrottleTimeMs"] = int64(0) // the handler sets it
	}
	r := &recorder{response: kmsg.ResponseForKey(request.APIKey)}
	response.fill(r.response, result)
	b.Controlled, b.Controller = r, r

	for _, m := range request.variants() {
		c.expectBody(response, c.handle(b, request, m), result)
		c.expect(request, request.extract(r.request), m)
	}
}

func (c *comparison) checkShutdownHandler(b *api.Broker, request, response layout) {
	r, m := new(recorder), request.generate()
	b.Controller = r

	c.expectBody(response, c.handle(b, request, m), response.complete(message{"RemainingPartitions": list{
		message{"TopicName": topic, "PartitionIndex": partition}, message{"TopicName": topic, "PartitionIndex": 5},
	}}))
	c.expect(request, request.complete(r.sender), m)
}

func (c *comparison) checkProducerIDsHandler(b *api.Broker, request, response layout) {
	r, m := new(recorder), request.generate()
	b.Controller = r

	c.expectBody(response, c.handle(b, request, m), response.complete(message{"ProducerIdStart": 5000, "ProducerIdLen": 1000}))
	c.expect(request, r.sender, m)
}

package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const fetchesInFlight = "replica.fetch.max.in.flight"

// chooseReplication makes most seeds pipeline their fetches, which takes some distance.
func (w *world) chooseReplication(rng *random, properties map[string]string) {
	properties[fetchesInFlight] = pick(rng, "1", "3", "32", "32")
	w.net.setDistance(pick(rng, 0, time.Millisecond, 5*time.Millisecond))
}

// setDistance adds a delay to each direction between two brokers.
func (n *network) setDistance(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.distance = d
}

func (n *network) distanceLocked(from, to host) time.Duration {
	if max(from, to) >= zookeeperHost || from == to {
		return 0
	}
	return n.distance
}

// TestAcknowledgementTakesOneRoundTrip sends 1,000 records a second to three brokers that
// are 10 ms apart, for longer than a follower may lag.
func TestAcknowledgementTakesOneRoundTrip(t *testing.T) {
	const roundTrip = 10 * time.Millisecond
	for _, c := range []struct {
		inFlight    string
		least, most float64 // the median, in round trips
	}{{"32", 1, 1.1}, {"1", 1.3, 2.5}} {
		t.Run(c.inFlight, func(t *testing.T) {
			onDistantCluster(t, roundTrip, c.inFlight, func(check *client) error {
				before := check.w.leaderEpochs()
				took, err := check.w.produceSteadily(check.rng, 1500*time.Millisecond)
				if err != nil {
					return err
				}
				slices.Sort(took)
				trips := func(quantile float64) float64 {
					return float64(took[int(quantile*float64(len(took)))]) / float64(roundTrip)
				}
				t.Logf("round trips: minimum %.2f, median %.2f, p99 %.2f", trips(0), trips(0.5), trips(0.99))
				if trips(0) < 1 || trips(0.5) < c.least || trips(0.5) > c.most {
					return errors.New("unexpected latency")
				}
				if p := check.w.distantPartition(); len(p.ISR) != 3 || p.version != 0 || !maps.Equal(before, check.w.leaderEpochs()) {
					return fmt.Errorf("the partition's state changed: %+v", p)
				}
				return nil
			})
		})
	}
}

var distantTopic = wire.TopicPartition{Topic: "distant"}

type distantState struct {
	ISR     []int32
	version int32
}

func (w *world) distantPartition() (s distantState) {
	for _, p := range w.tree.partitions() {
		if p.String() == distantTopic.String() {
			s.ISR = p.ISR
		}
	}
	s.version = w.tree.node("/brokers/topics/distant/partitions/0/state").Stat.Version
	return s
}

// onDistantCluster runs f on three healthy brokers, of which the first leads distantTopic.
func onDistantCluster(t *testing.T, roundTrip time.Duration, inFlight string, f func(*client) error) {
	h := &history{}
	err := errors.New("the cluster did not start")
	synctest.Test(t, func(*testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		rng := newRandom(1)
		h.start = time.Now()
		w := &world{ctx: ctx, history: h, totals: &totals{}, ledger: newLedger(), net: newNetwork(rng.fork(), 20*time.Microsecond),
			changes: make(chan struct{}), tree: &tree{nodes: map[string]*jute.GetDataResponse{}}}
		defer w.running.Wait()
		defer cancel()
		w.wakeClients()
		w.zk = startEnsemble(w)
		w.net.setDistance(roundTrip / 2)
		properties := maps.Clone(brokerProperties)
		maps.Copy(properties, map[string]string{fetchesInFlight: inFlight, "replica.lag.time.max.ms": "500", "replica.fetch.wait.max.ms": "200"})
		for h := range host(3) {
			w.machines = append(w.machines, newMachine(w, h+1, []string{"/data/a"}, properties))
		}
		for _, m := range w.machines {
			w.running.Go(m.supervise)
			wait(ctx, 50*time.Millisecond)
		}
		c := w.newClient(ctx, "check", rng.fork())
		defer c.close()
		create := func() error {
			topic := kmsg.CreateTopicsRequestTopic{Topic: distantTopic.Topic, NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}}}
			request := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 2000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
			return administer(c, w.tree.controller(), "create topic", request, func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode }).Err()
		}
		if c.eventually(c.healthy) && c.eventually(create) && wait(ctx, time.Second) {
			err = f(c)
		}
	})
	if err != nil || len(h.violations) > 0 {
		t.Errorf("scenario error = %v, violations = %v; want neither\n%s", err, h.violations, h.text(false))
	}
}

// produceSteadily sends a record to distantTopic every millisecond, and returns the time
// that each acknowledgement took.
func (w *world) produceSteadily(rng *random, d time.Duration) ([]time.Duration, error) {
	const clients = 50 // each waits for its response
	took, errs := make([][]time.Duration, clients), make([]error, clients)
	var producers sync.WaitGroup
	began := time.Now()
	for i := range clients {
		c := w.newClient(w.ctx, fmt.Sprint("producer ", i), rng.fork())
		producers.Go(func() {
			defer c.close()
			for at := time.Duration(i) * time.Millisecond; at < d && errs[i] == nil; at += clients * time.Millisecond {
				wait(w.ctx, time.Until(began.Add(at)))
				b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
				b.Append(time.Now().UnixMilli(), nil, []byte("value"))
				batch, err := b.Build()
				w.must(err)
				r := call[*kmsg.ProduceResponse](c, 1, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{
					{Topic: distantTopic.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}})
				if errs[i] = noResponse; r != nil {
					errs[i] = wire.Code(r.Topics[0].Partitions[0].ErrorCode).Err()
				}
				took[i] = append(took[i], time.Since(began.Add(at)))
			}
		})
	}
	producers.Wait()
	return slices.Concat(took...), errors.Join(errs...)
}

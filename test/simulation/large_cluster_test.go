package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// largeClusterProperties leave the brokers' periodic work at its default intervals, unlike brokerProperties.
var largeClusterProperties = map[string]string{
	"zookeeper.connect":            zookeeperAddress,
	"zookeeper.session.timeout.ms": fmt.Sprint(sessionTimeout.Milliseconds()),
	"min.insync.replicas":          "2",
	"auto.create.topics.enable":    "false",
	"auto.leader.rebalance.enable": "false",
	"replica.fetch.wait.max.ms":    "2000",
}

// largeCluster is a cluster of up to 99 brokers, without random faults. Broker 1 is its first controller.
type largeCluster struct {
	brokers   int
	roundTrip time.Duration // between any two hosts
	meter     *meter        // optional
	// configure adds to the properties of a broker.
	configure func(id host, properties map[string]string)
}

// run starts the cluster, and calls f once all brokers serve. It fails the test for an error or a violation.
func (l largeCluster) run(t *testing.T, f func(site) error) {
	h := &history{}
	var err error
	synctest.Test(t, func(*testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		rng := newRandom(1)
		h.start = time.Now()
		w := &world{ctx: ctx, history: h, totals: &totals{}, ledger: newLedger(), shares: newShares(0),
			changes: make(chan struct{}), tree: &tree{nodes: map[string]*jute.GetDataResponse{}}}
		defer w.running.Wait()
		defer cancel()

		w.net = newNetwork(rng.fork(), l.roundTrip/1000)
		w.net.delay, w.net.meter = l.roundTrip/2, l.meter
		w.wakeClients()
		w.zk = startEnsemble(w)

		s := site{client: w.newClient(ctx, "check", rng.fork())}
		defer s.close()
		if err = l.startBrokers(s); err == nil {
			err = f(s)
		}
	})

	if err != nil || len(h.violations) > 0 {
		t.Errorf("scenario error = %v, violations = %v; want neither", err, h.violations)
	}
}

func (l largeCluster) startBrokers(s site) error {
	w := s.w
	for id := host(1); id <= host(l.brokers); id++ {
		properties := maps.Clone(largeClusterProperties)
		l.configure(id, properties)
		w.machines = append(w.machines, newMachine(w, id, []string{"/data/a"}, properties))
	}

	w.running.Go(w.machines[0].supervise)
	err := s.await(func() error {
		if w.tree.controller() != 1 {
			return errors.New("broker 1 is not the controller")
		}
		return nil
	})
	if err != nil {
		return err
	}

	for _, m := range w.machines[1:] {
		w.running.Go(m.supervise)
		wait(s.ctx, time.Millisecond)
	}
	return s.await(func() error { return w.inSyncWithout() })
}

// await polls until f succeeds, and returns its last error. Unlike eventually it does not
// back off, so it also measures how long something takes.
func (s site) await(f func() error) error {
	deadline := time.Now().Add(recoveryTimeout)
	for {
		err := f()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		wait(s.ctx, 100*time.Millisecond)
	}
}

// inSyncWithout checks that the other brokers serve, hold all leaderships, and make up the ISRs. It sends no request.
func (w *world) inSyncWithout(down ...int32) error {
	for _, m := range w.machines {
		if p := m.current(); !slices.Contains(down, int32(m.host)) && (p == nil || !p.serving.Load()) {
			return fmt.Errorf("%s is not serving", m.name)
		}
	}
	if id := w.tree.controller(); id < 0 || slices.Contains(down, id) {
		return fmt.Errorf("the controller is %d", id)
	}

	for _, p := range w.tree.partitions() {
		want := slices.Sorted(slices.Values(without(p.Replicas, down)))
		if !slices.Contains(want, p.Leader) || !slices.Equal(slices.Sorted(slices.Values(p.ISR)), want) {
			return fmt.Errorf("%v has leader %d and ISR %v, want the ISR %v", p, p.Leader, p.ISR, want)
		}
	}
	return nil
}

// newTopic describes a topic with three replicas that keeps its records.
func newTopic(name string, partitions int) kmsg.CreateTopicsRequestTopic {
	return kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: int32(partitions), ReplicationFactor: replicationFactor,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("-1")}}}
}

// createAll creates topics with one request.
func (s site) createAll(topics ...kmsg.CreateTopicsRequestTopic) error {
	request := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: int32(recoveryTimeout.Milliseconds()), Topics: topics}
	response, err := askController[*kmsg.CreateTopicsResponse](s, request)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		if t.ErrorCode != 0 {
			return fmt.Errorf("create topic %s: %w", t.Topic, wire.Code(t.ErrorCode))
		}
	}
	return nil
}

// askController sends a request that may take longer than a client waits.
func askController[R kmsg.Response](s site, request kmsg.Request) (response R, _ error) {
	conn := peer.New(peer.Options{
		Address:  func() (string, bool) { return brokerAddress(s.w.tree.controller()), true },
		ClientID: s.name, Timeout: recoveryTimeout, Dialer: peer.Plaintext{Connect: s.net.Dial},
	})
	defer conn.Close()

	r, err := conn.RequestFor(s.ctx, func(*peer.Versions) (kmsg.Request, error) { return request, nil })
	if err != nil {
		return response, fmt.Errorf("%s: %w", kmsg.NameForKey(request.Key()), err)
	}
	return r.(R), nil
}

// inParallel calls f for 0 to n-1, each with a client of its own that f must close. It returns the first error.
func (s site) inParallel(n int, name string, f func(c *client, i int) error) error {
	errs := make([]error, n)
	var calls sync.WaitGroup
	for i := range n {
		c := s.w.newClient(s.ctx, fmt.Sprintf("%s-%04d", name, i), s.rng.fork())
		calls.Go(func() { errs[i] = f(c, i) })
		wait(s.ctx, 10*time.Microsecond) // a listener has a short backlog
	}
	calls.Wait()
	return cmp.Or(errs...)
}

package reconcile

import (
	"context"
	"errors"
	"sync"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	commandName = "transactions.reconcile"
	// askTimeout bounds the wait for the coordinators, so that one that hangs holds up only its own producers.
	askTimeout = 5 * time.Second
	// maxQuestions keeps a request below command.MaxRequest, even with the longest topic names.
	maxQuestions = 2000
)

// question is the request of commandName.
type question struct {
	Transactions []txn.Open
}

// response is what one partition of __transaction_state knows.
type response struct {
	Partition   int32
	LeaderEpoch int32
	Verdicts    map[int]txn.Verdict // by index in the question, for the producer ids that it owns
}

var _ = command.Define[question](command.Spec{
	Name:    commandName,
	Summary: "Asks a broker's coordinators how transactions that a partition has open must end.",
	Access:  command.ClusterAction, Changes: true,
})

// Serve adds the command with which other brokers ask this one's coordinators.
func (r *Reconciler) Serve(handlers command.Handlers) {
	command.Handle(handlers, commandName, func(ctx context.Context, q question) ([]response, error) {
		return r.respond(ctx, q), nil
	})
}

// result is a coordinator.Caller that receives the response, or nil after a failure.
type result chan any

func (c result) Respond(value any) { c <- value }
func (c result) Fail(wire.Code)    { c <- nil }

// respond asks the coordinators on this broker. It omits those that fail or take too long.
func (r *Reconciler) respond(ctx context.Context, q question) []response {
	ctx, cancel := context.WithTimeout(ctx, askTimeout/2)
	defer cancel()

	led, _ := r.o.Coordinators.Led()
	results := map[int32]result{}
	epochs := map[int32]int32{}
	for _, partition := range led {
		p := r.o.Replicas.Partition(wire.TopicPartition{Topic: topicname.Transactions, Partition: partition})
		if p == nil {
			continue
		}
		c := make(result, 1)
		results[partition] = c
		epochs[partition] = p.View().LeaderEpoch
		r.o.Coordinators.Do(partition, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
			m.Reconcile(q.Transactions, c, now, out)
		})
	}

	responses := []response{}
	for partition, c := range results {
		verdicts, ok := await(ctx, c).([]txn.Verdict)
		if !ok {
			continue
		}
		a := response{Partition: partition, LeaderEpoch: epochs[partition], Verdicts: map[int]txn.Verdict{}}
		for i, verdict := range verdicts {
			if verdict.Outcome != txn.Unowned {
				a.Verdicts[i] = verdict
			}
		}
		responses = append(responses, a)
	}
	return responses
}

// await prefers a response that has arrived to the end of ctx.
func await(ctx context.Context, c result) any {
	if len(c) > 0 {
		return <-c
	}
	select {
	case value := <-c:
		return value
	case <-ctx.Done():
		return nil
	}
}

// ask sends a question to every broker that leads a partition of __transaction_state.
func (r *Reconciler) ask(ctx context.Context, q question) *poll {
	brokers := map[int32]bool{}
	for _, leader := range r.readLeaders(ctx) {
		if leader.broker != znode.NoLeader {
			brokers[leader.broker] = true
		}
	}
	p := &poll{responses: map[int32][]response{}, foreign: map[int32]bool{}}
	var mu sync.Mutex // guards p
	var asking sync.WaitGroup
	for broker := range brokers {
		asking.Go(func() {
			responses, err := r.askBroker(ctx, broker, q)
			mu.Lock()
			defer mu.Unlock()
			p.responses[broker] = responses
			p.foreign[broker] = errors.Is(err, command.ErrUnsupported)
		})
	}
	asking.Wait()
	p.leaders = r.readLeaders(ctx)
	return p
}

func (r *Reconciler) askBroker(ctx context.Context, broker int32, q question) ([]response, error) {
	if broker == r.o.BrokerID {
		return r.respond(ctx, q), nil
	}
	if r.o.RunsKafka(broker) { // before 2.8 it would close the connection
		return nil, command.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	send := func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return r.o.Request(ctx, broker, request)
	}
	var responses []response
	if err := command.Call(ctx, send, commandName, q, &responses); err != nil {
		return nil, err
	}
	return responses, nil
}

// readLeaders returns the leader of each partition of __transaction_state, or nil if they are
// unknown. The metadata cache will not do: it can be stale, and lack partitions.
func (r *Reconciler) readLeaders(ctx context.Context) []leadership {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	zk := r.o.ZooKeeper
	if zk.Barrier(ctx) != nil {
		return nil
	}

	data, _, err := zk.Get(ctx, znode.TopicPath(topicname.Transactions))
	if err != nil {
		return nil
	}
	topic, err := znode.DecodeTopic(data)
	if err != nil {
		return nil
	}

	paths := make([]string, len(topic.Partitions))
	for i := range paths {
		paths[i] = znode.StatePath(topicname.Transactions, int32(i))
	}
	states, err := zk.GetMany(ctx, paths, false)
	if err != nil {
		return nil
	}

	leaders := make([]leadership, len(paths))
	for i, read := range states {
		leaders[i].broker = znode.NoLeader
		if s, err := znode.DecodePartitionState(read.Data); err == nil {
			leaders[i] = leadership{broker: s.Leader, epoch: s.LeaderEpoch}
		}
	}
	return leaders
}

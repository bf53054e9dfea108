package diagnosis

import (
	"context"
	"sync"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// peerTimeout keeps a frozen broker from delaying the controller's list for long.
const peerTimeout = time.Second

// peerValues is the controller's memory of a value that only a broker's restart can change.
type peerValues[T any] struct {
	metadata *metadata.Cache
	// ask returns false for a broker that does not respond, which is a problem of its own.
	ask func(ctx context.Context, id int32) (T, bool)

	mu struct {
		sync.Mutex
		known map[int32]peerValue[T]
	}
}

// peerValue holds until the broker registers again, which a new controller may have missed.
type peerValue[T any] struct {
	broker          int32
	value           T
	since           uint64
	controllerEpoch int32
}

func newPeerValues[T any](cache *metadata.Cache, ask func(context.Context, int32) (T, bool)) *peerValues[T] {
	v := &peerValues[T]{metadata: cache, ask: ask}
	v.mu.known = map[int32]peerValue[T]{}
	return v
}

// all returns the values of the registered brokers that have responded.
func (v *peerValues[T]) all(ctx context.Context) []peerValue[T] {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	cluster := v.metadata.Cluster()
	var asked sync.WaitGroup
	for _, broker := range cluster.Brokers {
		if _, known := v.current(broker, cluster.ControllerEpoch); !known {
			asked.Go(func() { v.refresh(ctx, broker, cluster.ControllerEpoch) })
		}
	}
	asked.Wait()

	var values []peerValue[T]
	for _, broker := range cluster.Brokers {
		if value, known := v.current(broker, cluster.ControllerEpoch); known {
			values = append(values, value)
		}
	}
	return values
}

func (v *peerValues[T]) current(broker *metadata.Broker, controllerEpoch int32) (peerValue[T], bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	known, found := v.mu.known[broker.ID]
	return known, found && known.since == broker.Since && known.controllerEpoch == controllerEpoch
}

func (v *peerValues[T]) refresh(ctx context.Context, broker *metadata.Broker, controllerEpoch int32) {
	value, responded := v.ask(ctx, broker.ID)
	if !responded {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.known[broker.ID] = peerValue[T]{broker.ID, value, broker.Since, controllerEpoch}
}

// callPeer runs a command without arguments on another broker.
func (b *Broker) callPeer(ctx context.Context, id int32, name string, out any) error {
	send := func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return b.Pool.Request(ctx, id, request)
	}
	return command.Call(ctx, send, name, struct{}{}, out)
}

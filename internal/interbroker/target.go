package interbroker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/peer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// controlPause bounds the pauses between tries to reach a broker for the
// controller, which itself waits 100 ms after each.
const controlPause = 100 * time.Millisecond

// remote is another broker. Its calls come from one sender, with one context,
// which ends when the broker's registration goes or the controller's term does.
type remote struct {
	conn *peer.Conn
	once sync.Once
}

// Target returns the controller's connection to a broker, given the endpoints of its registration.
func (c *Client) Target(id int32, endpoints []controller.Endpoint) controller.Target {
	conf := c.o.Config.Load()
	// The metadata cache may lag a new registration, but it alone follows a
	// later change of advertised.listeners. So reconnects use it.
	var reconnecting atomic.Bool
	address := func() (string, bool) {
		if current, ok := c.addressOn(id, controlListener(conf)); reconnecting.Swap(true) && ok {
			return current, true
		}
		return addressIn(endpoints, controlListener(conf))
	}
	return &remote{conn: c.controlConn(id, peer.Options{Address: address})}
}

func ask[R kmsg.Response](ctx context.Context, r *remote, request kmsg.Request) (result R, err error) {
	r.once.Do(func() { context.AfterFunc(ctx, r.conn.Close) })
	response, err := r.conn.Request(ctx, request)
	if err != nil {
		return result, err
	}
	return response.(R), nil
}

func (r *remote) LeaderAndISR(ctx context.Context, q *kmsg.LeaderAndISRRequest) (*kmsg.LeaderAndISRResponse, error) {
	return ask[*kmsg.LeaderAndISRResponse](ctx, r, q)
}

func (r *remote) UpdateMetadata(ctx context.Context, q *kmsg.UpdateMetadataRequest) (*kmsg.UpdateMetadataResponse, error) {
	return ask[*kmsg.UpdateMetadataResponse](ctx, r, q)
}

// StopReplica avoids version 4, which adds only a flag that is false. kmsg swaps that flag with the
// controller's epoch. Kafka would read 256 times the epoch, and then ignore every controller.
func (r *remote) StopReplica(ctx context.Context, q *kmsg.StopReplicaRequest) (*kmsg.StopReplicaResponse, error) {
	sent := *q
	sent.Version = min(q.Version, 3)
	return ask[*kmsg.StopReplicaResponse](ctx, r, &sent)
}

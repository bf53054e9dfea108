package interbroker

import (
	"context"
	"errors"
	"sync"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// errNoController: no UpdateMetadata has named a live controller yet.
var errNoController = errors.New("no controller is known")

// controllerLink asks the active controller, wherever it runs: the one that the
// last UpdateMetadata named, or this broker's own. It follows the controller as
// it moves.
type controllerLink struct {
	c  *Client
	mu struct {
		sync.Mutex
		id     int32
		conn   *peer.Conn // to the broker id; nil: none
		closed bool
	}
}

// ask sends what build makes for the versions that the controller serves. It is
// for another broker only: see own.
func (l *controllerLink) ask(ctx context.Context, build func(*peer.Versions) (kmsg.Request, error)) (kmsg.Response, error) {
	conn, id, err := l.to()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		l.whileController(ctx, id)
		cancel() // a controller that hangs is not waited for once there is another
	}()
	response, err := conn.RequestFor(ctx, build)
	cancel()
	<-watched
	return response, err
}

// whileController returns when another broker is the controller, or ctx ends.
func (l *controllerLink) whileController(ctx context.Context, id int32) {
	l.c.o.Metadata.WaitFor(func() bool { return l.c.o.Metadata.Cluster().ControllerID != id || l.own() }, ctx.Done())
}

// own reports whether this broker is the active controller.
func (l *controllerLink) own() bool { return l.c.o.Controller().IsActive() }

func (l *controllerLink) to() (conn *peer.Conn, id int32, err error) {
	id = l.c.o.Metadata.Cluster().ControllerID
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed {
		return nil, id, peer.ErrClosed
	}
	if l.mu.conn != nil && l.mu.id != id {
		l.mu.conn.Close()
		l.mu.conn = nil
	}
	if id < 0 || id == l.c.o.BrokerID {
		return nil, id, errNoController
	}
	if l.mu.conn == nil {
		l.mu.id = id
		l.mu.conn = l.c.controlConn(id, peer.Options{Negotiate: true})
	}
	return l.mu.conn, id, nil
}

// Close ends what is being asked.
func (l *controllerLink) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.closed = true
	if l.mu.conn != nil {
		l.mu.conn.Close()
	}
}

// AlterPartition asks the controller for other ISRs, in the newest version that
// it serves up to most.
func (c *Client) AlterPartition(ctx context.Context, most int16, build func(version int16) *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
	if c.link.own() {
		return c.o.Controller().AlterPartition(ctx, build(most)), nil
	}
	response, err := c.link.ask(ctx, func(v *peer.Versions) (kmsg.Request, error) {
		version, err := v.Best(int16(kmsg.AlterPartition), most)
		if err != nil {
			return nil, err
		}
		return build(version), nil
	})
	if err != nil {
		return nil, err
	}
	return response.(*kmsg.AlterPartitionResponse), nil
}

// The backoff between requests for producer ids doubles within these bounds.
const (
	minAllocationBackoff = 50 * time.Millisecond
	maxAllocationBackoff = 800 * time.Millisecond
)

// AllocateProducerIDs asks the active controller for a block of producer ids,
// again after each error, until ctx ends.
func (c *Client) AllocateProducerIDs(ctx context.Context) (start int64, count int32, err error) {
	for backoff := minAllocationBackoff; ; backoff = pacing.Double(backoff, maxAllocationBackoff) {
		if start, count, err = c.askForProducerIDs(ctx); err == nil {
			return start, count, nil
		}
		if 2*backoff == maxAllocationBackoff && ctx.Err() == nil { // once, and not for a quick failover
			c.o.Logger.Warn("allocating producer ids failed; retrying", "err", err)
		}
		if !pacing.Sleep(ctx, backoff) {
			return 0, 0, err
		}
	}
}

func (c *Client) askForProducerIDs(ctx context.Context) (start int64, count int32, err error) {
	id, epoch := c.o.BrokerID, c.o.BrokerEpoch()
	if c.link.own() {
		return c.o.Controller().AllocateProducerIDs(ctx, id, epoch)
	}
	response, err := c.link.ask(ctx, func(v *peer.Versions) (kmsg.Request, error) {
		version, err := v.Best(int16(kmsg.AllocateProducerIDs), 0)
		request := kmsg.NewPtrAllocateProducerIDsRequest()
		request.Version, request.BrokerID, request.BrokerEpoch = version, id, epoch
		return request, err
	})
	if err != nil {
		return 0, 0, err
	}
	r := response.(*kmsg.AllocateProducerIDsResponse)
	if code := wire.Code(r.ErrorCode); code != wire.None {
		return 0, 0, code
	}
	return r.ProducerIDStart, r.ProducerIDLen, nil
}

// deliveryTimeout is how long a controller that stops waits until every broker has
// heard who leads now.
const deliveryTimeout = 500 * time.Millisecond

// ControlledShutdown asks the active controller to move leadership away from
// this broker, and returns the number of partitions that it still leads.
func (c *Client) ControlledShutdown(ctx context.Context) (rest int, err error) {
	if c.link.own() {
		parts, err := c.o.Controller().ControlledShutdown(ctx, c.o.BrokerID, c.o.BrokerEpoch())
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
			defer cancel()
			c.o.Controller().Delivered(ctx)
		}
		return len(parts), err
	}
	request := kmsg.NewPtrControlledShutdownRequest()
	request.SetVersion(c.o.Config.Load().IBP().ControlledShutdown()) // never negotiated
	request.BrokerID, request.BrokerEpoch = c.o.BrokerID, c.o.BrokerEpoch()
	response, err := c.link.ask(ctx, func(*peer.Versions) (kmsg.Request, error) { return request, nil })
	if err != nil {
		return 0, err
	}
	r := response.(*kmsg.ControlledShutdownResponse)
	if code := wire.Code(r.ErrorCode); code != wire.None {
		return 0, code
	}
	return len(r.PartitionsRemaining), nil
}

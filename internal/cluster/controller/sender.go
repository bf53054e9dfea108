package controller

import (
	"context"
	"sync"
	"time"

	"barnabas/internal/cluster/controller/core"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// retryAfter is the backoff before resending a request that got no response
// (RequestSendThread of Kafka's ControllerChannelManager).
const retryAfter = 100 * time.Millisecond

// sender sends one broker's requests in order, one in flight, until the broker is
// deregistered or the term ends.
type sender struct {
	t      *term
	broker int32
	epoch  int64
	target Target
	ctx    context.Context
	cancel context.CancelFunc
	wake   wakeup.Signal // signals that the queue is not empty

	mu struct {
		sync.Mutex
		queue   []kmsg.Request
		busy    bool            // some dequeued requests await a response
		waiting []chan struct{} // closed when no request is outstanding, or the sender exits
	}
}

// delivered returns a channel that is closed once the broker has responded to every
// queued request, or the sender has exited.
func (s *sender) delivered() <-chan struct{} {
	ch := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.queue) == 0 && !s.mu.busy || s.ctx.Err() != nil {
		close(ch)
	} else {
		s.mu.waiting = append(s.mu.waiting, ch)
	}
	return ch
}

// markIdle records that all dequeued requests have completed, or that the sender is
// exiting.
func (s *sender) markIdle(ends bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.busy = false; len(s.mu.queue) == 0 || ends {
		for _, ch := range s.mu.waiting {
			close(ch)
		}
		s.mu.waiting = nil
	}
}

func (t *term) connect(e core.Connect) {
	endpoints := make([]Endpoint, len(e.Endpoints))
	for i, n := range e.Endpoints {
		endpoints[i] = Endpoint{Listener: n.Listener, SecurityProtocol: n.Protocol, Host: n.Host, Port: n.Port}
	}
	s := &sender{t: t, broker: e.Broker, epoch: e.Epoch, target: t.c.opts.Targets(e.Broker, endpoints), wake: wakeup.NewSignal()}
	s.ctx, s.cancel = context.WithCancel(t.ctx)
	t.senders[e.Broker] = s
	t.work.Go(s.run)
	if t.c.opts.Identify != nil && e.Broker != t.c.opts.BrokerID {
		t.work.Go(func() { s.identify(endpoints) })
	}
}

// identify asks a broker whether it is Barnabas, retrying until it responds.
func (s *sender) identify(endpoints []Endpoint) {
	for {
		ours, err := s.t.c.opts.Identify(s.ctx, s.broker, endpoints)
		if err == nil {
			if ours {
				s.t.c.push(fromTerm{s.t, core.Identified{Broker: s.broker, Epoch: s.epoch}})
			}
			return
		}
		if !s.pause() {
			return
		}
	}
}

// pause waits before a retry. It returns false if the sender is canceled.
func (s *sender) pause() bool {
	return pacing.Sleep(s.ctx, retryAfter)
}

func (t *term) disconnect(broker int32) {
	if s := t.senders[broker]; s != nil {
		s.cancel()
		delete(t.senders, broker)
	}
}

func (t *term) send(e core.Send) {
	s := t.senders[e.Broker]
	if s == nil {
		return
	}
	s.mu.Lock()
	s.mu.queue = append(s.mu.queue, e.Request)
	s.mu.Unlock()
	s.wake.Wake()
}

func (s *sender) run() {
	defer s.markIdle(true)
	defer s.cancel()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.wake:
		}
		s.mu.Lock()
		queue := s.mu.queue
		s.mu.queue, s.mu.busy = nil, true
		s.mu.Unlock()
		for i, r := range queue {
			queue[i] = nil // it may list every partition, and the rest may take long
			resp := s.deliver(r)
			if resp == nil {
				return
			}
			if r.Key() == kmsg.UpdateMetadata.Int16() {
				continue // the core needs no response, and its queue would keep the request
			}
			s.t.c.push(fromTerm{s.t, core.BrokerResponse{Broker: s.broker, Epoch: s.epoch, Request: r, Response: resp}})
		}
		s.markIdle(false)
	}
}

// deliver retries a request until it gets a response. It returns nil if the sender is
// canceled first.
func (s *sender) deliver(r kmsg.Request) kmsg.Response {
	for tries := 0; ; tries++ {
		resp, err := s.call(r)
		if err == nil {
			if tries > 0 {
				s.t.c.opts.Logger.Info("controller request succeeded after retries", "broker", s.broker, "tries", tries)
			}
			return resp
		}
		if s.ctx.Err() != nil {
			return nil
		}
		if tries == 0 {
			s.t.c.opts.Logger.Warn("controller request failed; retrying while the broker is registered",
				"broker", s.broker, "err", err)
		}
		if !s.pause() {
			return nil
		}
	}
}

func (s *sender) call(r kmsg.Request) (kmsg.Response, error) {
	switch r := r.(type) {
	case *kmsg.LeaderAndISRRequest:
		return responseOf(s.target.LeaderAndISR(s.ctx, r))
	case *kmsg.UpdateMetadataRequest:
		return responseOf(s.target.UpdateMetadata(s.ctx, r))
	default:
		return responseOf(s.target.StopReplica(s.ctx, r.(*kmsg.StopReplicaRequest)))
	}
}

// responseOf keeps a nil pointer from becoming a non-nil kmsg.Response.
func responseOf[T any, P interface {
	*T
	kmsg.Response
}](resp P, err error) (kmsg.Response, error) {
	if err != nil {
		return nil, err
	}
	if resp == nil {
		return nil, errNoResponse
	}
	return resp, nil
}

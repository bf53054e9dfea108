package kafkasource

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxSilence is longer than an idle fetch waits, so a healthy source gets no further requests.
	maxSilence  = 2 * time.Second
	askInterval = time.Second
	silencePoll = 250 * time.Millisecond
	// avoidTime outlasts the default session of a broker, after which the source no longer lists it.
	avoidTime = 30 * time.Second
)

var errSilent = errors.New("the broker does not respond, and is in sync for no partition at the source")

// silentBrokers is a peer.Dialer that makes a broker that hangs, or is powered off, fail as fast as one
// that has crashed. Silence alone may be distance or load, so another broker must confirm that the
// source has gone on without it.
type silentBrokers struct {
	transport peer.Dialer
	broker    func(node int32) kmsg.Requestor
	mu        struct {
		sync.Mutex
		listed  map[string]int32     // the brokers of the last metadata, by address
		hosted  map[int32]string     // one topic of each broker
		avoided map[string]time.Time // until when, by address
		asking  bool
		asked   time.Time
	}
}

func newSilentBrokers(transport peer.Dialer, broker func(int32) kmsg.Requestor) *silentBrokers {
	s := &silentBrokers{transport: transport, broker: broker}
	s.mu.hosted = map[int32]string{}
	s.mu.avoided = map[string]time.Time{}
	return s
}

func addressOf(b kmsg.MetadataResponseBroker) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}

// inService reports whether a broker is the controller, or in sync for a partition that has a leader.
func inService(metadata *kmsg.MetadataResponse, node int32) bool {
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			if p.Leader == node || (p.Leader >= 0 && slices.Contains(p.ISR, node)) {
				return true
			}
		}
	}
	return metadata.ControllerID == node
}

// follow notes the source's brokers, and ends the avoidance of those that are back.
func (s *silentBrokers) follow(metadata *kmsg.MetadataResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.listed = map[string]int32{}
	for _, b := range metadata.Brokers {
		address := addressOf(b)
		s.mu.listed[address] = b.NodeID
		if _, avoided := s.mu.avoided[address]; avoided && inService(metadata, b.NodeID) {
			delete(s.mu.avoided, address)
		}
	}
	for _, t := range metadata.Topics {
		if t.Topic == nil {
			continue
		}
		for _, p := range t.Partitions {
			for _, node := range p.Replicas {
				s.mu.hosted[node] = *t.Topic
			}
		}
	}
}

func (s *silentBrokers) avoids(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.mu.avoided[address])
}

// askAbout asks a random other broker whether a silent one is in service. If it is not, and is still silent,
// it is avoided for avoidTime. askAbout does nothing if a request about any broker is recent or in flight, or
// if the metadata has not shown this broker, a replica on it, and another broker to ask.
func (s *silentBrokers) askAbout(ctx context.Context, address string) {
	s.mu.Lock()
	node, listed := s.mu.listed[address]
	topic, hasReplicas := s.mu.hosted[node]
	var others []int32
	for _, other := range s.mu.listed {
		if other != node {
			others = append(others, other)
		}
	}
	canTell := listed && hasReplicas && len(others) > 0
	if !canTell || s.mu.asking || time.Since(s.mu.asked) < askInterval {
		s.mu.Unlock()
		return
	}
	s.mu.asking = true
	s.mu.asked = time.Now()
	s.mu.Unlock()

	other := s.broker(others[rand.IntN(len(others))])
	outOfService := func(topics []kmsg.MetadataRequestTopic) bool {
		// A cancellation would close a connection that other requests share. The client has its own timeout.
		metadata, err := (&kmsg.MetadataRequest{Topics: topics}).RequestWith(context.WithoutCancel(ctx), other)
		return err == nil && len(metadata.Topics) > 0 && !inService(metadata, node)
	}
	// One topic usually clears a broker that is only slow, which spares a large source the list of all.
	confirmed := outOfService([]kmsg.MetadataRequestTopic{{Topic: &topic}}) && outOfService(nil)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.asking = false
	if stillSilent := ctx.Err() == nil; confirmed && stillSilent {
		s.mu.avoided[address] = time.Now().Add(avoidTime)
	}
}

// watch begins to ask about a broker after maxSilence, unless stop was called by then, and calls abort once
// the broker is avoided. A call of abort may race with stop. The goroutine outlasts stop by at most its
// requests, which end when the source is closed.
func (s *silentBrokers) watch(address string, abort func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(maxSilence, func() {
		for !s.avoids(address) {
			s.askAbout(ctx, address)
			if !pacing.Sleep(ctx, silencePoll) {
				return
			}
		}
		abort()
	})
	return func() {
		timer.Stop()
		cancel()
	}
}

// Dial returns a connection that is watched for silence. If the broker is avoided, or the attempt fails while
// it is, the error is a net.OpError, on which kgo tries the next broker.
func (s *silentBrokers) Dial(ctx context.Context, address string) (net.Conn, error) {
	rejected := &net.OpError{Op: "dial", Net: "tcp " + address, Err: errSilent}
	if s.avoids(address) {
		return nil, rejected
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := s.watch(address, cancel)
	defer stop()
	conn, err := s.transport.Dial(ctx, address)
	switch {
	case err == nil:
		return &watchedConn{conn, s, address}, nil
	case s.avoids(address):
		return nil, rejected
	}
	return nil, err
}

// watchedConn is a connection whose reads fail once its broker is avoided. It takes a blocked read for
// silence, so its users must read only while they await a response.
type watchedConn struct {
	net.Conn
	brokers *silentBrokers
	address string
}

func (c *watchedConn) Read(p []byte) (int, error) {
	if c.brokers.avoids(c.address) {
		c.Close()
	}
	stop := c.brokers.watch(c.address, func() { c.Close() })
	defer stop()
	return c.Conn.Read(p)
}

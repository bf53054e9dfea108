package kafkasource

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// slowSource has brokers 1 and 2. Broker 1 sends a byte after a delay, and broker 2 serves metadata.
type slowSource struct {
	delay    time.Duration
	metadata *kmsg.MetadataResponse
	requests atomic.Int32
}

func (s *slowSource) Dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	time.AfterFunc(s.delay, func() { _, _ = far.Write([]byte{0}) })
	return near, nil
}

func (s *slowSource) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	s.requests.Add(1)
	return s.metadata, nil
}

func metadataWith(controller int32, isr ...int32) *kmsg.MetadataResponse {
	partitions := []kmsg.MetadataResponseTopicPartition{{Leader: 2, Replicas: []int32{1, 2}, ISR: isr}}
	return &kmsg.MetadataResponse{
		ControllerID: controller,
		Brokers:      []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "a", Port: 1}, {NodeID: 2, Host: "b", Port: 1}},
		Topics:       []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: partitions}},
	}
}

func TestOnlyASilentBrokerThatIsOutOfServiceIsAvoided(t *testing.T) {
	for _, c := range []struct {
		name     string
		delay    time.Duration
		metadata *kmsg.MetadataResponse
		avoided  bool
	}{
		{"idle and out of sync", time.Second, metadataWith(2, 2), false},
		{"slow and in sync", time.Minute, metadataWith(2, 1, 2), false},
		{"slow controller", time.Minute, metadataWith(1, 2), false},
		{"the other broker has no metadata", time.Minute, &kmsg.MetadataResponse{}, false},
		{"hung", time.Minute, metadataWith(2, 2), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := &slowSource{delay: c.delay, metadata: c.metadata}
				s := newSilentBrokers(source, func(int32) kmsg.Requestor { return source })
				s.follow(metadataWith(2, 1, 2))
				conn, _ := s.Dial(t.Context(), "a:1")
				if _, err := conn.Read(make([]byte, 1)); (err != nil) != c.avoided {
					t.Errorf("the read returned %v", err)
				}
				if n := source.requests.Load(); (n > 0) != (c.delay > maxSilence) {
					t.Errorf("sent %d requests", n)
				}
				if _, err := s.Dial(t.Context(), "a:1"); errors.Is(err, errSilent) != c.avoided {
					t.Errorf("the next dial returned %v", err)
				}
				s.follow(metadataWith(2, 1, 2))
				if _, err := s.Dial(t.Context(), "a:1"); err != nil {
					t.Errorf("once the broker is in sync: %v", err)
				}
			})
		})
	}
}

package clientconn

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fakeBroker gives an empty response to every request, in memory and in the time of synctest.
type fakeBroker struct {
	cluster   *fakeCluster
	roundTrip time.Duration
	// onRequest returns how long the broker takes for a request. After a negative time, it closes the connection.
	onRequest   func(kmsg.Key) time.Duration
	resumesAt   atomic.Int64
	connections atomic.Int32
}

func (b *fakeBroker) pause(d time.Duration) { b.resumesAt.Store(time.Now().Add(d).UnixNano()) }

func (b *fakeBroker) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	requests := make(chan []byte, 100) // as a socket's buffer
	go func() {
		defer close(requests)
		for {
			var size uint32
			if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
				return
			}
			request := make([]byte, size)
			if _, err := io.ReadFull(conn, request); err != nil {
				return
			}
			requests <- request
		}
	}()

	for request := range requests {
		key := kmsg.Key(binary.BigEndian.Uint16(request))
		var takes time.Duration
		if b.onRequest != nil {
			takes = b.onRequest(key)
		}
		if takes < 0 || !pacing.Sleep(ctx, takes+b.roundTrip) || !pacing.Sleep(ctx, time.Until(time.Unix(0, b.resumesAt.Load()))) {
			return
		}

		response := b.responseTo(key)
		response.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
		body := slices.Clone(request[4:8])
		if response.IsFlexible() && key != kmsg.ApiVersions {
			body = append(body, 0)
		}
		body = response.AppendTo(body)

		// In pieces, so that a header is split between reads.
		for piece := range slices.Chunk(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...), 3) {
			_, _ = conn.Write(piece) // the next read fails too
		}
	}
}

func (b *fakeBroker) responseTo(key kmsg.Key) kmsg.Response {
	switch response := key.Response().(type) {
	case *kmsg.ApiVersionsResponse:
		response.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: response.Key(), MaxVersion: 3}}
		return response
	case *kmsg.MetadataResponse:
		response.ControllerID = b.cluster.firstListed.Load()
		for id := response.ControllerID; int(id) < len(b.cluster.brokers); id++ {
			response.Brokers = append(response.Brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: "b", Port: id + 1})
		}
		return response
	default:
		return response
	}
}

// fakeCluster has the broker with the id i at b:i+1. Its clients share a Watch.
type fakeCluster struct {
	t       *testing.T
	brokers []*fakeBroker
	// firstListed is the controller. The brokers before it have left the metadata.
	firstListed atomic.Int32
	watch       *Watch
	silent      atomic.Pointer[SilentError]
	lost        atomic.Pointer[UnknownResultError]
}

func newFakeCluster(t *testing.T, brokers int) *fakeCluster {
	c := &fakeCluster{t: t}
	for range brokers {
		c.brokers = append(c.brokers, &fakeBroker{cluster: c})
	}
	c.watch = NewWatch(c.silent.Store)
	t.Cleanup(c.watch.Close)
	return c
}

func (c *fakeCluster) dial(_ context.Context, _, address string) (net.Conn, error) {
	port, err := strconv.Atoi(strings.TrimPrefix(address, "b:"))
	if err != nil {
		return nil, err
	}
	b := c.brokers[port-1]
	b.connections.Add(1)
	near, far := net.Pipe()
	go b.serve(c.t.Context(), far)
	return near, nil
}

// open returns a client that knows the brokers. Its bootstrap server is the last.
func (c *fakeCluster) open(props map[string]string, more ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	k, err := Open(Config{Servers: fmt.Sprint("b:", len(c.brokers)), Properties: props, Dial: c.dial, Watch: c.watch, OnLost: c.lost.Store}, more...)
	if err == nil {
		c.t.Cleanup(k.Close)
		_, err = k.Request(c.t.Context(), NewBrokersRequest())
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return k
}

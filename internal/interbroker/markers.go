package interbroker

import (
	"context"
	"sync"
	"time"

	"barnabas/internal/coordinator/markers"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/transactions"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// MarkerBackoff is the pause after a leader rejected transaction markers, or while
// a partition has no leader.
const MarkerBackoff = 100 * time.Millisecond

// markerConns are the connections for transaction markers, one a broker.
type markerConns struct {
	mu       sync.Mutex
	closed   bool
	byBroker map[int32]*peer.Conn
}

// WriteMarkers sends WriteTxnMarkers to another broker, and returns an error code
// for each partition of each transaction.
func (c *Client) WriteMarkers(ctx context.Context, broker int32, ends []markers.End) ([][]wire.Code, error) {
	request := kmsg.NewPtrWriteTxnMarkersRequest()
	bumped := false
	for _, e := range ends {
		m := kmsg.WriteTxnMarkersRequestMarker{ProducerID: e.ID, ProducerEpoch: e.Epoch, Committed: e.Commit, CoordinatorEpoch: e.CoordinatorEpoch}
		if e.Bumped {
			m.TransactionVersion, bumped = 2, true
		}
		for _, p := range e.Partitions {
			if n := len(m.Topics); n == 0 || m.Topics[n-1].Topic != p.Topic {
				m.Topics = append(m.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: p.Topic})
			}
			last := &m.Topics[len(m.Topics)-1]
			last.Partitions = append(last.Partitions, p.Partition)
		}
		request.Markers = append(request.Markers, m)
	}

	ctx, stop := c.markerContext(ctx, broker, ends)
	defer stop()
	response, err := c.markerConn(broker).RequestFor(ctx, func(versions *peer.Versions) (_ kmsg.Request, err error) {
		if request.Version = c.o.Config.Load().IBP().WriteTxnMarkers(); bumped {
			request.Version, err = versions.Best(request.Key(), 2)
		}
		return request, err
	})
	if err != nil {
		return nil, err
	}

	// Kafka returns markers and partitions in any order.
	type place struct {
		producer int64
		wire.TopicPartition
	}
	found := map[place]wire.Code{}
	for _, m := range response.(*kmsg.WriteTxnMarkersResponse).Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				found[place{m.ProducerID, wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}}] = wire.Code(p.ErrorCode)
			}
		}
	}

	codes := make([][]wire.Code, len(ends))
	for i, e := range ends {
		for _, p := range e.Partitions {
			code, ok := found[place{e.ID, p}]
			if !ok {
				code = wire.UnknownServerError
			}
			codes[i] = append(codes[i], code)
		}
	}
	return codes, nil
}

// markerContext abandons the request to a leader that has been replaced, if every marker bumps its
// producer's epoch. Another marker waits for the timeout, as in Kafka: if it arrived after that broker
// had become the leader again, it would end the producer's next transaction.
func (c *Client) markerContext(ctx context.Context, broker int32, ends []markers.End) (context.Context, func()) {
	var partitions []wire.TopicPartition
	for _, e := range ends {
		if !e.Bumped {
			return ctx, func() {}
		}
		partitions = append(partitions, e.Partitions...)
	}
	return transactions.WhileLeading(ctx, c.o.Metadata, broker, partitions...)
}

func (c *Client) markerConn(broker int32) *peer.Conn {
	c.markerConns.mu.Lock()
	defer c.markerConns.mu.Unlock()
	conn := c.markerConns.byBroker[broker]
	if conn == nil {
		o := c.optionsFor("txn-marker-sender")
		o.MaxPause = MarkerBackoff
		o.Negotiate = true
		conn = c.Route().To(broker, o)
		c.markerConns.byBroker[broker] = conn
		if c.markerConns.closed {
			conn.Close()
		}
	}
	return conn
}

package kafkasource

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"slices"
	"time"

	"barnabas/internal/mirror"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// The versions of Fetch. With ids, no record of a recreated topic can be mistaken.
	fetchByName = 12
	fetchByID   = 13

	// One partition may fill a response except for othersBytes, so that its backlog delays no quiet partition.
	// A session keeps a partition's limit until its position changes, so that is never below minPartitionBytes.
	othersBytes       = 1 << 20
	minPartitionBytes = 3 << 20
	maxResponse       = 256 << 20
)

// reader fetches from one broker as a consumer with read_uncommitted, in a fetch session.
type reader struct {
	dialer  peer.Dialer
	node    int32
	conn    *peer.Conn
	session session
}

// session lasts as long as one connection works.
type session struct {
	id, epoch  int32
	round      int
	version    int16
	redialed   bool
	partitions map[wire.TopicPartition]*cached
	names      map[wire.UUID]string
}

// cached is a partition as the source's fetch session has it.
type cached struct {
	mirror.Position
	index           int // in the current call of Read
	asked, received int // the last such rounds
	start, end      int64
	unstable        int64
	known           bool // start and end are
}

// NewReader returns a reader with its own connection to a broker. Topics must have succeeded before, since it
// supplies the cluster id and the broker's address.
func (s *source) NewReader(node int32) mirror.Reader {
	r := &reader{dialer: s.dialer, node: node}
	r.conn = peer.New(peer.Options{
		Address: func() (string, bool) {
			stored, _ := s.addresses.Load(node)
			address, known := stored.(string)
			return address, known
		},
		Cluster: peer.Cluster{ID: *s.cluster.Load()}, Broker: node, ClientID: s.clientID, Negotiate: true,
		MaxResponse: maxResponse, Dialer: r,
	})
	return r
}

// Dial connects to the broker, and notes whether the session has fetched before. peer.Conn replaces a
// connection without returning an error, so this is how the reader knows to return mirror.ErrReconnected.
func (r *reader) Dial(ctx context.Context, address string) (net.Conn, error) {
	r.session.redialed = r.session.round > 0
	return r.dialer.Dial(ctx, address)
}

func (r *reader) Close() { r.conn.Close() }

func (r *reader) Read(ctx context.Context, from []mirror.Position, maxBytes int, wait time.Duration,
	deliver func(int, mirror.Chunk)) error {
	if err := r.fetch(ctx, from, maxBytes, wait, deliver); err != nil {
		r.session = session{id: r.session.id} // the next fetch closes it
		return fmt.Errorf("fetching from broker %d of the source: %w", r.node, err)
	}
	return nil
}

// fetch sends one Fetch request in the session, and delivers the partitions' chunks. For a position that is
// out of range, it asks for the partition's bounds with ListOffsets, and delivers those without batches. If
// the connection was replaced, it delivers nothing more and returns mirror.ErrReconnected, because the source
// may have restarted with another log.
func (r *reader) fetch(ctx context.Context, from []mirror.Position, maxBytes int, wait time.Duration,
	deliver func(int, mirror.Chunk)) error {
	versions, err := r.conn.Versions(ctx)
	if err != nil {
		return err
	}
	version := int16(fetchByID)
	if slices.ContainsFunc(from, func(p mirror.Position) bool { return p.TopicID.IsZero() }) {
		version = fetchByName
	}
	if version, err = versions.Best(int16(kmsg.Fetch), version); err != nil {
		return err
	}

	request := r.session.next(version, from, max(maxBytes-othersBytes, minPartitionBytes))
	request.MinBytes, request.MaxBytes, request.MaxWaitMillis = 1, int32(maxBytes), int32(wait.Milliseconds())
	var outside []mirror.Position
	var rejected error
	err = r.conn.RoundTrip(ctx, request.Key(), version, request.AppendTo, func(body []byte) error {
		response := kmsg.FetchResponse{Version: version}
		if err := response.ReadFrom(body); err != nil {
			return err
		}
		outside, rejected = r.session.receive(&response, deliver)
		return nil
	})
	if err = cmp.Or(err, rejected); err != nil || len(outside) == 0 {
		return err
	}

	starts, noStart := listOffsets(ctx, negotiated{r.conn}, outside, earliest)
	ends, noEnd := listOffsets(ctx, negotiated{r.conn}, outside, latest)
	if r.session.redialed {
		return mirror.ErrReconnected
	}
	for _, p := range outside {
		deliver(r.session.partitions[p.TopicPartition].index,
			mirror.Chunk{Start: starts[p.TopicPartition], End: ends[p.TopicPartition], Err: cmp.Or(noStart, noEnd)})
	}
	return nil
}

// next returns the session's next Fetch request, and records its positions. The request has the positions that
// have changed since the last one, and forgets the partitions that from no longer has. Without an established
// session, or if the version has changed, it has all positions and asks for a new session.
func (s *session) next(version int16, from []mirror.Position, partitionBytes int) *kmsg.FetchRequest {
	if s.round++; s.epoch == 0 || s.version != version {
		s.epoch, s.version = 0, version
		s.partitions, s.names = map[wire.TopicPartition]*cached{}, map[wire.UUID]string{}
	}

	request, topics := kmsg.NewPtrFetchRequest(), map[string]int{}
	request.Version, request.SessionID, request.SessionEpoch = version, s.id, s.epoch
	for i, p := range from {
		c := s.partitions[p.TopicPartition]
		if c == nil {
			c = &cached{}
			s.partitions[p.TopicPartition], s.names[p.TopicID] = c, p.Topic
		}
		if c.index, c.asked = i, s.round; c.Position == p {
			continue
		}
		c.Position = p
		if _, listed := topics[p.Topic]; !listed {
			topics[p.Topic] = len(request.Topics)
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: p.Topic, TopicID: p.TopicID})
		}
		t, entry := &request.Topics[topics[p.Topic]], kmsg.NewFetchRequestTopicPartition()
		entry.Partition, entry.CurrentLeaderEpoch = p.Partition, p.Epoch
		entry.FetchOffset, entry.PartitionMaxBytes = p.Offset, int32(partitionBytes)
		t.Partitions = append(t.Partitions, entry)
	}

	for tp, c := range s.partitions {
		if c.asked != s.round {
			delete(s.partitions, tp)
			request.ForgottenTopics = append(request.ForgottenTopics,
				kmsg.FetchRequestForgottenTopic{Topic: tp.Topic, TopicID: c.TopicID, Partitions: []int32{tp.Partition}})
		}
	}
	return request
}

// receive advances the session, and delivers a chunk for each requested partition in a response. It returns
// the positions that are out of range instead of delivering them. A partition that an unthrottled response
// leaves out gets its last bounds, if they are known. After a reconnection, or an error of the whole response,
// it delivers nothing.
func (s *session) receive(response *kmsg.FetchResponse,
	deliver func(int, mirror.Chunk)) (outside []mirror.Position, err error) {
	switch {
	case s.redialed:
		return nil, mirror.ErrReconnected
	case response.ErrorCode != 0:
		return nil, sourceError(response.ErrorCode)
	case response.SessionID != 0:
		s.id, s.epoch = response.SessionID, s.epoch%math.MaxInt32+1
	case s.epoch == 0: // the source has no room for a session
		s.id = 0
	default:
		s.epoch = 0
	}

	for _, t := range response.Topics {
		name := cmp.Or(t.Topic, s.names[t.TopicID])
		for _, p := range t.Partitions {
			c := s.partitions[wire.TopicPartition{Topic: name, Partition: p.Partition}]
			if c == nil || c.received == s.round {
				continue
			}

			c.received, c.start, c.end, c.known = s.round, p.LogStartOffset, p.HighWatermark, p.ErrorCode == 0
			c.unstable = 0
			if p.LastStableOffset >= 0 {
				c.unstable = max(c.end-p.LastStableOffset, 0)
			}

			if wire.Code(p.ErrorCode) == wire.OffsetOutOfRange {
				outside = append(outside, c.Position)
				continue
			}
			deliver(c.index, mirror.Chunk{Batches: p.RecordBatches, Start: c.start, End: c.end, Unstable: c.unstable,
				Uncommitted: c.known && c.Offset > c.end, Err: sourceError(p.ErrorCode)})
		}
	}

	// Within a fetch session, the source leaves out unchanged partitions. A throttled response is empty
	// whatever has changed, so it shows nothing about them.
	for _, c := range s.partitions {
		if c.received != s.round && c.known && response.ThrottleMillis == 0 { // it is unchanged
			deliver(c.index, mirror.Chunk{Start: c.start, End: c.end, Unstable: c.unstable, Uncommitted: c.Offset > c.end})
		}
	}
	return outside, nil
}

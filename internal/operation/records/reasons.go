package records

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Reasons keeps the messages with which brokers reject a producer's batches. franz-go drops those and has no hook
// for a response, so they are read from its connections. The zero value is ready, and safe for concurrent use.
type Reasons struct {
	mu struct {
		sync.Mutex
		first map[rejectionKey]Rejection
		// failedFirst has the partition of the first record that has failed with each code.
		failedFirst map[wire.Code]int32
	}
}

type rejectionKey struct {
	code      wire.Code
	partition int32
}

// Rejection is why a broker has rejected a batch.
type Rejection struct {
	Message string // may quote a record
	Index   int    // of that record in its batch, or -1 if the broker has named none
}

// String adds the record's position, unless it is the first.
func (r Rejection) String() string {
	if r.Index > 0 {
		return fmt.Sprintf("%s (record %d of the batch)", r.Message, r.Index+1)
	}
	return r.Message
}

// Watch returns the options for a producer of one topic that connects with dial. They must follow its other options.
func (r *Reasons) Watch(dial security.DialFunc) []kgo.Opt {
	watching := kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &watchedConn{Conn: conn, reasons: r}, nil
	})
	return []kgo.Opt{watching, kgo.WithHooks(r)}
}

// OnProduceRecordUnbuffered implements kgo.HookProduceRecordUnbuffered. It runs before the record's callback.
func (r *Reasons) OnProduceRecordUnbuffered(record *kgo.Record, err error) {
	if err == nil {
		return
	}
	code, isOfBroker := errors.AsType[*kerr.Error](err)
	if !isOfBroker {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.failedFirst == nil {
		r.mu.failedFirst = map[wire.Code]int32{}
	}
	if _, known := r.mu.failedFirst[wire.Code(code.Code)]; !known {
		r.mu.failedFirst[wire.Code(code.Code)] = record.Partition
	}
}

// Of returns the rejection behind a record's error, if a broker has sent a message.
// If several batches have failed in the same way, it is that of the one whose records were failed first.
func (r *Reasons) Of(err error) (reason Rejection, found bool) {
	kafkaError, isOfBroker := errors.AsType[*kerr.Error](err)
	if !isOfBroker {
		return Rejection{}, false
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	code := wire.Code(kafkaError.Code)
	reason, found = r.mu.first[rejectionKey{code, r.mu.failedFirst[code]}]
	return reason, found
}

// note keeps the message of a batch whose records a broker has rejected.
func (r *Reasons) note(p *kmsg.ProduceResponseTopicPartition) {
	code := wire.Code(p.ErrorCode)
	if p.ErrorMessage == nil || code != wire.InvalidRecord && code != wire.MessageTooLarge {
		return
	}

	reason := Rejection{Message: *p.ErrorMessage, Index: -1}
	if len(p.ErrorRecords) > 0 && p.ErrorRecords[0].ErrorMessage != nil {
		reason = Rejection{Message: *p.ErrorRecords[0].ErrorMessage, Index: int(p.ErrorRecords[0].RelativeOffset)}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.first == nil {
		r.mu.first = map[rejectionKey]Rejection{}
	}
	key := rejectionKey{code, p.Partition}
	if _, known := r.mu.first[key]; !known {
		r.mu.first[key] = reason
	}
}

// watchedConn reads along. franz-go writes each request in one call, and sends another kind of request on a
// producing connection only while none is in flight. One goroutine reads at a time.
type watchedConn struct {
	net.Conn
	reasons *Reasons

	version atomic.Int32 // of the last request, if that was a Produce whose response has messages; otherwise 0
	pending []byte       // the start of a response; owned by the reader
}

func (c *watchedConn) Write(request []byte) (int, error) {
	const firstWithMessages = 8

	var version int16
	if len(request) >= 8 && binary.BigEndian.Uint16(request[4:]) == uint16(kmsg.Produce) {
		version = int16(binary.BigEndian.Uint16(request[6:]))
	}
	if version < firstWithMessages {
		version = 0
	}
	c.version.Store(int32(version))
	return c.Conn.Write(request)
}

func (c *watchedConn) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into)
	version := int16(c.version.Load())
	if version == 0 {
		return n, err
	}

	c.pending = append(c.pending, into[:n]...)
	for len(c.pending) >= 4 {
		end := 4 + int64(binary.BigEndian.Uint32(c.pending))
		if int64(len(c.pending)) < end {
			break
		}
		c.inspect(version, c.pending[4:end])
		c.pending = append(c.pending[:0], c.pending[end:]...)
	}
	return n, err
}

// inspect ignores a malformed response, which franz-go reports.
func (c *watchedConn) inspect(version int16, frame []byte) {
	response := kmsg.ProduceResponse{Version: version}
	header := wire.NewReader(frame)
	header.Int32() // the correlation id
	header.Tags(response.IsFlexible())
	if header.Err() != nil || response.ReadFrom(header.Rest()) != nil {
		return
	}

	for _, t := range response.Topics {
		for i := range t.Partitions {
			c.reasons.note(&t.Partitions[i])
		}
	}
}

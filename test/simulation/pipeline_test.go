package simulation

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxInFlight is the most that an idempotent producer may have.
const maxInFlight = 5

// pipelinedProducer writes bursts of batches to one partition without waiting for
// responses, and sends the unacknowledged ones again in order.
func pipelinedProducer(c *client) {
	var s *session
	for c.idle(5 * time.Second) {
		if s == nil {
			if s = c.initProducer(nil); s == nil {
				continue
			}
		}
		tp := c.anyPartition(eventsTopic)
		var pending []*produceAttempt
		for range 2 + c.rng.IntN(maxInFlight-1) {
			pending = append(pending, c.newProduce(s, tp, nil))
		}
		for attempt := 0; s != nil && len(pending) > 0; attempt++ {
			done, code := c.sendAll(c.leader(tp), pending)
			if pending = pending[done:]; len(pending) > 0 {
				delete(c.leaders, tp)
				if !code.Retriable() || attempt == 5 || !c.backOff(attempt) {
					s = nil
				}
			}
		}
	}
}

// sendAll sends requests on a new connection. It returns how many were acknowledged
// before the first error, and that error.
func (c *client) sendAll(broker int32, attempts []*produceAttempt) (done int, first wire.Code) {
	if broker <= 0 {
		return 0, noResponse
	}
	ctx, cancel := context.WithTimeout(c.ctx, requestTimeout)
	defer cancel()
	conn, err := c.net.Dial(ctx, "tcp", brokerAddress(broker))
	if err != nil {
		return 0, noResponse
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(requestTimeout))
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.name))
	for i, a := range attempts {
		a.sent++
		conn.Write(formatter.AppendRequest(nil, a.request, int32(i))) // if it fails, so does the read
	}
	for i, a := range attempts {
		var header [9]byte // size, correlation id, no tagged fields
		if _, err := io.ReadFull(conn, header[:]); err != nil {
			return done, cmp.Or(first, noResponse)
		}
		body := make([]byte, binary.BigEndian.Uint32(header[:])-5)
		if _, err := io.ReadFull(conn, body); err != nil {
			return done, cmp.Or(first, noResponse)
		}
		r := &kmsg.ProduceResponse{Version: a.request.Version}
		if id := binary.BigEndian.Uint32(header[4:]); r.ReadFrom(body) != nil || int(id) != i {
			c.w.history.violate(ordering, "broker %d sent response %d in place of %d", broker, id, i)
			return done, noResponse
		}
		if first = cmp.Or(first, c.handle(broker, a, r)); first == wire.None {
			done++
		}
	}
	return done, first
}

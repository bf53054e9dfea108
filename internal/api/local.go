package api

import (
	"context"
	"errors"
	"io"
	"slices"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Local handles a request that this broker sends to itself, without ACLs or quotas. It
// needs no connection, because a sole broker may be unable to reach or to log in to its own
// advertised address. r must have a response, and be of a version that needs no conversion.
// Of these requests, only the changes of ACLs are audited.
func (b *Broker) Local(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	key := kmsg.Key(r.Key())
	return b.handleLocal(ctx, r, "", key == kmsg.CreateACLs || key == kmsg.DeleteACLs)
}

// LocalAudited is Local for a request that an operator's file has asked for. It is audited like
// a client's, with the given client id.
func (b *Broker) LocalAudited(ctx context.Context, r kmsg.Request, clientID string) (kmsg.Response, error) {
	return b.handleLocal(ctx, r, clientID, true)
}

func (b *Broker) handleLocal(ctx context.Context, r kmsg.Request, clientID string, audited bool) (kmsg.Response, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	request, err := wire.Append(nil, r.AppendTo)
	if err != nil {
		return nil, err
	}

	// A wait is resumed here, because whatever ends it may hold the partition's locks.
	finished, resumed := make(chan struct{}), make(chan func(*Request), 1)
	q := &Request{
		Key: r.Key(), Version: r.GetVersion(), Flexible: r.IsFlexible(), ClientID: clientID,
		Body: request, Received: b.Now(),
		Conn:   &Conn{Listener: b.Config.Load().InterBrokerListener(), Done: make(chan struct{}), local: true},
		Finish: func(*Request) { close(finished) },
		Resume: func(_ *Request, f func(*Request)) { resumed <- f },
	}
	q.Conn.unaudited = !audited
	defer close(q.Conn.Done)

	Lookup(q.Key).Handle(b, q)
	for waiting, canceled := true, ctx.Done(); waiting; {
		select {
		case <-finished:
			waiting = false
		case f := <-resumed:
			f(q)
		case <-canceled:
			canceled = nil
			if q.Cancel != nil {
				q.Cancel()
			}
			if q.Abandon != nil {
				q.Abandon()
			}
		}
	}

	body, err := q.assemble()
	if err = errors.Join(err, q.Reason); err != nil {
		return nil, err
	}
	response := r.ResponseKind()
	return response, response.ReadFrom(body)
}

// assemble returns the response with its inserts, and releases them.
func (q *Request) assemble() (body []byte, err error) {
	from := 0
	for _, insert := range q.Inserts {
		body = append(body, q.W.B[from:insert.At]...)
		from = insert.At
		at, size := len(body), insert.Slice.Len
		body = slices.Grow(body, size)[:at+size]
		if _, failure := io.ReadFull(io.NewSectionReader(insert.Slice, 0, int64(size)), body[at:]); failure != nil {
			err = failure
		}
		insert.Release()
	}
	return append(body, q.W.B[from:]...), err
}

package api

import (
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// There can never be a version 2: old Java clients use the newest version that a
// broker lists, whether they know it or not.
var _ = register(API{
	Key: 17, Name: "SaslHandshake", Min: 0, Max: 1, MaxFrame: 64 << 10, Expansion: 4, Reuse: true,
	Versions: []string{
		"the mechanism; its tokens follow as bare frames (KIP-43)",
		"its tokens follow in SaslAuthenticate (KIP-152)",
	},
	Access: unrestricted("part of authentication"),
	Handle: handleSASLHandshake,
})

// handleSASLHandshake begins an authentication or a reauthentication.
func handleSASLHandshake(b *Broker, q *Request) {
	in := new(kmsg.SASLHandshakeRequest)
	if !q.Decode(in) {
		return
	}
	r := kmsg.NewPtrSASLHandshakeResponse()
	if q.Conn.SASL == nil {
		r.ErrorCode = int16(wire.IllegalSASLState)
		q.Reply(r)
		return
	}
	code, mechanisms, failure := q.Conn.SASL.Handshake(q.Version, in.Mechanism, b.Now())
	r.ErrorCode, r.SupportedMechanisms = int16(code), mechanisms
	if !q.write(r) {
		return
	}
	if failure != nil {
		b.afterFailure(q, func() { q.last(failure) })
		return
	}
	q.Done()
}

// afterFailure ends a request and its connection after
// connection.failed.authentication.delay.ms, to slow down password guessing.
func (b *Broker) afterFailure(q *Request, end func()) {
	var ended atomic.Bool
	once := func() {
		if ended.CompareAndSwap(false, true) {
			end()
		}
	}
	delay := b.Config.Load().Duration("connection.failed.authentication.delay.ms")
	if delay == 0 {
		once()
		return
	}
	q.Cancel = once
	time.AfterFunc(delay, once)
}

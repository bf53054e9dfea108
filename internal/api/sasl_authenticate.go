package api

import (
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 36, Name: "SaslAuthenticate", Min: 0, Max: 2, MaxFrame: 1 << 20, Expansion: 4, Reuse: true,
	Versions: []string{
		"a token of the mechanism that SaslHandshake named (KIP-152)",
		"session lifetime (KIP-368)",
		"flexible encoding",
	},
	Access: unrestricted("part of authentication"),
	Handle: handleSASLAuthenticate,
})

func handleSASLAuthenticate(b *Broker, q *Request) {
	in := new(kmsg.SASLAuthenticateRequest)
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrSASLAuthenticateResponse()
	r.SASLAuthBytes = []byte{}
	s := q.Conn.SASL
	if s == nil || s.Authenticated() {
		r.ErrorCode = int16(wire.IllegalSASLState)
		r.ErrorMessage = text("SaslAuthenticate request received after successful authentication")
		q.Reply(r)
		return
	}

	now := b.Now()
	a, err := s.AuthenticateAt(in.SASLAuthBytes, now, b.stamp(now))
	if err != nil {
		b.afterFailure(q, func() { q.Fail(err) })
		return
	}

	r.ErrorCode, r.ErrorMessage, r.SessionLifetimeMillis = int16(a.Code), &a.Message, a.Lifetime.Milliseconds()
	r.SASLAuthBytes = append(r.SASLAuthBytes, a.Token...)
	if !q.write(r) {
		return
	}
	if a.Reason != nil {
		b.afterFailure(q, func() { q.last(a.Reason) })
		return
	}

	b.authenticated(q)
	q.Done()
}

// SASLToken is the pseudo-API of the bare token frames that follow SaslHandshake v0.
// The response is a bare token too, without a header. A failure has no response.
var SASLToken = &API{Name: "SASL token", MaxFrame: 1 << 20, Expansion: 4, Reuse: true, Handle: handleSASLToken}

func handleSASLToken(b *Broker, q *Request) {
	now := b.Now()
	a, err := q.Conn.SASL.AuthenticateAt(q.Body, now, b.stamp(now))
	if err == nil {
		err = a.Reason
	}
	if err != nil {
		b.afterFailure(q, func() { q.Fail(err) })
		return
	}
	b.authenticated(q)
	if a.Token == nil { // GSSAPI ends with the client's token
		q.Skip()
		return
	}
	q.W.B = append(q.W.B, a.Token...)
	q.Done()
}

func (b *Broker) authenticated(q *Request) {
	if s := q.Conn.SASL; s.Authenticated() {
		b.Log.Debug("authenticated", "client", q.Conn.RemoteAddr, "listener", q.Conn.Listener, "principal", s.Principal())
	}
}

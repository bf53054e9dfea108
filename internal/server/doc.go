// Package server accepts client connections, dispatches their requests to package api
// and writes the responses.
//
// # Ownership
//
// A [Server] owns its listeners, their connections and the memory of in-flight frames.
// Each connection has one goroutine that reads frames and runs their handlers in
// arrival order. A second one, started when a request first has to wait, writes
// responses.
//
// A connection without TLS that sends only heartbeats and commits is parked (park.go): one
// goroutine of a [poll.Poller] serves many of them, at less than two thirds of the CPU
// cost and without their stacks and buffers. Any other request unparks it.
//
// # Rejected input
//
// An invalid frame size, a truncated header, or an unsupported API key or version
// closes the connection with one log line. Connections beyond the limits are closed or
// delayed as in Kafka. [New] rejects a listener that lacks the settings of its
// security protocol.
//
// On a TLS listener the handshake comes first, on the connection's goroutine and
// within Options.Stall. File slices are then copied instead of using sendfile.
//
// On a SASL listener, package security decides which frames are allowed, and how large
// they may be before authentication. A bare token is handled like a request.
//
// # Order
//
// Responses are sent in request order. Kafka stops reading a connection until its
// response is sent; here waiting requests overlap, up to maxInFlight requests or
// maxInFlightBytes. If a request did not wait and is first in the queue, the reading
// goroutine writes its response.
//
// # Memory
//
// A frame's declared size is not trusted: its buffer grows as the bytes arrive.
// Each growth of a large frame, and the estimated size of the decoded request, is first charged to
// a budget (memory.go). When that is exhausted, the connection waits. Small
// requests fall back on a reserve, and unauthenticated clients have a budget of
// their own. When descriptors run out, idle connections are evicted (evict.go).
//
// No rule can predict which senders will finish their frames, and the bytes of those that do
// not can fill any budget. So when requests wait for memory, frames that stay incomplete
// move to a temporary file, the spool, and return once they are complete (body.go). Frames
// that wait behind them move too, or each in turn would hold the memory for as long.
//
// # Locks
//
// conn.mu guards a connection's in-flight queue and the ownership of its socket; it is
// never held during a socket read or write. The right to write is a token (conn.mu.turn), held during
// writes and while the socket changes owner. Server.mu guards the set of connections,
// parking.mu the parked ones, connLimit.mu the counts. parking.mu and the poller's
// lock may be taken under conn.mu, and the poller's lock under parking.mu; no others
// of these are held together. spool.mu is held while the spool's file is created,
// when no frame has a block.
//
// # Invariants
//
//  1. Responses are sent in request order; nothing is written after a response
//     that closes the connection.
//  2. Each file slice of a response is released exactly once, sent or not.
//  3. Nothing is allocated for bytes that did not arrive, beyond one buffer of
//     firstGrowth or of a size that the same connection has already filled.
//  4. Every goroutine ends within Close.
//  5. Bad input or a handler's panic closes only that client's connection.
//  6. Time spent waiting for memory never counts as the client's stall.
//  7. An unauthenticated client holds only login memory while the server waits
//     for it.
//  8. While the spool has room, an incomplete frame holds memory that others wait for
//     only during its first spoolAfter of reading, however its bytes arrive. Frames that
//     precede authentication or may hold secrets are exempt: they are never spooled.
//  9. A frame in the spool holds no budget, and waits for none until it is complete
//     or the spool rejects it. No byte is lost when a write to the spool fails.
//  10. Until the deadline of Close, a write that is stored gets its own result, and a
//     producer gets time to read it before its connection is reset (drain.go).
package server

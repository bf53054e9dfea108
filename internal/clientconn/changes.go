package clientconn

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// changeTimeout is the least that a client waits for the response to a change, which gets only one attempt.
// It is Java's default for request.timeout.ms.
const changeTimeout = 30 * time.Second

// changeKeys are the requests whose repetition could fail because the first has succeeded, or undo what
// somebody has done meanwhile.
var changeKeys = []kmsg.Key{
	kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.DeleteTopics, kmsg.DeleteRecords,
	kmsg.OffsetDelete, kmsg.DeleteGroups, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
	kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs, kmsg.AlterClientQuotas, kmsg.UpdateFeatures,
	kmsg.AlterPartitionAssignments, kmsg.AlterReplicaLogDirs, kmsg.ElectLeaders, kmsg.WriteTxnMarkers,
	kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterUserSCRAMCredentials,
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken,
	kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterBroker,
}

// UnknownResultError means that a change was sent and its response was lost. It may or may not take effect.
// It does not unwrap to its cause, by which franz-go and other callers would decide to try again.
type UnknownResultError struct {
	Request kmsg.Key
	Address string // of the broker
	Cause   error
}

func (e *UnknownResultError) Error() string {
	return "the result of " + e.Request.Name() + " is unknown, because the broker at " + e.Address + " sent no response: " + e.Cause.Error()
}

// changes keeps one client from repeating a change (invariant 5). franz-go repeats any request whose connection
// has failed. It also closes connections itself, as when a broker leaves the metadata, and then hides the error
// that a read has returned. So the repetition is rejected where it is written. It may be split or ordered
// differently, so every request of that kind is rejected, until the next [Attempt].
type changes struct {
	onLost    func(*UnknownResultError) // may be nil
	mayRepeat atomic.Bool               // set by AllowRepeats

	mu struct { // also guards the fields of the client's guardedConns
		sync.Mutex
		lost     []*UnknownResultError
		attempts int // in progress
	}
}

// OnClientClosed implements kgo.HookClientClosed. As a hook, changes can be found from its client.
func (*changes) OnClientClosed(*kgo.Client) {}

func changesOf(k *kgo.Client) *changes {
	if sent, ok := hookOf[*changes](k); ok {
		return sent
	}
	return &changes{}
}

func hookOf[T kgo.Hook](k *kgo.Client) (found T, ok bool) {
	for _, hook := range k.OptValue(kgo.WithHooks).([]kgo.Hook) {
		if found, ok = hook.(T); ok {
			break
		}
	}
	return found, ok
}

// Attempt runs one operation of a client that outlives it, and reports whether the response to a change was lost.
// Unless another is in progress, franz-go has nothing left to repeat, so the client takes all changes again.
func Attempt(k *kgo.Client, operation func()) (hasLost bool) {
	sent := changesOf(k)
	sent.mu.Lock()
	if sent.mu.attempts++; sent.mu.attempts == 1 {
		sent.mu.lost = nil
	}
	sent.mu.Unlock()

	defer func() {
		sent.mu.Lock()
		defer sent.mu.Unlock()
		sent.mu.attempts--
		hasLost = len(sent.mu.lost) > 0
	}()
	operation()
	return false
}

// AllowRepeats lets a new client repeat a change whose response was lost. It is for a caller whose changes
// only bring the cluster to a declared state, and who expects the errors of a repetition.
func AllowRepeats(k *kgo.Client) { changesOf(k).mayRepeat.Store(true) }

func (s *changes) guard(dial security.DialFunc) security.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &guardedConn{Conn: conn, sent: s, address: address, pending: map[uint32]kmsg.Key{}}, nil
	}
}

// guardedConn follows the requests and responses of a connection, to know which changes it loses when it fails.
type guardedConn struct {
	net.Conn
	sent    *changes
	address string

	pending              map[uint32]kmsg.Key // the changes without a response, by correlation id
	requested, responded uint32              // the last correlation ids
	header               []byte              // of the response that is being read: its size and correlation id
	remaining            int                 // of that response, once the size is known
}

// parseRequest returns a request's key and correlation id. franz-go writes each request at once.
// The key is negative for a bare SASL token, as for Kafka before 1.0.
func parseRequest(frame []byte) (kmsg.Key, uint32) {
	if len(frame) < 12 || frame[6] != 0 { // no version needs two bytes
		return -1, 0
	}
	return kmsg.Key(binary.BigEndian.Uint16(frame[4:])), binary.BigEndian.Uint32(frame[8:])
}

func (c *guardedConn) Write(frame []byte) (int, error) {
	key, id := parseRequest(frame)
	isChange := slices.Contains(changeKeys, key) && !c.sent.mayRepeat.Load()

	c.sent.mu.Lock()
	isIdle := c.requested == c.responded
	c.sent.mu.Unlock()
	if isChange && isIdle && isClosedByPeer(c.Conn) {
		return 0, io.EOF // franz-go takes a new connection
	}

	c.sent.mu.Lock()
	if i := slices.IndexFunc(c.sent.mu.lost, func(lost *UnknownResultError) bool { return lost.Request == key }); i >= 0 {
		defer c.sent.mu.Unlock()
		return 0, c.sent.mu.lost[i]
	}
	c.requested = id
	if isChange {
		c.pending[id] = key
	}
	c.sent.mu.Unlock()

	n, err := c.Conn.Write(frame)
	if isChange && n < len(frame) { // a broker does nothing with a part of a request
		c.sent.mu.Lock()
		delete(c.pending, id)
		c.sent.mu.Unlock()
	}
	return n, err
}

func (c *guardedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)

	c.sent.mu.Lock()
	defer c.sent.mu.Unlock()
	c.followResponsesLocked(p[:n])
	if err == nil || len(c.pending) == 0 {
		return n, err
	}

	// A read that is in line before the change gets its own error, and is retried.
	_, isNext := c.pending[c.responded+1]
	if lost := c.losePendingLocked(err); isNext {
		return n, lost
	}
	return n, err
}

func (c *guardedConn) followResponsesLocked(read []byte) {
	const sizeLength, headerLength = 4, 8
	for len(read) > 0 {
		take := 1
		if len(c.header) >= sizeLength {
			take = min(c.remaining, len(read))
			c.remaining -= take
		}
		hadSize := len(c.header) >= sizeLength
		c.header = append(c.header, read[:min(take, headerLength-len(c.header))]...)
		read = read[take:]
		if !hadSize && len(c.header) == sizeLength {
			c.remaining = int(binary.BigEndian.Uint32(c.header))
		}

		if len(c.header) >= sizeLength && c.remaining == 0 {
			if len(c.header) == headerLength { // a bare SASL token may be shorter
				c.responded = binary.BigEndian.Uint32(c.header[sizeLength:])
				delete(c.pending, c.responded)
			}
			c.header = c.header[:0]
		}
	}
}

// losePendingLocked returns one of the changes that have no response, or nil if there is none.
func (c *guardedConn) losePendingLocked(cause error) (lost *UnknownResultError) {
	for _, key := range c.pending {
		lost = &UnknownResultError{key, c.address, cause}
		c.sent.mu.lost = append(c.sent.mu.lost, lost)
		if c.sent.onLost != nil {
			c.sent.onLost(lost)
		}
	}
	clear(c.pending)
	return lost
}

// SetReadDeadline gives a change changeTimeout. franz-go cancels a read with a deadline of now, which stays.
func (c *guardedConn) SetReadDeadline(deadline time.Time) error {
	c.sent.mu.Lock()
	hasChange := len(c.pending) > 0
	c.sent.mu.Unlock()

	if left := time.Until(deadline); hasChange && left > 0 && left < changeTimeout {
		deadline = time.Now().Add(changeTimeout)
	}
	return c.Conn.SetReadDeadline(deadline)
}

func (c *guardedConn) Close() error {
	c.sent.mu.Lock()
	c.losePendingLocked(net.ErrClosed)
	c.sent.mu.Unlock()
	return c.Conn.Close()
}

// isClosedByPeer reports whether an idle connection has anything to read, which can only be its end.
// A change that was written to a broker that has restarted meanwhile would needlessly count as lost.
func isClosedByPeer(conn net.Conn) (isClosed bool) {
	switch conn := conn.(type) {
	case interface{ NetConn() net.Conn }:
		return isClosedByPeer(conn.NetConn())
	case syscall.Conn:
		raw, err := conn.SyscallConn()
		if err != nil {
			return true
		}
		err = raw.Control(func(fd uintptr) {
			_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) // Go's sockets do not block
			isClosed = !errors.Is(err, syscall.EAGAIN)
		})
		return isClosed || err != nil
	}
	return false
}

package quorum

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"barnabas/internal/zk/keeper"
)

// Magic starts every peer connection. A request and a response follow, each a frame: a
// big-endian uint32 length and JSON. What comes next depends on the request's kind.
const Magic = "BQRM"

// Two nodes speak the newest protocol version that both know. A request names the oldest
// that its sender accepts, and peer.Protocol the newest.
const (
	oldestProtocol = 1
	// newestProtocol adds request.Quorum and request.Found, keeper.Origin.Rules, and reports.
	newestProtocol = 2
)

const (
	maxRequest = 256 << 10               // bytes of a request or response
	maxMessage = keeper.MaxBatch + 2<<20 // bytes of a Raft message
	silence    = 3 * time.Second         // closes a peer connection
)

// The kinds of request.
const (
	kindProbe       = "probe"
	kindLink        = "link"     // then frames of Raft messages and reports, and empty frames in both directions
	kindRelay       = "relay"    // then a ZooKeeper client's bytes
	kindSnapshot    = "snapshot" // then response.Size bytes
	kindJoin        = "join"
	kindDescribe    = "describe"
	kindAddVoter    = "add-voter"
	kindRemoveVoter = "remove-voter"
)

type request struct {
	Version int // the oldest protocol that the sender accepts
	Kind    string
	From    peer
	Quorum  string        `json:",omitempty"` // that the recipient must belong to; by default the sender's
	Found   []int32       `json:",omitempty"` // members of Quorum that a joining node found at the addresses that it lists
	Client  keeper.Origin `json:",omitzero"`
	Voter   Voter         `json:",omitzero"`
}

type response struct {
	From       peer
	Code       string  `json:",omitempty"` // a key of errorCodes
	Error      string  `json:",omitempty"`
	LeaderAddr string  `json:",omitempty"` // of another node
	Leads      bool    `json:",omitempty"`
	Size       int64   `json:",omitempty"`
	Status     *Status `json:",omitempty"`
}

// errorCodes are the errors that keep their identity across a connection. Any other
// error may pass, and the request can be retried.
var errorCodes = map[string]error{"duplicate": ErrDuplicateID, "cluster": ErrOtherCluster, "rejected": ErrRejected}

var errMalformed = errors.New("quorum: malformed peer frame")

func (r *response) setError(err error) {
	if err == nil {
		return
	}
	r.Error = err.Error()
	for code, kind := range errorCodes {
		if errors.Is(err, kind) {
			r.Code = code
		}
	}
}

// remoteError is the error in a response.
type remoteError struct{ code, text string }

func (e remoteError) Error() string { return e.text }
func (e remoteError) Unwrap() error { return errorCodes[e.code] }

func appendJSONFrame(b []byte, v any) []byte {
	text := encodeJSON(v)
	return append(binary.BigEndian.AppendUint32(b, uint32(len(text))), text...)
}

// readFrame reads one frame and nothing beyond it. Its buffer grows as the bytes arrive.
func readFrame(r io.Reader, limit int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(head[:]))
	if n > limit {
		return nil, fmt.Errorf("%w: %d bytes exceed the limit of %d", errMalformed, n, limit)
	}
	var b []byte
	for have := 0; have < n; have = len(b) {
		b = append(b, make([]byte, min(n-have, max(have, 64<<10)))...)
		if _, err := io.ReadFull(r, b[have:]); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// readJSON skips empty frames, which show that a slow response is still coming.
func readJSON(r io.Reader, v any) error {
	b, err := readFrame(r, maxRequest)
	for err == nil && len(b) == 0 {
		b, err = readFrame(r, maxRequest)
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	return nil
}

func readRequest(r io.Reader) (req request, err error) {
	var magic [len(Magic)]byte
	if _, err := io.ReadFull(r, magic[:]); err != nil {
		return req, err
	}
	if string(magic[:]) != Magic {
		return req, fmt.Errorf("%w: the connection starts with %q", errMalformed, magic)
	}
	err = readJSON(r, &req)
	return req, err
}

// reportMark precedes the JSON of a report. No Protobuf message starts with it.
const reportMark = 0

func (f frame) appendTo(b []byte) []byte {
	start := len(b)
	if b = append(b, ping...); f.report != nil {
		b = append(append(b, reportMark), encodeJSON(f.report)...)
	} else {
		b, _ = proto.MarshalOptions{}.MarshalAppend(b, f.msg) // has no required field
	}
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4))
	return b
}

// decodeLinkFrame decodes a frame of the directory from that is not empty.
func decodeLinkFrame(b []byte, from uint64) (f frame, err error) {
	if b[0] != reportMark {
		f.msg, err = decodeMessage(b, from)
		return f, err
	}
	f.report = &report{}
	if err := json.Unmarshal(b[1:], f.report); err != nil {
		return f, fmt.Errorf("%w: %w", errMalformed, err)
	}
	return f, nil
}

// decodeMessage decodes a Raft message of the directory from. It rejects what no peer
// sends, because Raft trusts its input.
func decodeMessage(frame []byte, from uint64) (*pb.Message, error) {
	m := &pb.Message{}
	if err := proto.Unmarshal(frame, m); err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	valid := m.GetFrom() == from && m.GetTerm() != 0 && len(m.Responses) == 0
	switch m.GetType() {
	case pb.MsgApp:
		term := m.GetLogTerm()
		for i, e := range m.Entries {
			valid = valid && e.GetIndex() == m.GetIndex()+uint64(i)+1 && term <= e.GetTerm() && e.GetTerm() <= m.GetTerm()
			term = e.GetTerm()
		}
		valid = valid && term <= m.GetTerm() && (m.GetLogTerm() != 0 || m.GetIndex() == 0)
	case pb.MsgHeartbeat, pb.MsgHeartbeatResp:
		valid = valid && len(m.Context) == 0
	case pb.MsgAppResp, pb.MsgVote, pb.MsgVoteResp, pb.MsgPreVote, pb.MsgPreVoteResp, pb.MsgSnap, pb.MsgTimeoutNow:
	default:
		valid = false
	}
	if !valid {
		return nil, fmt.Errorf("%w: invalid %v", errMalformed, m.GetType())
	}
	return m, nil
}

// open dials addr and exchanges a request and a response, within ctx. The caller closes
// the connection, which is nil if there is an error.
func (n *Node) open(ctx context.Context, addr string, req request) (net.Conn, response, error) {
	ip := n.sources.choose(addr)
	nc, resp, err := n.openAt(ctx, addr, ip, req)
	if !errors.Is(ctx.Err(), context.Canceled) {
		n.sources.judge(addr, ip, resp.From, n.self().Quorum)
	}
	return nc, resp, err
}

// openAt is open at an IP address, or at the one that the name resolves to if ip is "".
func (n *Node) openAt(ctx context.Context, addr, ip string, req request) (net.Conn, response, error) {
	var resp response
	if addr == "" { // as when the member that knows it has stopped
		return nil, resp, errors.New("the node's address is unknown")
	}

	dialing, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var nc net.Conn
	var err error
	if ip == "" {
		nc, err = n.o.Dial(dialing, addr)
	} else {
		nc, err = n.o.DialIP(dialing, addr, ip)
	}
	if err != nil {
		return nil, resp, err
	}

	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	req.Version, req.From = oldestProtocol, n.self()
	if _, err = nc.Write(appendJSONFrame([]byte(Magic), req)); err == nil {
		err = readJSON(patientConn{nc, requestTimeout}, &resp)
		_ = nc.SetReadDeadline(time.Time{})
	}

	switch {
	case !stop():
		err = fmt.Errorf("no response: %w", ctx.Err())
	case errors.Is(err, io.EOF):
		err = errors.New("the peer closed the connection without a response; check that it is a voter with the same security settings")
	case err == nil:
		n.met(resp.From)
		err = checkResponse(req, resp)
	}
	if err != nil {
		_ = nc.Close()
		return nil, resp, err
	}
	return nc, resp, nil
}

// checkResponse returns the error in a response. That of a stranger never stops this node:
// its address may be stale.
func checkResponse(req request, resp response) error {
	intended, found := cmp.Or(req.Quorum, req.From.Quorum), resp.From.Quorum
	stranger := intended != "" && found != "" && found != intended
	switch {
	case stranger && req.Kind != kindProbe:
		return fmt.Errorf("the node there belongs to quorum %s, not %s", found, intended)
	case resp.Error != "":
		return remoteError{resp.Code, resp.Error}
	}
	return nil
}

// openWithin is open with a timeout.
func (n *Node) openWithin(ctx context.Context, timeout time.Duration, addr string, req request) (net.Conn, response, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return n.open(ctx, addr, req)
}

// ask sends a request that has only a response.
func (n *Node) ask(ctx context.Context, timeout time.Duration, addr string, req request) (response, error) {
	nc, resp, err := n.openWithin(ctx, timeout, addr, req)
	if err == nil {
		_ = nc.Close()
	}
	return resp, err
}

// probeByName returns the node that an address leads to, whatever the sources say.
func (n *Node) probeByName(ctx context.Context, addr string) (peer, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	nc, resp, err := n.openAt(ctx, addr, "", request{Kind: kindProbe})
	if err == nil {
		_ = nc.Close()
	}
	return resp.From, err
}

// patientConn fails a read or write that makes no progress for the timeout. A transfer as
// a whole has no deadline.
type patientConn struct {
	net.Conn
	timeout time.Duration
}

func (c patientConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(c.timeout))
	return c.Conn.Read(b)
}

func (c patientConn) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(b)
}

package voters

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const plainLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="s" user_node="s";`

// soleVoter opens a standalone server whose controller listener needs SASL.
func soleVoter(t testing.TB) (s *Service, address string) {
	t.Helper()
	c, err := config.NewBroker(map[string]string{
		"process.roles": "broker,controller", "node.id": "1", "controller.quorum.voters": "1@localhost:1", "controller.listener.names": "C",
		"listeners": "PLAINTEXT://:0,C://127.0.0.1:0", "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,C:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN", "listener.name.c.plain.sasl.jaas.config": plainLogin,
		"connection.failed.authentication.delay.ms": "0",
	})
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	s, err = Open(Options{Config: c, Keeper: keeper.Options{Dir: t.TempDir(), FS: vfs.OS, Logger: log}, MaxConnections: 2,
		Listen: net.Listen, Dial: peer.DialTCP, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, s.Listeners()[0].Address()
}

func TestIdleStrangersDoNotLockOutANode(t *testing.T) {
	s, address := soleVoter(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	node, err := s.dialStream(ctx, address, zooKeeperStream, "kafka")
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	var strangers []net.Conn
	for range maxStrangers + 1 {
		nc, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		strangers = append(strangers, nc)
	}
	_ = strangers[0].SetDeadline(time.Now().Add(handshakeTimeout * 2 / 3))
	if _, err := strangers[0].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the oldest stranger was not closed: %v", err)
	}
	second, err := s.dialStream(ctx, address, zooKeeperStream, "kafka")
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	if _, err := io.WriteString(second, "ruok"); err != nil {
		t.Fatal(err)
	}
	if reply, _ := io.ReadAll(second); string(reply) != "imok" {
		t.Errorf("the stream does not reach ZooKeeper: %q", reply)
	}
}

func TestStreamsNeedAuthenticationAndAQuorum(t *testing.T) {
	s, address := soleVoter(t)
	nc, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := requestStream(nc, "node-2", zooKeeperStream, "kafka"); err == nil || !strings.Contains(err.Error(), "requires SASL") {
		t.Errorf("without SASL: %v", err)
	}
	if _, err := s.dialStream(t.Context(), address, peerStream, ""); err == nil || !strings.Contains(err.Error(), "runs as a sole voter") {
		t.Errorf("Raft to a standalone server: %v", err)
	}
	if r := s.Respond(t.Context(), &kmsg.AddRaftVoterRequest{VoterID: 2}).(*kmsg.AddRaftVoterResponse); wire.Code(r.ErrorCode) != wire.InvalidRequest {
		t.Errorf("AddRaftVoter response = %+v, want INVALID_REQUEST", r)
	}
}

// script is a connection that delivers given bytes and discards the responses.
type script struct {
	net.Conn
	in io.Reader
}

func (s script) Read(p []byte) (int, error) { return s.in.Read(p) }
func (script) Write(p []byte) (int, error)  { return len(p), nil }
func (script) SetDeadline(time.Time) error  { return nil }
func (script) Close() error                 { return nil }
func (script) RemoteAddr() net.Addr         { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// No input may panic, hang, or be trusted without the password.
func FuzzControllerListener(f *testing.F) {
	s, _ := soleVoter(f)
	frames := func(requests ...kmsg.Request) (b []byte) {
		for _, r := range requests {
			b = append(b, kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, r, 1)...)
		}
		return b
	}
	login := frames(&kmsg.ApiVersionsRequest{Version: 3}, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"},
		&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00node\x00s")})
	const stream = "\x00\x00\x00\x0e\x42\x51\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x01k"
	f.Add([]byte(stream))
	f.Add([]byte("\x7f\xff\xff\xff"))
	f.Add([]byte(string(login) + stream + "ruok"))
	f.Add([]byte(string(login) + string(frames(DescribeRequest(), &kmsg.DescribeClusterRequest{Version: 1, EndpointType: 2},
		&kmsg.AddRaftVoterRequest{}, &kmsg.RemoveRaftVoterRequest{}, &kmsg.MetadataRequest{}))))
	f.Fuzz(func(t *testing.T, input []byte) {
		tracked := &trackedConn{Conn: script{in: strings.NewReader(string(input))}, l: s.listener}
		s.listener.add(tracked)
		defer tracked.Close()
		settings := s.credentials.listener("C")
		c := &conn{Conn: tracked, s: s, tracked: tracked, sasl: settings.Session()}
		if _, err := c.serve(settings); err == nil && !strings.Contains(string(input), "\x00node\x00s") {
			t.Error("a stream was served without the password")
		}
	})
}

func TestPeerIsDialedAtAGivenIPAddress(t *testing.T) {
	s, address := soleVoter(t)
	s.o.Dial = func(ctx context.Context, network, to string) (net.Conn, error) {
		if to != address {
			return nil, errors.New("dialed " + to)
		}
		return peer.DialTCP(ctx, network, to)
	}
	ip, port, _ := net.SplitHostPort(address)
	_, err := s.quorumOptions().DialIP(t.Context(), "stale:"+port, ip)
	if err == nil || !strings.Contains(err.Error(), "runs as a sole voter") {
		t.Errorf("the listener was not reached: %v", err)
	}
}

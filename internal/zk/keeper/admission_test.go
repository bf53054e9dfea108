package keeper

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"barnabas/internal/sys/admission"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper/keepertest"
)

// admittingServer serves a loopback port under an admission controller.
type admittingServer struct {
	t       *testing.T
	address string
	limits  *admission.Controller
}

func serveAdmitting(t *testing.T, o Options) admittingServer {
	o.Admission = admission.New(o.Logger)
	s := open(t, o)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	return admittingServer{t, l.Addr().String(), o.Admission}
}

func (s admittingServer) dial() net.Conn {
	nc, err := net.Dial("tcp", s.address)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = nc.Close() })
	return nc
}

// session retries while the server rejects the connection.
func (s admittingServer) session() (*keepertest.Client, net.Conn) {
	s.t.Helper()
	for deadline := time.Now().Add(keepertest.Timeout); time.Now().Before(deadline); <-time.After(50 * time.Millisecond) {
		nc := s.dial()
		if c, err := keepertest.Connect(nc, jute.ConnectRequest{Timeout: 40000}); err == nil {
			return c, nc
		}
	}
	s.t.Fatal("no connection was admitted")
	return nil, nil
}

func (s admittingServer) await(resource string, ok func(admission.Usage) bool) {
	s.t.Helper()
	for deadline := time.Now().Add(keepertest.Timeout); time.Now().Before(deadline); <-time.After(5 * time.Millisecond) {
		for _, u := range s.limits.Usage() {
			if u.Resource == resource && ok(u) {
				return
			}
		}
	}
	s.t.Fatalf("the usage of %s did not reach the expected state in time: %+v", resource, s.limits.Usage())
}

func TestIdleConnectionsAreEvictedForNewOnes(t *testing.T) {
	o := quiet()
	o.MaxConnections, o.HandshakeTimeout = 4, time.Hour
	s := serveAdmitting(t, o)
	_, anonymous := s.session()
	broker, _ := s.session()
	call(t, broker, jute.OpCreate, create("/id", "", jute.Ephemeral), jute.OK)
	known, _ := s.session()
	call(t, known, jute.OpAuth, &jute.AuthPacket{Scheme: "digest", Auth: []byte("u:p")}, jute.OK)
	for range 20 {
		s.dial()
	}
	active, _ := s.session() // evicts a connection without a session
	call(t, active, jute.OpCreate, create("/other", "", jute.Ephemeral), jute.OK)
	s.session()
	if _, err := io.Copy(io.Discard, anonymous); err != nil {
		t.Errorf("the idle anonymous session kept its connection: %v", err)
	}
	for _, c := range []*keepertest.Client{broker, known, active} {
		call(t, c, jute.OpPing, nil, jute.OK)
	}
}

func TestConnectionsShareAMemoryBudget(t *testing.T) {
	partial := append(binary.BigEndian.AppendUint32(nil, 4<<20), make([]byte, 3<<20)...)
	long := strings.Repeat("x", 1<<20)
	repeat := func(s admittingServer, op jute.Op, body func(i int) jute.Record) {
		c, _ := s.session()
		for i := range 3 {
			if _, _, err := c.Call(op, body(i)); err != nil {
				return // evicted
			}
		}
	}
	for name, hold := range map[string]func(admittingServer){
		"partial handshakes": func(s admittingServer) { _, _ = s.dial().Write(partial) },
		"partial requests": func(s admittingServer) {
			_, nc := s.session()
			_, _ = nc.Write(partial)
		},
		"unread responses": func(s admittingServer) {
			c, _ := s.session()
			for range 20 {
				_, _ = c.Send(jute.OpGetData, &jute.PathWatchRequest{Path: "/big"})
			}
		},
		"watches": func(s admittingServer) {
			repeat(s, jute.OpExists, func(i int) jute.Record { return &jute.PathWatchRequest{Path: fmt.Sprint("/", i, long), Watch: true} })
		},
		"identities": func(s admittingServer) {
			repeat(s, jute.OpAuth, func(i int) jute.Record { return &jute.AuthPacket{Scheme: "digest", Auth: fmt.Append(nil, i, long)} })
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := quiet()
			o.MaxMemory, o.HandshakeTimeout = 8<<20, time.Hour
			s := serveAdmitting(t, o)
			good, _ := s.session()
			call(t, good, jute.OpCreate, create("/big", long, jute.Persistent), jute.OK)
			t.Run("held", func(t *testing.T) {
				s := admittingServer{t, s.address, s.limits}
				for range 12 {
					hold(s)
				}
				s.await("zookeeper_memory", func(u admission.Usage) bool { return u.Limited > 0 && u.Used <= u.Limit })
				call(t, good, jute.OpExists, &jute.PathWatchRequest{Path: "/big"}, jute.OK)
			})
			s.await("zookeeper_memory", func(u admission.Usage) bool { return u.Used < 1<<10 })
		})
	}
}

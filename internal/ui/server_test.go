package ui

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"
)

const testToken = "0123456789abcdef"

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := cmp.Or(errs...); err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func serve(t *testing.T, o Options) *Server {
	o.Listen = "127.0.0.1:0"
	s, err := Start(o, slog.New(slog.DiscardHandler))
	must(t, err)
	t.Cleanup(s.Close)
	return s
}

// serveCluster returns a writable UI and a client of the same cluster.
func serveCluster(t *testing.T, c *barnabastest.Cluster, opts ...kgo.Opt) (*Server, *kgo.Client) {
	k, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.Addrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	must(t, err)
	t.Cleanup(k.Close)
	return serve(t, Options{Bootstrap: c.Addrs()[0], AllowWrites: true, ZooKeeper: zookeeper.Options{Connect: c.ZooKeeper()}}), k
}

// call sends a GET, or a POST if there is a body. Headers are "Name: value".
func call(t *testing.T, s *Server, path, body string, headers ...string) (*http.Response, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL()+path, strings.NewReader(body))
	must(t, err)
	if body != "" {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/json")
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		req.Header.Set(name, value)
	}
	req.Host = req.Header.Get("Host")
	resp, err := http.DefaultClient.Do(req)
	must(t, err)
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	must(t, err)
	return resp, string(data)
}

func get[T any](t *testing.T, s *Server, endpoint string, headers ...string) (v T) {
	t.Helper()
	resp, body := call(t, s, "api/"+endpoint, "", headers...)
	if err := json.Unmarshal([]byte(body), &v); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s = %s %s (decoding error %v), want 200 with JSON", endpoint, resp.Status, body, err)
	}
	return v
}

// post sends an action, and expects a status and a text in the response.
func post(t *testing.T, s *Server, action, body string, status int, text string) {
	t.Helper()
	if resp, got := call(t, s, "api/"+action, body); resp.StatusCode != status || !strings.Contains(got, text) {
		t.Fatalf("%s %s = %s %s, want %d with %q", action, body, resp.Status, got, status, text)
	}
}

type countedConn struct {
	net.Conn
	closed func()
}

func (c countedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

func TestNoConnectionIsOpenWithoutABrowser(t *testing.T) {
	s, _ := serveCluster(t, barnabastest.Start(t))
	var open atomic.Int32
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		open.Add(1)
		return &countedConn{c, sync.OnceFunc(func() { open.Add(-1) })}, nil
	}
	zk := s.options.ZooKeeper
	zk.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return dial(ctx, "tcp", addr) }
	s.zookeeper.Open = func() (*ensemble, error) { return newEnsemble(zk) }
	s.own.connector.Dial = dial
	for range 2 { // a client that existed before the first request would have another dialer
		if get[overview](t, s, "overview"); open.Load() < 2 {
			t.Fatalf("%d connections after a request", open.Load())
		}
		s.own.kafka.Drop() // as the idle timers do
		s.zookeeper.Drop()
		real.Until(t, time.Minute, "all connections are closed", func() bool { return open.Load() == 0 })
	}
}

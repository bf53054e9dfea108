package admission

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/test/support/testseed"
)

// pipeListener is a listen queue in memory, so that the tests run in virtual time.
type pipeListener struct {
	backlog chan net.Conn
	closed  chan struct{}
}

func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l pipeListener) Close() error {
	close(l.closed)
	return nil
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.backlog:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// queuedPort serves /work?for=DURATION as the REST proxy serves a sender, /login as it serves
// a wrong password, and /reject as it serves a request that it turns down.
type queuedPort struct {
	t        *testing.T
	listener pipeListener
	limits   *Controller
}

func startQueuedPort(t *testing.T, limit int) queuedPort {
	p := queuedPort{t, pipeListener{make(chan net.Conn, 1000), make(chan struct{})}, New(slog.New(slog.DiscardHandler))}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if u := p.limits.Usage()[0]; u.Used > u.Limit {
			t.Errorf("%d connections are open, want at most %d", u.Used, u.Limit)
		}

		conn := HTTPConnOf(r)
		switch r.URL.Path {
		case "/work":
			conn.BeginBody()
			if _, err := io.ReadAll(r.Body); err != nil {
				return
			}
			conn.BeginWork()
			duration, _ := time.ParseDuration(r.FormValue("for"))
			<-time.After(duration)
			conn.BeginResponse()
		case "/login":
			conn.BeginLogin(func() bool { return true })
			<-r.Context().Done()
		case "/reject":
			conn.BeginRejection()
			_, _ = io.Copy(io.Discard, r.Body)
		}
	})}

	queue := p.limits.QueueHTTP(s, p.listener, limit)
	go func() { _ = s.Serve(queue) }()
	t.Cleanup(func() { _ = s.Close() })
	return p
}

func (p queuedPort) dial() net.Conn {
	client, server := net.Pipe()
	p.listener.backlog <- server
	p.t.Cleanup(func() { _ = client.Close() })
	return client
}

// post sends a body of three bytes with a pause before each, and returns an error unless it gets 200.
func post(conn net.Conn, path string, pause time.Duration) error {
	if _, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\n", path); err != nil {
		return err
	}
	for range 3 {
		<-time.After(pause)
		if _, err := io.WriteString(conn, "x"); err != nil {
			return err
		}
	}

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d", response.StatusCode)
	}
	return err
}

// trickle sends a beginning, and then a byte now and then until the connection is closed.
func trickle(conn net.Conn, beginning string) {
	for _, err := io.WriteString(conn, beginning); err == nil; _, err = io.WriteString(conn, "x") {
		<-time.After(100 * time.Millisecond)
	}
}

func send(text string) func(net.Conn) {
	return func(conn net.Conn) { _, _ = io.WriteString(conn, text) }
}

// obstacles are the clients that must give way. None closes its connection.
var obstacles = []struct {
	name string
	run  func(net.Conn)
}{
	{"a silent client", func(net.Conn) {}},
	{"a trickled header", func(conn net.Conn) { trickle(conn, "GET / HTTP/1.1\r\nX: ") }},
	{"an idle connection", func(conn net.Conn) { _ = post(conn, "/work", 0) }},
	{"a trickled second header", func(conn net.Conn) {
		_ = post(conn, "/work", 0)
		trickle(conn, "GET / HTTP/1.1\r\nX: ")
	}},
	{"an unread response", send("GET / HTTP/1.1\r\nHost: a\r\n\r\n")},
	{"a stalled body", send("POST /work HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nx")},
	{"a wrong password", send("POST /login HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n")},
	{"a rejected body", func(conn net.Conn) {
		trickle(conn, "POST /reject HTTP/1.1\r\nHost: a\r\nContent-Length: 99999\r\n\r\n")
	}},
}

func TestEachObstacleGivesWayWithinItsPatience(t *testing.T) {
	for _, obstacle := range obstacles {
		synctest.Test(t, func(t *testing.T) {
			p := startQueuedPort(t, 4)
			for range 4 {
				go obstacle.run(p.dial())
			}

			want, began := strangerPatience, time.Now()
			if obstacle.name == "a stalled body" {
				want = transferPatience
			}
			err := post(p.dial(), "/work", 0)
			if waited := time.Since(began); err != nil || waited < want || waited > want+2*overduePoll {
				t.Errorf("behind %s, a request returned %v after %v, want success after %v", obstacle.name, err, waited, want)
			}
			finish(p)
		})
	}
}

// finish displaces the obstacles that are left, so that their goroutines end.
func finish(p queuedPort) {
	var fillers sync.WaitGroup
	for range p.limits.Usage()[0].Limit {
		conn := p.dial()
		fillers.Go(func() { _ = post(conn, "/work?for=1h", 0) })
	}
	fillers.Wait()
}

func TestNoSenderIsClosedInAnyCrowd(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	upTo := func(d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }
	for range 10 {
		synctest.Test(t, func(t *testing.T) {
			p := startQueuedPort(t, 8)
			var senders sync.WaitGroup
			for i := range 60 {
				<-time.After(upTo(100 * time.Millisecond))
				conn := p.dial()
				if rng.IntN(2) == 0 {
					go obstacles[rng.IntN(len(obstacles))].run(conn)
					continue
				}

				work, pause := upTo(10*time.Second), upTo(transferPatience)
				senders.Go(func() {
					if err := post(conn, "/work?for="+work.Round(time.Millisecond).String(), pause); err != nil {
						t.Errorf("sender %d, with pauses of %v and %v of work, got %v, want 200", i, pause, work, err)
					}
				})
			}
			senders.Wait()
			finish(p)
		})
	}
}

func TestAConnectionWhoseBytesHaveArrivedIsNotBlamed(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	// This is the state of a reader that the scheduler has not yet woken.
	conn := newHTTPConn(server, nil)
	conn.mu.reading = true
	if conn.waitsForServer() {
		t.Error("waitsForServer() = true before the client has sent anything, want false")
	}

	_, _ = client.Write([]byte("ab"))
	_, _ = server.Read(make([]byte, 1)) // returns once both bytes have arrived
	if !conn.waitsForServer() {
		t.Error("waitsForServer() = false with an unread byte, want true")
	}
}

//go:build interop

package rest

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"barnabas/internal/sys/admission"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// connectionLimit is the proxy's, which inherits the test's limit on open files.
var connectionLimit = admission.ProxyShare(admission.DescriptorLimit())

// dialAndSend opens a connection that stays open until the test ends, and does not wait for the proxy to read.
func dialAndSend(t *testing.T, proxy sender, text string) net.Conn {
	conn, err := net.Dial("tcp", strings.TrimPrefix(proxy.url, "http://"))
	fixture.Check(t, err)
	t.Cleanup(func() { conn.Close() })
	fixture.Check(t, conn.SetDeadline(time.Now().Add(patience)))

	first := min(len(text), 1000)
	_, err = io.WriteString(conn, text[:first])
	fixture.Check(t, err)
	if first < len(text) {
		go io.WriteString(conn, text[first:])
	}
	return conn
}

func rawRequest(topic, body string) string {
	return fmt.Sprintf("POST /topics/%s/raw HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", topic, len(body), body)
}

func expectRecords(t *testing.T, u fixture.User, topic string, want int) {
	t.Helper()
	if _, end, err := u.Bounds(topic, 0); err != nil || end != int64(want) {
		t.Errorf("%s has %d records (%v), want %d", topic, end, err, want)
	}
}

//tier:release runs a cluster for a rarer case
func TestAFullProxy(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	proxy, _ := startProxy(t, c.User, "")
	webhook := strings.Repeat("x", 30_000)

	t.Run("a burst waits for a frozen broker, and is stored", func(t *testing.T) {
		c.In(t).CreateTopic("burst", 1)
		c.Nodes[0].Freeze()
		var conns []net.Conn
		for range connectionLimit + 100 {
			conns = append(conns, dialAndSend(t, proxy, rawRequest("burst", webhook)))
		}
		<-time.After(4 * time.Second) // longer than the proxy's patience with any client
		c.Nodes[0].Thaw()

		closing := 0
		for i, conn := range conns {
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil || response.StatusCode != http.StatusOK {
				t.Fatalf("response %d = %+v, %v, want 200", i, response, err)
			}
			if response.Close {
				closing++
			}
		}
		if closing < 100 {
			t.Errorf("%d responses had Connection: close, want at least one for each of the 100 that waited", closing)
		}
		expectRecords(t, c.In(t), "burst", len(conns))
	})

	t.Run("the webhooks of senders that have hung up are stored while there is room", func(t *testing.T) {
		c.In(t).CreateTopic("impatient", 1)
		requests := connectionLimit / 2
		c.Nodes[0].Freeze()
		for range requests {
			conn := dialAndSend(t, proxy, "")
			_, err := io.WriteString(conn, rawRequest("impatient", webhook))
			fixture.Check(t, errors.Join(err, conn.Close()))
		}
		<-time.After(2 * time.Second) // longer than a busy proxy would go on
		c.Nodes[0].Thaw()

		real.Until(t, patience, "a record for each webhook", func() bool {
			_, end, _ := c.In(t).Bounds("impatient", 0)
			return end >= int64(requests)
		})
	})

	t.Run("requests to a missing topic end soon", func(t *testing.T) {
		conns := sendBurst(t, proxy, "missing", 2*connectionLimit)
		proxy.send(http.MethodGet, "/healthz", nil).expect(t, 200)
		if counts := countStatuses(conns); counts[404] == 0 || counts[404]+counts[503] != len(conns) {
			t.Errorf("statuses = %v, want 404, or on a slow machine 503", counts)
		}
	})

	// The proxy's own timeouts of ten seconds would need over a minute for these.
	c.CreateTopic("through", 1)
	for name, obstacle := range map[string]struct {
		text  string
		count int
	}{
		"unfinished headers": {"POST /topics/through/raw HTTP/1.1\r\n", 7 * connectionLimit},
		"stalled bodies":     {rawRequest("through", webhook+webhook)[:40_000], connectionLimit * 3 / 2},
	} {
		t.Run(name+" give way", func(t *testing.T) {
			for range obstacle.count {
				dialAndSend(t, proxy, obstacle.text)
			}

			patient := sender{url: proxy.url, client: &http.Client{Transport: &http.Transport{}, Timeout: 50 * time.Second}}
			patient.send(http.MethodGet, "/healthz", nil).expect(t, 200)
			patient.post("/topics/through/raw", webhook).expect(t, 200)
		})
	}
}

func TestWrongPasswordsDoNotFillTheProxy(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	proxy, _ := startProxy(t, c.User, "--login")

	// Each would otherwise keep its connection for 20 seconds.
	for range 4 * connectionLimit {
		dialAndSend(t, proxy, "POST /topics/t/raw HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic YTpi\r\nContent-Length: 9\r\n\r\n")
	}
	proxy.client.Timeout = 50 * time.Second
	proxy.send(http.MethodGet, "/healthz", nil).expect(t, 200)
}

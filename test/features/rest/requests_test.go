//go:build interop

package rest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func envelope(records ...string) string { return `{"records":[` + strings.Join(records, ",") + `]}` }

// beginRaw sends the header of a request to /raw, and returns once the proxy reads its body.
func beginRaw(t *testing.T, proxy sender, topic string, length int) (net.Conn, *bufio.Reader) {
	conn, err := net.Dial("tcp", strings.TrimPrefix(proxy.url, "http://"))
	fixture.Check(t, err)
	t.Cleanup(func() { conn.Close() })
	_, err = fmt.Fprintf(conn, "POST /topics/%s/raw HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n", topic, length)
	fixture.Check(t, err)

	responses := bufio.NewReader(conn)
	expectStatus(t, responses, http.StatusContinue)
	return conn, responses
}

func expectStatus(t *testing.T, responses *bufio.Reader, want int) {
	t.Helper()
	response, err := http.ReadResponse(responses, nil)
	fixture.Check(t, err)
	if response.StatusCode != want {
		t.Fatalf("status = %d, want %d", response.StatusCode, want)
	}
}

func TestRequestsToOneProxy(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	proxy, process := startProxy(t, c.User, "")

	t.Run("a split batch keeps its order around rejected records", func(t *testing.T) {
		c.In(t).CreateTopic("small", 1, "cleanup.policy=compact", "max.message.bytes=1000")
		var records, want []string
		for i := range 200 {
			switch i {
			case 50, 51:
				records = append(records, `{"value":"keyless"}`)
			case 120:
				records = append(records, `{"key":"large","value":"`+strings.Repeat("x", 1000)+`"}`)
			default:
				records = append(records, fmt.Sprintf(`{"key":"%d","value":"v"}`, i))
				want = append(want, fmt.Sprintf("%d:%d=v", len(want), i))
			}
		}

		proxy.post("/topics/small", envelope(records...), "Content-Type", textType).expect(t, 422, "records[50]", "197 of 200")
		fixture.Equal(t, c.In(t).Read("small", 0), want...)
		fixture.Contains(t, proxy.metrics(), `requests_total{status="422"} 1`,
			`records_total{status="200"} 197`, `records_total{status="413"} 1`, `records_total{status="422"} 2`)
	})

	t.Run("a webhook is stored byte for byte, also in a recreated topic", func(t *testing.T) {
		const body = "{ \"a\": 1.0 }\xff\n"
		for range 2 {
			c.In(t).CreateTopic("hooks", 1)
			proxy.post("/topics/hooks/raw?key=k&header=X-Signature", body, "X-Signature", "abc", "Cookie", "secret").expect(t, 200, `"offset":0`)

			r := readAll(t, c.In(t), "hooks", 1)[position{}]
			if got, want := fmt.Sprintf("%s %s %s", r.Key, r.Value, r.Headers), "k "+body+" [{X-Signature abc}]"; got != want {
				t.Errorf("record = %q, want %q", got, want)
			}
			c.In(t).Run("topics delete hooks --yes")
			c.In(t).AwaitGone("topics list", "hooks")
		}
		proxy.post("/topics/hooks/raw", body).expect(t, 404, "40401")
	})

	t.Run("a shipper's batch becomes one record for each line or element", func(t *testing.T) {
		c.In(t).CreateTopic("batches", 1)
		proxy.post("/topics/batches/lines?key=k", compress(t, "one\r\n\ntwo\n"), "Content-Encoding", "gzip").expect(t, 200, `"offset":1`)
		proxy.post("/topics/batches/array/?key=k&user_id=7", "\ufeff[null, 1.10]", "Content-Type", "text/plain").expect(t, 200, `"offset":3`)
		proxy.post("/topics/batches/?async=true", "\ufeff"+envelope(`{"value":4}`), "Content-Type", jsonType).expect(t, 200, `"offset":4`)
		proxy.post("/topics/batches/raw/?header=ce-*", "\ufeffevent", "Ce-Id", "9%25", "Content-Type", "text/plain").expect(t, 200)
		proxy.post("/topics/batches/lines", "\xff\xfe\xe9\x00\r\x00\n\x00\x0a\x01").expect(t, 200)
		proxy.post("/topics/batches/array", "\xfe\xff\x00[\x007\x00]").expect(t, 200)
		proxy.post("/topics/batches/raw", "\xff\xfea\x00").expect(t, 200)
		proxy.post("/topics/batches/lines", "\xff\xfe\x00\x00a\x00\x00\x00").expect(t, 400, "UTF-32")
		proxy.post("/topics/batches/lines", "\n").expect(t, 200, `"offsets":[]`)
		proxy.post("/topics/batches", "[1]", "Content-Type", "application/json").expect(t, 415, "/lines", "/array", "/raw")

		fixture.Equal(t, c.In(t).Read("batches", 0), "0:k=one", "1:k=two", "2:k=null", "3:k=1.10", "4:=4", "5:=\ufeffevent",
			"6:=é", "7:=\u010a", "8:=7", "9:=\xff\xfea\x00")
		const want = "[{ce_id 9%} {content-type text/plain}]"
		if got := fmt.Sprintf("%s", readAll(t, c.In(t), "batches", 1)[position{0, 5}].Headers); got != want {
			t.Errorf("the event's headers = %s, want %s", got, want)
		}
	})

	c.CreateTopic("logs", 1)
	t.Run("Fluent Bit gets no offsets", func(t *testing.T) {
		proxy.post("/topics/logs", envelope(`{"value":1}`), "Content-Type", jsonType, "User-Agent", "Fluent-Bit").expect(t, 200, `"offsets":[]`)
		fixture.Equal(t, c.In(t).Read("logs", 0), "0:=1")
	})

	t.Run("the limit applies after decompression", func(t *testing.T) {
		proxy.post("/topics/logs/raw", compress(t, strings.Repeat("x", 8<<20+1)), "Content-Encoding", "gzip").expect(t, 413, "8 MiB")
		proxy.post("/topics/logs/raw", compress(t, "cut short")[:20], "Content-Encoding", "gzip").expect(t, 400)
	})

	t.Run("stalled bodies keep out only large requests of their own host", func(t *testing.T) {
		large := strings.Repeat("x", 8<<20)
		for range 2 {
			conn, _ := beginRaw(t, proxy, "logs", len(large))
			_, err := io.WriteString(conn, large[1:])
			fixture.Check(t, err)
		}

		// The proxy may still be reading those.
		var rejected reply
		real.Until(t, patience, "a rejection for memory", func() bool {
			rejected = proxy.post("/topics/logs/raw", large)
			return rejected.status == http.StatusServiceUnavailable
		})
		rejected.expect(t, 503, "no memory")
		fixture.Equal(t, rejected.header.Values("Retry-After"), "1")
		proxy.post("/topics/logs/raw", large[:100<<10]).expect(t, 200)

		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
		other := sender{url: proxy.url, client: &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext}}}
		other.post("/topics/logs/raw", large[:900<<10]).expect(t, 200)
	})

	t.Run("SIGTERM finishes a request that has begun", func(t *testing.T) {
		c.In(t).CreateTopic("last", 1)
		conn, responses := beginRaw(t, proxy, "last", 4)
		process.Signal(syscall.SIGTERM)
		real.Until(t, patience, "the port to close", func() bool { return proxy.send(http.MethodGet, "/healthz", nil).status == 0 })

		_, err := io.WriteString(conn, "late")
		fixture.Check(t, err)
		expectStatus(t, responses, http.StatusOK)
		fixture.Equal(t, c.In(t).Read("last", 0), "0:=late")
		process.Wait(patience)
	})
}

//tier:release runs a cluster for a rarer case
func TestAStandbysTopicGets503UntilItIsPromoted(t *testing.T) {
	t.Parallel()
	address := "127.0.0.1:" + real.FreePort(t)
	primary, standby := fixture.Start(t, 1), fixture.Start(t, 1, fixture.With("rest.listen="+address))
	primary.Produce("orders", "a=1")
	standby.Run("mirror create --name primary --topics orders --source " + primary.Bootstrap)
	fixture.Equal(t, standby.Read("orders", 0), "0:a=1")

	proxy := sender{url: "http://" + address, client: &http.Client{}}
	rejected := proxy.post("/topics/orders/raw?key=b", "2")
	rejected.expect(t, 503, "POLICY_VIOLATION")
	fixture.Lacks(t, rejected.text, "within") // which would show that it was retried

	standby.Run("mirror promote --name primary --yes")
	real.Until(t, patience, "a write after the promotion", func() bool { return proxy.post("/topics/orders/raw?key=b", "2").status == 200 })
	fixture.Equal(t, standby.Read("orders", 0), "0:a=1", "1:b=2")
}

package server

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"barnabas/internal/protocol/record"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (h *harness) parked() int {
	r := h.server.parking
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.mu.conns)
}

func heartbeat() *kmsg.HeartbeatRequest {
	r := kmsg.NewPtrHeartbeatRequest()
	r.Group, r.MemberID = "g", "m"
	return r
}

// parkedClient returns a client whose connection is parked.
func (h *harness) parkedClient() *client {
	h.tb.Helper()
	c, before := h.dial(), h.parked()
	for range minStreak {
		do[*kmsg.HeartbeatResponse](c, heartbeat(), 4)
	}
	eventually(h.tb, "the connection is parked", func() bool { return h.parked() == before+1 })
	return c
}

func TestConnectionParksAndUnparks(t *testing.T) {
	h := start(t)
	h.topic("t", 1)
	c := h.parkedClient()
	for range 10 {
		do[*kmsg.HeartbeatResponse](c, heartbeat(), 3)
	}
	if h.parked() != 1 {
		t.Fatalf("parked connections after heartbeats = %d, want 1", h.parked())
	}
	other := h.parkedClient()

	wakes := map[string]func(){
		"another request": func() { do[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 9) },
		"two requests at once": func() {
			c.write(append(encode(heartbeat(), 4, 7), encode(heartbeat(), 4, 8)...))
			for want := int32(7); want < 9; want++ {
				if got, _ := c.next(); got != want {
					t.Errorf("response to %d, want %d", got, want)
				}
			}
		},
		"a request in pieces": func() {
			b := encode(heartbeat(), 4, 9)
			for i := range b {
				c.write(b[i : i+1])
				if i == 2 {
					eventually(t, "it is unparked", func() bool { return h.parked() == 1 })
				}
			}
			if got, _ := c.next(); got != 9 {
				t.Errorf("correlation id = %d, want 9", got)
			}
		},
		"a request that is large": func() {
			c.produce(9, "t", 0, 1, records(100, 1000))
		},
	}
	for what, wake := range wakes {
		t.Run(what, func(t *testing.T) {
			wake()
			for range maxStreak {
				if do[*kmsg.HeartbeatResponse](c, heartbeat(), 4); h.parked() == 2 {
					return
				}
			}
			t.Error("it does not rest again")
		})
	}
	do[*kmsg.HeartbeatResponse](other, heartbeat(), 4)
}

func TestParkedConnectionsEnd(t *testing.T) {
	ends := map[string]func(h *harness, c *client){
		"the client goes": func(_ *harness, c *client) { c.nc.Close() },
		"the client sends no request": func(_ *harness, c *client) {
			c.write([]byte("GET / HTTP/1.1\r\n\r\n"))
			if !c.closed() {
				t.Error("the connection was not closed after an HTTP request, want it closed without a response")
			}
		},
		"it is idle": func(h *harness, c *client) {
			h.server.SetLimits(Limits{MaxIdle: 20 * time.Millisecond})
			if !c.closed() {
				t.Error("the connection was not closed after MaxIdle")
			}
		},
		"it makes room": func(h *harness, c *client) {
			h.server.closeIdlest(nil)
			if !c.closed() {
				t.Error("the connection was not closed by closeIdlest")
			}
		},
		"the server stops": func(h *harness, c *client) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if err := h.server.Close(ctx); err != nil {
				t.Error(err)
			}
			if !c.closed() {
				t.Error("the connection was not closed with the server")
			}
		},
	}
	for what, end := range ends {
		t.Run(what, func(t *testing.T) {
			h := start(t)
			c := h.parkedClient()
			end(h, c)
			eventually(t, "the connection is gone", func() bool { return h.server.Connections() == 0 && h.parked() == 0 })
			if what == "the client sends no request" && !bytes.Contains([]byte(h.log.String()), []byte("looks like HTTP")) {
				t.Errorf(`log = %s, want "looks like HTTP"`, h.log)
			}
		})
	}
}

// TestParkedConnectionGetsDelayedResponses has requests wait while their connection
// is parked, which others complete.
func TestParkedConnectionGetsDelayedResponses(t *testing.T) {
	h := start(t, allBrief)
	h.topic("t", 1)
	c, producer := h.dial(), h.dial()
	for i := range int64(200) {
		for range minStreak {
			do[*kmsg.HeartbeatResponse](c, heartbeat(), 4)
		}
		f := fetchRequest("t", [16]byte{}, 0, i)
		f.MaxWaitMillis = 30_000
		first := c.send(f, 12)
		second := c.send(heartbeat(), 4) // behind it: its response follows
		producer.produce(9, "t", 0, 1, set(record.None, fmt.Sprint(i)))
		for _, want := range []int32{first, second} {
			got, b := c.next()
			if got != want {
				t.Fatalf("response to %d, want %d", got, want)
			}
			if want == first {
				r := decode(t, f, 12, b).(*kmsg.FetchResponse)
				equal(t, "record", fmt.Sprint(values(t, r.Topics[0].Partitions[0].RecordBatches)), fmt.Sprintf("[%d:%d]", i, i))
			}
		}
	}
}

// TestParkedConnectionThatDoesNotRead is woken when its socket takes no more,
// and gets every response in the end.
func TestParkedConnectionThatDoesNotRead(t *testing.T) {
	h := start(t, allBrief, func(o *Options) { o.SendBuffer = 4096 })
	h.topic("t", 1)
	c := h.dial()
	c.produce(9, "t", 0, 1, records(100, 1000))
	for range minStreak {
		do[*kmsg.HeartbeatResponse](c, heartbeat(), 4)
	}
	const n = 100
	go func() {
		for i := range int32(n) {
			c.nc.Write(encode(fetchRequest("t", [16]byte{}, 0, 0), 12, 1000+i))
		}
	}()
	eventually(t, "it is unparked", func() bool { return h.parked() == 0 })
	for i := range int32(n) {
		got, b := c.next()
		if got != 1000+i {
			t.Fatalf("response to %d, want %d", got, 1000+i)
		}
		r := decode(t, fetchRequest("t", [16]byte{}, 0, 0), 12, b).(*kmsg.FetchResponse)
		if len(r.Topics[0].Partitions[0].RecordBatches) < 100*1000 {
			t.Fatalf("response %d has %d bytes", i, len(b))
		}
	}
}

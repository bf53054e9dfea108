//go:build interop

package rest

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// flood posts to its topics in turn, without waiting for the responses.
type flood struct {
	proxy  sender
	topics []string
	body   string
	// first is how many requests are sent at once. One more follows after each interval.
	first    int
	interval time.Duration
}

// start floods until the test ends. It counts the requests that were rejected for their stream's old
// ones, before any timeout had made room.
func (f flood) start(t *testing.T) *atomic.Int64 {
	var rejected atomic.Int64
	var timedOut atomic.Bool
	post := func(n int) {
		r := f.proxy.post("/topics/"+f.topics[n%len(f.topics)]+"/raw", f.body)
		switch {
		case strings.Contains(r.text, "did not acknowledge it within"):
			timedOut.Store(true)
		case r.status == http.StatusServiceUnavailable && strings.Contains(r.text, "waiting for a leader") && !timedOut.Load():
			rejected.Add(1)
		}
	}

	go func(ctx context.Context) {
		ticks := time.Tick(f.interval)
		for n := 0; ctx.Err() == nil; n++ {
			if n >= f.first {
				<-ticks
			}
			go post(n)
		}
	}(t.Context())
	return &rejected
}

// expectServiceBeside checks that a sender and the health check are served on new connections during a flood.
// A proxy that lets the flood keep its room rejects none of it, and serves nobody else.
func expectServiceBeside(t *testing.T, f flood, healthy sender, topic string) {
	rejected := f.start(t)
	healthy.client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	real.Until(t, patience, "a request of the flood to be rejected", func() bool { return rejected.Load() > 0 })
	real.Until(t, patience, "the memory of old requests", func() bool { return healthy.post("/topics/"+topic+"/raw", f.body).status == 200 })

	for range 10 {
		healthy.send(http.MethodGet, "/healthz", nil).expect(t, 200)
		healthy.post("/topics/"+topic+"/raw", f.body).expect(t, 200)
	}
}

// together runs subtests at once, however few tests may run in parallel. They mostly wait.
func together(t *testing.T, tests map[string]func(*testing.T)) {
	var running sync.WaitGroup
	for name, test := range tests {
		running.Go(func() { t.Run(name, test) })
	}
	running.Wait()
}

//tier:release runs a cluster for a rarer case
func TestTopicsWithoutALeaderDoNotStopTheProxy(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 3, fixture.With(real.PatientPeers))
	c.CreateTopicOn("healthy", []int32{1})
	c.CreateTopicOn("frozen", []int32{3})
	var offline []string
	for i := range 40 {
		offline = append(offline, fmt.Sprint("offline", i))
		c.CreateTopicOn(offline[i], []int32{2})
	}
	c.Node(2).Stop()
	c.Node(3).Freeze()
	defer c.Node(3).Thaw()

	tests := map[string]func(*testing.T){}
	for name, f := range map[string]flood{
		"an offline partition": {topics: offline[:1], body: "x", first: connectionLimit + 50, interval: 20 * time.Millisecond},
		"a frozen leader":      {topics: []string{"frozen"}, body: "x", first: connectionLimit + 50, interval: 20 * time.Millisecond},
		"many topics":          {topics: offline, body: strings.Repeat("x", 30_000), first: 250, interval: 100 * time.Millisecond},
		"the memory budget":    {topics: offline[:1], body: strings.Repeat("x", 900_000), first: 30, interval: 500 * time.Millisecond},
	} {
		tests[name] = func(t *testing.T) {
			f.proxy, _ = startProxy(t, c.Via(c.Node(1)).In(t), "")
			expectServiceBeside(t, f, f.proxy, "healthy")
		}
	}
	together(t, tests)
}

//tier:release runs a cluster for a rarer case
func TestAThrottledUserDoesNotStopTheProxy(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	c.CreateTopic("shared", 1)
	proxy, _ := startProxy(t, c.User, "--login")
	for _, user := range []string{"slow", "other"} {
		c.Run("users create " + user + " --produce shared --password-file " + fixture.PropertiesFile(t, password))
		real.Until(t, patience, "a first write", func() bool { return proxy.as(user, password).post("/topics/shared/raw", "").status == 200 })
	}
	c.Run("configs alter --user slow --add-config producer_byte_rate=2000")

	f := flood{proxy.as("slow", password), []string{"shared"}, strings.Repeat("x", 1000), connectionLimit + 50, 20 * time.Millisecond}
	expectServiceBeside(t, f, proxy.as("other", password), "shared")
}

func sendBurst(t *testing.T, proxy sender, topic string, requests int) (conns []net.Conn) {
	for range requests {
		conns = append(conns, dialAndSend(t, proxy, rawRequest(topic, "x")))
	}
	return conns
}

func countStatuses(conns []net.Conn) map[int]int {
	counts := map[int]int{}
	for _, conn := range conns {
		status := 0
		if response, err := http.ReadResponse(bufio.NewReader(conn), nil); err == nil {
			status = response.StatusCode
		}
		counts[status]++
	}
	return counts
}

func TestABurstIsStoredThroughAFailover(t *testing.T) {
	t.Parallel()
	const burst = 2000
	c := fixture.StartOn(t, fixture.Standalone, 3)
	c.CreateTopicOn("frozen", []int32{3, 1, 2})
	c.CreateTopicOn("killed", []int32{2, 1, 3})
	proxy, _ := startProxy(t, c.Via(c.Node(1)), "")
	expectStored := func(topic string) {
		t.Helper()
		if counts := countStatuses(sendBurst(t, proxy, topic, burst)); counts[200] != burst {
			t.Fatalf("statuses with a %s leader = %v, want %d of 200", topic, counts, burst)
		}
	}

	c.Node(3).Freeze()
	expectStored("frozen")
	c.Node(3).Thaw()
	c.AwaitISR("killed", 2, 3)

	c.Kill(c.Node(2))
	expectStored("killed")
	for _, topic := range []string{"frozen", "killed"} {
		expectRecords(t, c.User, topic, burst)
	}
}

package quota

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
)

var (
	start    = time.Unix(1e9, 0)
	window   = Window{11, time.Second}
	alice    = znode.EntityName{Name: "alice"}
	app      = znode.EntityName{Name: "app"}
	fallback = znode.EntityName{Default: true}
)

func setProduceRate(t *testing.T, m *Manager, e znode.ConfigEntity, rate int) {
	t.Helper()
	if err := m.Set(e, map[string]string{"producer_byte_rate": fmt.Sprint(rate), "SCRAM-SHA-256": "other"}); err != nil {
		t.Fatal(err)
	}
}

func TestPrecedenceAndSharing(t *testing.T) {
	m := NewManager(Options{Window: window, Defaults: map[Kind]float64{Produce: 1}})
	c := m.Client(nil, "User:alice", "app", start)
	if c.Meter(Produce).mu.Rate != 1 || c.Meter(Fetch) != nil {
		t.Error("the static default does not apply to its kind alone")
	}
	for i, level := range []struct { // from the lowest precedence to the highest
		entity                         znode.ConfigEntity
		sharedByUsers, sharedByClients bool
	}{
		{znode.ClientConfig(fallback), true, false},
		{znode.ClientConfig(app), true, false},
		{znode.UserConfig(fallback), false, true},
		{znode.UserClientConfig(fallback, fallback), false, false},
		{znode.UserClientConfig(fallback, app), false, false},
		{znode.UserConfig(alice), false, true},
		{znode.UserClientConfig(alice, fallback), false, false},
		{znode.UserClientConfig(alice, app), false, false},
	} {
		setProduceRate(t, m, level.entity, 100+i)
		c = m.Client(c, "User:alice", "app", start)
		meter := c.Meter(Produce)
		users := meter == m.Client(c, "User:bob", "app", start).Meter(Produce)
		clients := meter == m.Client(c, "User:alice", "other", start).Meter(Produce)
		if meter.mu.Rate != float64(100+i) || users != level.sharedByUsers || clients != level.sharedByClients {
			t.Errorf("%s: rate %v, shared by users %v, by clients %v", level.entity.Path(), meter.mu.Rate, users, clients)
		}
	}
}

func TestClientRunsAtItsQuotaAfterTheBurst(t *testing.T) {
	for _, size := range []float64{100, 16e3, 1e6, 50e6} {
		m, now := NewMeter(Produce, 1e6, window), start
		for range int(100e6 / size) {
			now = now.Add(m.Record(size, now))
		}
		if took := now.Sub(start).Seconds(); math.Abs(took-90) > 0.01 {
			t.Errorf("100 MB in requests of %v bytes took %v s, want 90", size, took)
		}
	}
}

func TestOnlyTheLastRequestsDebtOutlastsIdleWindows(t *testing.T) {
	for _, c := range []struct {
		kind       Kind
		last       float64
		idle, want time.Duration
	}{
		{Produce, 900e3, 30 * time.Second, 0},
		{Fetch, 900e3, 11 * time.Second, 0},
		{Produce, 900e3, 10 * time.Second, 340 * time.Second},
		{Produce, 5e6, 30 * time.Second, 20 * time.Second},
		{Mutation, 900e3, 30 * time.Second, 319 * time.Second}, // Kafka's has a token bucket too
	} {
		m := NewMeter(c.kind, 100e3, window)
		for range 39 {
			m.Record(900e3, start)
		}
		m.Record(c.last, start)
		m.Record(0, start.Add(c.idle/2)) // an empty response to a fetch

		if got, _ := m.Peek(start.Add(c.idle)); got != c.want {
			t.Errorf("%v, %v after a request of %v: delay = %v, want %v", c.kind, c.idle, c.last, got, c.want)
		}
	}
}

func TestSteadyClientsKeepToASharedQuota(t *testing.T) {
	const rate, requests = 100e3, 4000
	for _, size := range []float64{16e3, 900e3, 5e6} {
		m := NewMeter(Produce, rate, window)
		next := slices.Repeat([]time.Time{start}, 40)
		for range requests {
			now := next[0]
			m.Waited(now)
			next[0] = now.Add(m.Record(size, now))
			slices.SortFunc(next, time.Time.Compare)
		}

		if got := requests * size / next[0].Sub(start).Seconds(); got > 1.05*rate {
			t.Errorf("requests of %v bytes: rate = %.0f, want %v", size, got, rate)
		}
	}
}

func TestDelaysAreBounded(t *testing.T) {
	m := NewMeter(Request, 1, window)
	if d := m.Record(1e9, start); d != time.Second {
		t.Errorf("request delay %v, want one window", d)
	}
	if d, _ := m.Peek(start.Add(11 * time.Second)); d != 0 {
		t.Errorf("request delay %v after all windows have passed", d)
	}
	if d := NewMeter(Produce, 1e-300, window).Record(1e9, start); d != maxDelay {
		t.Errorf("produce delay %v", d)
	}
}

func TestChangingARateTakesEffectAtOnce(t *testing.T) {
	m := NewMeter(Produce, 1, window)
	m.Record(1e6, start)
	for _, rate := range []float64{1e6, 10} {
		m.SetRate(rate, start)
		if d, _ := m.Peek(start); d != 0 {
			t.Errorf("delay %v after a change to %v", d, rate)
		}
	}
}

func TestStateIsBounded(t *testing.T) {
	m := NewManager(Options{Window: window})
	setProduceRate(t, m, znode.ClientConfig(fallback), 1000)
	setProduceRate(t, m, znode.ClientConfig(app), 1000)
	record := func(id string, amount float64, now time.Time) time.Duration {
		return m.Client(nil, "User:alice", id, now).Meter(Produce).Record(amount, now)
	}
	debtor := strings.Repeat("x", 30000)
	record(debtor, 1e6, start)
	for i := range maxMeters + 1000 {
		record(fmt.Sprint(i), 100, start)
	}
	if len(m.mu.meters) > maxMeters+1 || record("new", 1, start) == 0 || record("app", 1, start) != 0 {
		t.Errorf("%d meters; excess clients must share a quota, and named ones keep theirs", len(m.mu.meters))
	}
	later := start.Add(5 * time.Minute)
	if record(debtor, 0, later) == 0 || len(m.mu.meters) != 1 {
		t.Errorf("%d meters; only the one in debt must remain", len(m.mu.meters))
	}
	if u := m.Usage(later); len(u) != 1 || len(u[0].ClientID) > maxNameLength || u[0].Throttle == 0 {
		t.Errorf("usage = %.300v, want one throttled client with a truncated id", u)
	}
}

func FuzzRate(f *testing.F) {
	for _, rate := range []string{"1024", "0", "-1", "NaN", "Infinity", "1.0E7", "5e-324", "", "fast"} {
		f.Add(rate, uint32(1<<20))
	}
	f.Fuzz(func(t *testing.T, rate string, amount uint32) {
		m := NewManager(Options{Window: window})
		setProduceRate(t, m, znode.UserConfig(alice), 7)
		err := m.Set(znode.UserConfig(alice), map[string]string{"producer_byte_rate": rate})
		meter := m.Client(nil, "User:alice", "", start).Meter(Produce)
		if d := meter.Record(float64(amount), start); d < 0 || d > maxDelay || err != nil && meter.mu.Rate != 7 {
			t.Errorf("delay %v, rate %v, error %v", d, meter.mu.Rate, err)
		}
	})
}

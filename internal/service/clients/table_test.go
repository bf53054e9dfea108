package clients

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/command"
)

var (
	epoch  = time.Unix(1e9, 0)
	viewer = command.Caller{MayDescribe: func(_ command.Resource, name string) bool { return name != "secret" }}
)

func TestStrangersDisplaceOnlyEachOtherAndAllExpire(t *testing.T) {
	var table Table
	table.Connect(Identity{ClientID: "connected"}, epoch)
	for i := range 2 * maxRecent {
		c := table.Connect(Identity{ClientID: fmt.Sprint(i)}, epoch)
		c.Count(1, 1, epoch)
		table.Disconnect(c, epoch)
	}
	for i := range 2 * maxRecent {
		c := table.Connect(Identity{ClientID: fmt.Sprint(i, strings.Repeat("x", 1000)), Unauthenticated: true}, epoch)
		c.FailLogin("unknown user", epoch)
		table.Disconnect(c, epoch)
	}

	unauthenticated := map[bool]int{}
	for _, r := range table.list(viewer, Selection{}, epoch) {
		unauthenticated[r.Unauthenticated]++
		if limit := maxText + len("..."); len(r.ClientID) > limit {
			t.Fatalf("length of a client id = %d, want at most %d", len(r.ClientID), limit)
		}
	}
	if got, want := unauthenticated[false], 1+maxRecent; got != want {
		t.Errorf("authenticated clients = %d, want %d", got, want)
	}
	if got := unauthenticated[true]; got != maxRecentUnauthenticated {
		t.Errorf("unauthenticated clients = %d, want %d", got, maxRecentUnauthenticated)
	}
	if left := table.list(viewer, Selection{}, epoch.Add(Retention)); len(left) != 1 {
		t.Errorf("clients after the retention = %d, want only the connected one", len(left))
	}
}

func TestRatesFollowTheRecentTraffic(t *testing.T) {
	var table Table
	c := table.Connect(Identity{}, epoch)
	now := epoch
	for _, want := range []int{1000, 50, 0} {
		for range 47 {
			c.Count(want, 2*want, now)
			now = now.Add(time.Second)
		}
		if r := c.report(now); r.BytesIn != int64(want) || r.BytesOut != int64(2*want) {
			t.Errorf("bytes a second = %d in and %d out, want %d and %d", r.BytesIn, r.BytesOut, want, 2*want)
		}
	}
}

func TestOverlappingThrottlesCountOnce(t *testing.T) {
	var table Table
	c := table.Connect(Identity{}, epoch)
	for _, at := range []time.Duration{0, 0, time.Second, time.Minute} {
		c.Throttle("Produce", 2*time.Second, epoch.Add(at))
	}
	if got := c.report(epoch).ThrottledMs; got != 5000 {
		t.Errorf("throttled = %d ms, want 5000", got)
	}
}

func TestAReportNamesOnlyWhatItsCallerMayDescribe(t *testing.T) {
	var table Table
	c := table.Connect(Identity{}, epoch)
	c.Deny("Read", command.Group, "secret", epoch)
	c.Deny("Read", command.Group, strings.Repeat("secret", 100), epoch)
	c.Reject(1, "INVALID_RECORD", "secret", epoch)
	c.Deny("Read", command.Topic, "orders", epoch)

	got := fmt.Sprint(table.list(viewer, Selection{Failing: true}, epoch))
	if strings.Contains(got, "secret") || !strings.Contains(got, "orders") {
		t.Errorf("report = %s, want orders as its only name", got)
	}
}

// BenchmarkCount is what the table adds to each request.
func BenchmarkCount(b *testing.B) {
	var table Table
	now := time.Now()
	c := table.Connect(Identity{}, now)
	for b.Loop() {
		c.Count(100, 50, now)
	}
}

func TestAGroupSelectsItsRecentClientsIfTheCallerMayDescribeIt(t *testing.T) {
	var table Table
	table.Connect(Identity{ClientID: "bystander"}, epoch)
	c := table.Connect(Identity{ClientID: "consumer"}, epoch)
	c.Count(1, 1, epoch)
	for i := range maxGroups {
		c.UseGroup(fmt.Sprint("group-", i), epoch)
	}
	c.UseGroup("group-0", epoch)
	c.UseGroup("secret", epoch)
	table.Disconnect(c, epoch)

	for group, want := range map[string]int{"group-0": 1, "group-1": 0, "group-2": 1, "secret": 0} {
		if got := table.list(viewer, Selection{Group: group}, epoch.Add(time.Minute)); len(got) != want {
			t.Errorf("clients of %s = %+v, want %d", group, got, want)
		}
	}
}

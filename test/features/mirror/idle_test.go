//go:build interop && release

package mirror

import (
	"fmt"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The window is the longest interval at which a link reads anything again.
func TestAnIdleLinkCostsLittle(t *testing.T) {
	const (
		topics = 2000
		groups = 1000
		window = 10 * time.Minute
	)
	t.Parallel()
	from, _ := single(t)
	var names []string
	for i := range topics {
		names = append(names, fmt.Sprint("topic-", i))
	}
	created, err := from.SharedAdmin().CreateTopics(from.Context(), 1, 1, nil, names...)
	fixture.Check(t, err)
	fixture.Check(t, created.Error())
	for i := range groups {
		commit(from, fmt.Sprint("group-", i), names[i], 0)
	}
	counter := startCounter(t, from)
	to, _ := single(t)
	to.Succeeds("mirror create --name idle --topics .* --source " + counter.address.String())
	to.AwaitCommitted(fmt.Sprint("group-", groups-1), names[groups-1], 0)
	awaitSuccess(to, "mirror status")

	requests := counter.requests.Load()
	bytes := counter.bytes.Load()
	<-time.After(window)
	perSecond := float64(counter.requests.Load()-requests) / window.Seconds()
	gigabytesPerDay := float64(counter.bytes.Load()-bytes) / 1e9 * 24 / window.Hours()
	t.Logf("%.1f requests a second, %.2f GB a day", perSecond, gigabytesPerDay)
	if perSecond >= 10 || gigabytesPerDay >= 2 {
		t.Error("the goal is under 10 requests a second and 2 GB a day")
	}
	to.Succeeds("mirror status", fmt.Sprint(topics, " topics"))
}

// The window has three readings of the configs.
func TestASmallIdleLinkCostsLittle(t *testing.T) {
	const window = time.Minute
	t.Parallel()
	from, _ := single(t)
	for i := range 50 {
		from.CreateTopic(fmt.Sprint("topic-", i), 1)
	}
	for i := range 10 {
		commit(from, fmt.Sprint("group-", i), fmt.Sprint("topic-", i), 0)
	}
	counter := startCounter(t, from)
	to, _ := single(t)
	to.Succeeds("mirror create --name idle --topics .* --source " + counter.address.String())
	awaitSuccess(to, "mirror status")

	bytes := counter.bytes.Load()
	<-time.After(window)
	gigabytesPerDay := float64(counter.bytes.Load()-bytes) / 1e9 * 24 / window.Hours()
	t.Logf("%.2f GB a day", gigabytesPerDay)
	if gigabytesPerDay >= 1 {
		t.Error("the goal is under 1 GB a day")
	}
}

func TestAnIdleConsistentLinkSendsFewRequests(t *testing.T) {
	const window = time.Minute
	t.Parallel()
	from, _ := single(t, "mirror.cut.interval.ms=2000")
	from.CreateTopic("t", 1204)
	writeBatches(from, "t", "a")
	commit(from, "g", "t", 1)
	counter := startCounter(t, from)
	to, _ := single(t)
	to.Succeeds("mirror create --consistent --name idle --topics t --source " + counter.address.String())
	to.AwaitCommitted("g", "t", 1)
	awaitSuccess(to, "mirror status")

	requests := counter.requests.Load()
	<-time.After(window)
	perSecond := float64(counter.requests.Load()-requests) / window.Seconds()
	t.Logf("%.1f requests a second", perSecond)
	if perSecond > 3 {
		t.Error("the goal is at most 3 requests a second")
	}
}

// startCounter returns a front that serves all APIs of a single broker.
func startCounter(t *testing.T, from fixture.User) *front {
	served, err := kmsg.NewPtrApiVersionsRequest().RequestWith(from.Context(), from.SharedAdmin().Raw)
	fixture.Check(t, err)
	versions := map[kmsg.Key]int16{}
	for _, api := range served.ApiKeys {
		if kmsg.RequestForKey(api.ApiKey) != nil && api.ApiKey != int16(kmsg.ApiVersions) {
			versions[kmsg.Key(api.ApiKey)] = api.MaxVersion
		}
	}
	return startFront(t, vendor{versions: versions, ownConfigs: true}, from.Bootstrap)
}

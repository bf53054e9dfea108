//go:build interop && release

package tier

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// behindDelay returns the properties of a store whose every response is delayed.
func behindDelay(t *testing.T, properties []string, delay time.Duration) []string {
	i := slices.IndexFunc(properties, func(p string) bool { return strings.Contains(p, "endpoint.url=") })
	key, address, _ := strings.Cut(properties[i], "=")
	target, err := url.Parse(address)
	fixture.Check(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		<-time.After(delay)
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return slices.Replace(properties, i, i+1, key+"="+server.URL)
}

func TestAResetByTimeFindsEveryPartitionInASlowStore(t *testing.T) {
	const partitions = 100
	store := behindDelay(t, real.StartS3(t).Properties("rsm.config."), 60*time.Millisecond)
	c := fixture.Start(t, 1, fixture.With(tiering...), fixture.With(store...))
	c.Run(fmt.Sprint("topics create --topic events --config remote.storage.enable=true --config retention.ms=-1 ",
		"--config local.retention.ms=1 --config segment.ms=1000 --partitions ", partitions))
	client := c.Client()
	for _, year := range []int{2019, 2021, 2023} {
		var records []*kgo.Record
		for partition := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: "events", Partition: partition, Timestamp: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)})
		}
		fixture.Check(t, client.ProduceSync(c.Context(), records...).FirstErr())
	}
	real.Until(t, 5*time.Minute, "the second record of each partition to be remote only", func() bool {
		local, err := c.Admin().ListLocalLogStartOffsets(c.Context(), "events")
		for _, start := range local["events"] {
			if start.Err != nil || start.Offset < 2 {
				return false
			}
		}
		return err == nil && len(local["events"]) == partitions
	})
	c.Node(1).Stop() // empties the cache
	c.Start(c.Nodes...)

	c.Await("consumer-groups --group late --topic events --reset-offsets --to-datetime 2020-01-01T00:00:00.000 --execute", "NEW-OFFSET")
	committed, err := c.Admin().FetchOffsets(c.Context(), "late")
	fixture.Check(t, err)
	for partition := range int32(partitions) {
		if offset, ok := committed.Lookup("events", partition); !ok || offset.At != 1 {
			t.Errorf("committed offset of partition %d = %+v, want 1", partition, offset)
		}
	}
}

//go:build interop

package backup

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// Each partition has one chunk, so nothing is read ahead.
//
//tier:release counts the readers of a large restore
func TestEachOfFourBrokersRestoresWithFourReaders(t *testing.T) {
	t.Parallel()
	const partitions, readers = 32, 4 * 4
	var downloads atomic.Int32
	released := make(chan struct{})
	store := real.StartS3(t).Behind(func(r *http.Request) int {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/topics/") {
			downloads.Add(1)
			select {
			case <-released:
			case <-t.Context().Done():
			}
		}
		return 0
	})

	properties := append(store.Properties("backup."), secret, "backup.verify.bytes.per.day=0")
	c := fixture.StartOn(t, fixture.Embedded, 4, fixture.With(small(properties...)...))
	c.AwaitLiveBrokers(4)
	c.CreateTopic("t", partitions)
	client := c.Client()
	for partition := range int32(partitions) {
		c.Send(client, "t", partition, "a=1")
	}
	takeSnapshot(c.User)

	restore := real.Start(t, "restore", c.Command("restore --topic t --as again"))
	restore.UntilRunning(time.Minute, "all readers download at once", func() bool { return downloads.Load() >= readers })
	close(released)
	fixture.Equal(t, c.Read("again", partitions-1), "0:a=1")
}

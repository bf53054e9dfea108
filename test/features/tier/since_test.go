//go:build interop

package tier

import (
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release runs a cluster for a rarer case
func TestASearchForRecentRecordsDownloadsNothing(t *testing.T) {
	t.Parallel()
	b := start(t, 1, "rsm.config.storage.root="+t.TempDir())
	u := fixture.UserOf(t, b.Addr)
	u.Run("topics create events --config remote.storage.enable=true --config retention.ms=-1 " +
		"--config local.retention.ms=3600000 --config segment.ms=3600000")

	// The recent record is a segment's age after the old one, and so begins a new segment.
	k := u.Client()
	u.SendRecords(k, &kgo.Record{Topic: "events", Value: []byte("old"), Timestamp: time.Now().Add(-3 * time.Hour)})
	u.SendRecords(k, &kgo.Record{Topic: "events", Value: []byte("recent")})
	real.Until(t, time.Minute, "the old record is only remote", func() bool { return b.firstSegment("events-0") == 1 })

	const downloaded = "barnabas_tier_downloaded_bytes_total"
	before := b.metric(t, downloaded)
	fixture.Equal(t, strings.Fields(u.Run("consume events --since 1h")), "recent")
	if got := b.metric(t, downloaded) - before; got != 0 {
		t.Errorf("downloaded bytes = %v, want 0", got)
	}
}

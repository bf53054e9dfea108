//go:build interop

package tools

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	reading "barnabas/internal/operation/records"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestConsumeReportsRecordsWithoutATimestamp(t *testing.T) {
	t.Parallel()
	const warning = "have no timestamp"
	c := fixture.Single(t)
	c.CreateTopic("t", 4)
	old := c.Client(kgo.MaxVersions(kversion.V0_9_0()), kgo.DisableIdempotentWrite())
	current := c.Client()
	for partition, producers := range [][]*kgo.Client{{old, old}, {current, old}, {old, current}, {current}} {
		for _, k := range producers {
			c.Send(k, "t", int32(partition), "k=v")
		}
	}

	for _, partition := range []string{"0", "1", "2"} {
		c.Succeeds("consume t --since 1h -p "+partition, warning, "of partition "+partition, "left out", "LogAppendTime")
	}
	for _, options := range []string{"--until 1h", "--last 2"} {
		c.Succeeds("consume t "+options, warning, "count as the oldest")
	}
	for _, options := range []string{"-p 3 --since 1h", "-p 3 --since now", "-p 0 --last 1"} {
		fixture.Lacks(t, c.Succeeds("consume t "+options), warning)
	}
	fixture.Lacks(t, c.Succeeds("consume t -v", "NO_TIMESTAMP"), "1969-", warning)

	t.Run("the search for skipped ones needs no lookup of the local start", func(t *testing.T) {
		u := c.In(t)
		query := reading.Query{Topic: "t", Partitions: []int32{0}, Patience: time.Minute,
			Since: time.Now().Add(-time.Hour)}
		beforeTiering := u.Client(append(reading.ClientOptions(), kgo.MaxVersions(kversion.V2_8_0()))...)

		var sink warningSink
		fixture.Check(t, query.Run(u.Context(), beforeTiering, &sink))
		fixture.Contains(t, strings.Join(sink.warnings, "\n"), warning)
	})

	t.Run("a query that follows checks only the records that it reads", func(t *testing.T) {
		u := c.In(t)
		u.CreateTopic("followed", 1)
		u.Send(old, "followed", 0, "k=skipped")
		u.Send(current, "followed", 0, "k=first")
		p := real.Start(t, "consume", u.Command("consume followed --since 1h --follow"))
		p.UntilRunning(time.Minute, "the first record", func() bool { return strings.Contains(p.Output(), "first") })

		u.Send(old, "followed", 0, "k=later")
		p.UntilRunning(time.Minute, "the warning", func() bool { return strings.Contains(p.Output(), warning) })
		fixture.Contains(t, p.Output(), "as at offset 2 ")
	})

	t.Run("the search for skipped ones ends at a large batch", func(t *testing.T) {
		u := c.In(t)
		u.CreateTopic("large", 8)
		uncompressed := u.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for partition := range int32(8) {
			u.Send(uncompressed, "large", partition, "k="+strings.Repeat("v", 100_000))
		}

		var fetches atomic.Int32
		counting := raw.Intercept(func(key kmsg.Key, _ []byte) error {
			if key == kmsg.Fetch {
				fetches.Add(1)
			}
			return nil
		})
		query := reading.Query{Topic: "large", Patience: time.Minute,
			Since: time.Now().Add(time.Hour)}
		fixture.Check(t, query.Run(u.Context(), u.Client(append(reading.ClientOptions(), counting)...), &warningSink{}))
		if got := fetches.Load(); got != 1 {
			t.Errorf("fetches = %d, want 1", got)
		}
	})
}

// warningSink discards the records.
type warningSink struct{ warnings []string }

func (*warningSink) Record(reading.Record) error { return nil }
func (*warningSink) Progress(_, _ int64)         {}
func (s *warningSink) Warning(text string)       { s.warnings = append(s.warnings, text) }

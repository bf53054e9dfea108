package records_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/operation/records"
	"barnabas/internal/schema"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// collector is a Sink that keeps the keys. onRecord may change the cluster in the middle of a query.
type collector struct {
	keys, warnings []string
	onRecord       func(key string) error
}

func (c *collector) Record(r records.Record) error {
	c.keys = append(c.keys, string(r.Key))
	if c.onRecord == nil {
		return nil
	}
	return c.onRecord(string(r.Key))
}

func (c *collector) Progress(int64, int64)  {}
func (c *collector) Warning(message string) { c.warnings = append(c.warnings, message) }

func TestQueries(t *testing.T) {
	cluster := barnabastest.Start(t,
		barnabastest.WithTopic("times", 2), barnabastest.WithTopic("transactions", 1),
		barnabastest.WithTopic("large", 1), barnabastest.WithTopic("live", 1))
	u := fixture.UserOf(t, cluster.Addrs()[0])
	k := u.Client(records.ClientOptions()...)
	run := func(t *testing.T, q records.Query, sink *collector) *collector {
		t.Helper()
		q.Patience = time.Minute
		q.CommittedOnly = true
		if err := q.Run(u.Context(), k, sink); err != nil && !errors.Is(err, io.ErrClosedPipe) {
			t.Fatal(err)
		}
		return sink
	}

	t.Run("select by time, count and filter, although timestamps are out of order", func(t *testing.T) {
		u := fixture.UserOf(t, u.Bootstrap)
		start := time.Now().Add(-time.Hour).Truncate(time.Second)
		at := func(minute int) time.Time { return start.Add(time.Duration(minute) * time.Minute) }
		for partition, minutes := range [][]int{{1, 9, 3, 5}, {2, 4, 6}} {
			for _, m := range minutes {
				r := &kgo.Record{Topic: "times", Partition: int32(partition), Timestamp: at(m), Key: fmt.Append(nil, m)}
				fixture.Check(t, k.ProduceSync(u.Context(), r).FirstErr())
			}
		}
		for want, q := range map[string]records.Query{
			"1 9 3 5 2 4 6": {},
			"2 4 6":         {Partitions: []int32{1}},
			"9 5 6":         {Last: new(3)},
			"9 3":           {Partitions: []int32{0}, Offsets: &records.OffsetRange{First: 1, Last: 2}},
			"3 2 4":         {Selection: records.Selection{Since: at(2), Until: at(5)}},
			"2 3":           {Last: new(2), Selection: records.Selection{Filter: schema.NewFilter("key < 4", false)}},
			"":              {Selection: records.Selection{Since: at(10)}},
		} {
			q.Topic = "times"
			fixture.Equal(t, run(t, q, &collector{}).keys, strings.Fields(want)...)
		}
	})

	t.Run("leave out aborted and open records", func(t *testing.T) {
		u := fixture.UserOf(t, u.Bootstrap)
		producer := u.Client(kgo.TransactionalID("x"))
		for _, outcome := range []string{"committed", "aborted", "open"} {
			fixture.Check(t, producer.BeginTransaction())
			u.Send(producer, "transactions", 0, slices.Repeat([]string{outcome}, 20)...)
			if outcome != "open" {
				fixture.Check(t, producer.EndTransaction(u.Context(), outcome == "committed"))
			}
		}
		all := run(t, records.Query{Topic: "transactions"}, &collector{})
		fixture.Equal(t, all.keys, slices.Repeat([]string{"committed"}, 20)...)
		fixture.Equal(t, all.warnings, "An open transaction holds back the last 20 offsets of transactions.")
		fixture.Equal(t, run(t, records.Query{Topic: "transactions", Last: new(1)}, &collector{}).keys, "committed")
	})

	t.Run("name what is deleted under them", func(t *testing.T) {
		u := fixture.UserOf(t, u.Bootstrap)
		for _, key := range []string{"a=", "b=", "c="} { // one in each fetch
			u.Send(k, "large", 0, key+strings.Repeat("x", 400<<10))
		}
		got := run(t, records.Query{Topic: "large"}, &collector{onRecord: func(string) error {
			u.DeleteRecords("large", 0, 2)
			return nil
		}})
		fixture.Equal(t, got.keys, "a", "c")
		fixture.Contains(t, fmt.Sprint(got.warnings), "large-0 below offset 2 were deleted")
	})

	t.Run("follow across a restart and into a new partition", func(t *testing.T) {
		u := fixture.UserOf(t, u.Bootstrap)
		u.Produce("live", "old", "last")
		got := run(t, records.Query{Topic: "live", Last: new(1), Follow: true}, &collector{onRecord: func(key string) error {
			switch key {
			case "last":
				id := cluster.Leader("live", 0)
				cluster.Stop(id)
				cluster.Restart(id)
				u.Produce("live", "restarted")
			case "restarted":
				_, err := u.Admin().CreatePartitions(u.Context(), 1, "live")
				fixture.Check(t, err)
				real.Until(t, time.Minute, "the new partition", func() bool {
					listed, _ := kadm.NewClient(k).ListTopics(t.Context(), "live")
					return len(listed["live"].Partitions) == 2
				})
				u.Send(u.Client(), "live", 1, "added")
			default:
				return io.ErrClosedPipe
			}
			return nil
		}})
		fixture.Equal(t, got.keys, "last", "restarted", "added")
	})
}

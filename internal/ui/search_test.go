package ui

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transaction markers leave gaps in the offsets, and the timestamps are unordered.
func TestPagesHoldEveryMatchOnceAndInOffsetOrder(t *testing.T) {
	seed := testseed.New(t)
	random := rand.New(rand.NewPCG(seed, 0))
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 4)), kgo.TransactionalID("x"))
	var all []*kgo.Record
	for range 5 {
		batch := make([]*kgo.Record, 1+random.IntN(250))
		for i := range batch {
			batch[i] = &kgo.Record{Topic: "t", Partition: random.Int32N(3), Value: fmt.Append(nil, random.IntN(100)), Timestamp: time.Now().Add(-time.Duration(random.IntN(60)) * time.Second)}
		}
		must(t, k.BeginTransaction(), k.ProduceSync(t.Context(), batch...).FirstErr(), k.EndTransaction(t.Context(), kgo.TryCommit))
		all = append(all, batch...)
	}
	for _, filter := range []string{"", "7", "absent"} {
		for from, first := range map[string]int64{"newest": 0, "oldest": 0, "offset&at=30": 30} {
			got, want := [4][]int64{}, [4][]int64{}
			for _, r := range all {
				if r.Offset >= first && strings.Contains(string(r.Value), filter) {
					want[r.Partition] = append(want[r.Partition], r.Offset)
				}
			}
			for cursor, more := "", true; more; more = cursor != "" {
				page := get[search](t, s, "records?name=t&from="+from+"&filter="+filter+"&cursor="+cursor)
				for _, r := range page.Records {
					if from == "newest" {
						got[r.Partition] = slices.Insert(got[r.Partition], 0, r.Offset)
					} else {
						got[r.Partition] = append(got[r.Partition], r.Offset)
					}
				}
				cursor = page.Cursor
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("from %s with filter %q:\ngot  %v\nwant %v", from, filter, got, want)
			}
		}
	}
}

// Each broker leads one partition, which has no other replica. So the page after the kill cannot read it.
func TestPagesHoldEveryRecordOnceAcrossTheDeathOfALeader(t *testing.T) {
	const perPartition, victim = 2 * pageSize, 1
	c := barnabastest.Start(t, barnabastest.WithBrokers(2))
	s, k := serveCluster(t, c, kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(10*time.Millisecond))
	_, err := kadm.NewClient(k).CreateTopic(t.Context(), 2, 1, nil, "t")
	must(t, err)
	var all []*kgo.Record
	for i := range int32(2 * perPartition) {
		all = append(all, &kgo.Record{Topic: "t", Partition: i % 2})
	}
	must(t, k.ProduceSync(t.Context(), all...).FirstErr())

	for _, outage := range []struct {
		from        string
		page        int
		firstOffset int
	}{{"newest", 0, 0}, {"newest", 1, 0}, {"oldest", 0, 0}, {"offset&at=30", 0, 30}} {
		seen := map[[2]int64]int{}
		for n, cursor := 0, ""; n == 0 || cursor != ""; n++ {
			if n == outage.page {
				c.Kill(victim)
			}
			page := get[search](t, s, "records?name=t&from="+outage.from+"&cursor="+cursor)
			if n == outage.page {
				if len(page.Warnings) != 1 {
					t.Errorf("%+v: warnings during the outage = %q, want one", outage, page.Warnings)
				}
				c.Restart(victim)
			}

			for _, r := range page.Records {
				seen[[2]int64{int64(r.Partition), r.Offset}]++
			}
			cursor = page.Cursor
		}

		want := 2 * (perPartition - outage.firstOffset)
		if most := slices.Max(slices.Collect(maps.Values(seen))); len(seen) != want || most != 1 {
			t.Errorf("%+v: the pages have %d records, one of them %d times; want %d, each once", outage, len(seen), most, want)
		}
	}
}

func TestAStrayTimestampHidesNoRecordOfItsPartition(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 2)))
	now := time.Now()
	var all []*kgo.Record
	// Partition 1 has the oldest record at offset 1, and the newest at offset 2.
	for partition, ages := range [][]time.Duration{slices.Repeat([]time.Duration{5}, pageSize), {2, 9, 1, 8}} {
		for _, age := range ages {
			all = append(all, &kgo.Record{Topic: "t", Partition: int32(partition), Timestamp: now.Add(-age * time.Minute)})
		}
	}
	must(t, k.ProduceSync(t.Context(), all...).FirstErr())
	for from, offset := range map[string]int64{"oldest": 1, "newest": 2} {
		page := get[search](t, s, "records?name=t&from="+from)
		if !slices.ContainsFunc(page.Records, func(r recordView) bool { return r.Partition == 1 && r.Offset == offset }) {
			t.Errorf("the first page lacks the %s record", from)
		}
	}
}

func TestTailCountsWhatItSkips(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 2)))
	var page search
	for _, n := range []int{3, 0, 2000, 1} {
		for i := range n {
			k.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: int32(i % 2)}, nil)
		}
		must(t, k.Flush(t.Context()))
		page = get[search](t, s, "records?name=t&after="+page.Ends)
		if shown := len(page.Records); shown != min(n, pageSize) || shown+int(page.Remaining) != n || page.Scanned > 4*pageSize {
			t.Errorf("%d new records: %d shown, %d skipped, %d scanned", n, shown, page.Remaining, page.Scanned)
		}
	}
}

// fetchlessConn fails each Fetch request while isDown is set, as a leader does that has died since it listed its offsets.
type fetchlessConn struct {
	net.Conn
	isDown *atomic.Bool
}

func (c fetchlessConn) Write(request []byte) (int, error) {
	if c.isDown.Load() && kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.Fetch {
		return 0, errors.New("the leader has died")
	}
	return c.Conn.Write(request)
}

func TestTailGetsTheRecordsOfAFailedFetchWithItsNextRequest(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 1)))
	var isDown atomic.Bool
	s.own.connector.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return fetchlessConn{c, &isDown}, nil
	}
	must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"}).FirstErr())

	isDown.Store(true)
	page := get[search](t, s, "records?name=t&live=1&after=0.1")
	if len(page.Warnings) != 1 || page.Remaining != 0 {
		t.Errorf("the failed page has the warnings %q and skips %d offsets, want one warning and 0", page.Warnings, page.Remaining)
	}
	isDown.Store(false)
	if page = get[search](t, s, "records?name=t&live=1&after="+page.Ends); len(page.Records) != 1 {
		t.Errorf("the next page has %d records, want 1", len(page.Records))
	}
}

func TestLargeRecordIsTruncatedExceptInADownload(t *testing.T) {
	s, k := serveCluster(t, barnabastest.Start(t, barnabastest.WithTopic("t", 1)), kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := strings.Repeat("€", 300_000)
	must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value), Headers: make([]kgo.RecordHeader, 20_000)}).FirstErr())
	for endpoint, limit := range map[string]int{"records": 4 * previewBytes, "record": 2 * detailBytes} {
		if _, body := call(t, s, "api/"+endpoint+"?name=t&offset=0", ""); len(body) > limit || !strings.Contains(body, `€","binary":false,"size":900000,"truncated":true`) {
			t.Errorf("%s: response has %d bytes, want at most %d and a truncated value: %.500s", endpoint, len(body), limit, body)
		}
	}
	if _, body := call(t, s, "api/value?name=t&offset=0", ""); body != value {
		t.Errorf("downloaded %d bytes", len(body))
	}
}

package ui

import (
	"bytes"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// sendAgainBody names a record as the browser does.
func sendAgainBody(r *kgo.Record) string {
	return fmt.Sprintf(`{"name":%q,"partition":%d,"offset":%d,"time":%d}`, r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli())
}

func endOffset(t *testing.T, k *kgo.Client, topic string, partition int32) int64 {
	t.Helper()
	ends, err := kadm.NewClient(k).ListEndOffsets(t.Context(), topic)
	must(t, err, ends.Error())
	return ends[topic][partition].Offset
}

func TestARecordIsSentAgainWithItsStoredBytesAndANewTimestamp(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("t", 3), barnabastest.WithTopicConfig("t", "retention.ms", "-1"))
	s, k := serveCluster(t, c, kgo.ProducerBatchMaxBytes(8<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	originals := []*kgo.Record{
		{Key: nil, Value: []byte{}},
		{Key: []byte{}, Value: nil},
		{Key: []byte("k"), Value: []byte("\x00\x00\x00\x00\x07\xff"), Headers: []kgo.RecordHeader{
			{Key: "b", Value: nil}, {Key: "a", Value: []byte{}}, {Key: "b", Value: []byte{0xfe}}, {Key: "", Value: []byte("x")}}},
		// It is more than the browser sees or could send, and fits the topic only if it is compressed.
		{Key: []byte("large"), Value: bytes.Repeat([]byte("abc"), 2<<20)},
	}
	for _, r := range originals {
		r.Topic, r.Partition, r.Timestamp = "t", 2, time.Now().Add(-48*time.Hour)
		must(t, k.ProduceSync(t.Context(), r).FirstErr())
	}

	began := time.Now().Truncate(time.Millisecond)
	for i, r := range originals {
		post(t, s, "send-again", sendAgainBody(r), http.StatusOK, fmt.Sprintf("partition 2 at offset %d.", len(originals)+i))
	}

	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumeTopics("t"))
	must(t, err)
	defer consumer.Close()
	var stored []*kgo.Record
	for len(stored) < 2*len(originals) {
		fetches := consumer.PollFetches(t.Context())
		must(t, fetches.Err())
		stored = append(stored, fetches.Records()...)
	}
	for i, want := range originals {
		got := stored[len(originals)+i]
		sameHeaders := len(got.Headers)+len(want.Headers) == 0 || reflect.DeepEqual(got.Headers, want.Headers)
		if !reflect.DeepEqual([][]byte{got.Key, got.Value}, [][]byte{want.Key, want.Value}) || !sameHeaders {
			t.Errorf("copy %d = %#.20v %#.20v %#v, want %#.20v %#.20v %#v", i, got.Key, got.Value, got.Headers, want.Key, want.Value, want.Headers)
		}
		if got.Partition != 2 || got.Timestamp.Before(began) {
			t.Errorf("copy %d is in partition %d with the time %v, want 2 and %v or later", i, got.Partition, got.Timestamp, began)
		}
	}
}

func TestOnlyACommittedRecordIsSentAgain(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("t", 1))
	s, k := serveCluster(t, c, kgo.TransactionalID("first"))
	_, other := serveCluster(t, c, kgo.TransactionalID("second"))
	begin := func(k *kgo.Client) *kgo.Record {
		r := &kgo.Record{Topic: "t", Value: []byte("v")}
		must(t, k.BeginTransaction(), k.ProduceSync(t.Context(), r).FirstErr())
		return r
	}
	end := func(k *kgo.Client, how kgo.TransactionEndTry, r *kgo.Record) {
		must(t, k.EndTransaction(t.Context(), how))
		real.Until(t, time.Minute, "the marker is written", func() bool { return endOffset(t, k, "t", 0) == r.Offset+2 })
	}

	committed := begin(k)
	end(k, kgo.TryCommit, committed)
	aborted := begin(k)
	end(k, kgo.TryAbort, aborted)
	open := begin(k)
	abortedBehindOpen := begin(other)
	end(other, kgo.TryAbort, abortedBehindOpen)

	marker, replaced := *committed, *committed
	marker.Offset++
	replaced.Timestamp = replaced.Timestamp.Add(-time.Second)
	post(t, s, "send-again", sendAgainBody(aborted), http.StatusBadRequest, "was aborted")
	post(t, s, "send-again", sendAgainBody(open), http.StatusBadRequest, "not known to have committed")
	post(t, s, "send-again", sendAgainBody(abortedBehindOpen), http.StatusBadRequest, "not known to have committed")
	post(t, s, "send-again", sendAgainBody(&marker), http.StatusNotFound, "no record")
	post(t, s, "send-again", sendAgainBody(&replaced), http.StatusConflict, "Another record")

	// None of those has appended anything.
	post(t, s, "send-again", sendAgainBody(committed), http.StatusOK, fmt.Sprintf("at offset %d.", abortedBehindOpen.Offset+2))
}

func TestSendingAgainNeedsWritesAndTheACLsToReadAndWrite(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("Read", 1), barnabastest.WithTopic("Write", 1),
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("allow.everyone.if.no.acl.found", "true"))
	s, k := serveCluster(t, c)
	readOnly := serve(t, Options{Bootstrap: c.Addrs()[0]})

	for topic, denied := range map[string]kadm.ACLOperation{"Read": kadm.OpRead, "Write": kadm.OpWrite} {
		r := &kgo.Record{Topic: topic}
		must(t, k.ProduceSync(t.Context(), r).FirstErr())
		post(t, readOnly, "send-again", sendAgainBody(r), http.StatusForbidden, "read-only")

		deny(t, k, kadm.NewACLs().Topics(topic).Operations(denied))
		real.Until(t, time.Minute, "the broker has the ACL", func() bool {
			_, body := call(t, s, "api/acls?q="+topic, "")
			return strings.Contains(body, "DENY")
		})
		post(t, s, "send-again", sendAgainBody(r), http.StatusForbidden, "barnabas acls add")
		if got := endOffset(t, k, topic, 0); got != 1 {
			t.Errorf("without %s, the end offset = %d, want 1", topic, got)
		}
	}
}

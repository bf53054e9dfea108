//go:build interop

package metrics

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

// broker is a Barnabas broker with an HTTP endpoint.
type broker struct {
	*real.BarnabasBroker
	http string // host:port
}

func startBroker(t testing.TB, id int, properties ...string) broker {
	t.Helper()
	addr := "127.0.0.1:" + real.FreePort(t)
	b := broker{real.Barnabas(t, id, append([]string{"http.listen=" + addr}, properties...)...), addr}
	awaitStatus(t, addr+"/readyz", http.StatusOK)
	return b
}

var client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{}}

// get returns status 0 and the error if there is no response.
func get(url string) (status int, body string) {
	response, err := client.Get("http://" + url)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(data)
}

// eventually polls until check reports no problem, and fails with the last one.
func eventually(t testing.TB, check func() (problem string)) {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(90 * time.Second); ; <-tick.C {
		problem := check()
		if problem == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out: %s", problem)
		}
	}
}

func unless(ok bool, format string, args ...any) string {
	if ok {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

func awaitStatus(t testing.TB, url string, want int) (body string) {
	t.Helper()
	eventually(t, func() string {
		var status int
		status, body = get(url)
		return unless(status == want, "%s: status %d, want %d: %s", url, status, want, body)
	})
	return body
}

// page maps series, written with sorted labels, to their values.
type page map[string]float64

var label = regexp.MustCompile(`^([a-zA-Z_]\w*="(?:[^"\\]|\\["n\\])*"),?`)

// scrape fails the test on a malformed or repeated sample.
func scrape(t testing.TB, addr string) page {
	t.Helper()
	status, body := get(addr + "/metrics")
	if status != http.StatusOK {
		t.Fatalf("scrape of %s: status %d: %s", addr, status, body)
	}
	p := page{}
	for line := range strings.Lines(body) {
		if line[0] == '#' {
			continue
		}
		space := max(0, strings.LastIndexByte(line, ' '))
		value, err := strconv.ParseFloat(strings.TrimSpace(line[space:]), 64)
		series, rest, hasLabels := strings.Cut(line[:space], "{")
		var labels []string
		for m := label.FindStringSubmatch(rest); m != nil; m = label.FindStringSubmatch(rest) {
			labels, rest = append(labels, m[1]), rest[len(m[0]):]
		}
		if slices.Sort(labels); hasLabels {
			series += "{" + strings.Join(labels, ",") + "}"
		}
		if _, repeated := p[series]; repeated || err != nil || hasLabels && rest != "}" || !utf8.ValidString(line) {
			t.Fatalf("malformed or repeated sample %q", line)
		}
		p[series] = value
	}
	return p
}

func (p page) containing(text string) (series []string) {
	for s := range p {
		if strings.Contains(s, text) {
			series = append(series, s)
		}
	}
	return series
}

// awaitValues waits until an endpoint has these samples, and returns that page.
func awaitValues(t testing.TB, addr string, want page) (got page) {
	t.Helper()
	eventually(t, func() (problems string) {
		got = scrape(t, addr)
		for series, value := range want {
			actual, ok := got[series]
			problems += unless(ok && actual == value, "%s is %v (present: %v), want %v\n", series, actual, ok, value)
		}
		return problems
	})
	return got
}

func readFile(t testing.TB, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func writeFile(t testing.TB, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// createTopic creates a topic of one partition and waits for its leader. addrs
// are brokers 1, 2 and so on; the first is the controller. Configs are name=value.
func createTopic(t testing.TB, addrs []string, name string, replicas []int32, configs ...string) {
	t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	created := raw.Ask[*kmsg.CreateTopicsResponse](t, addrs[0], &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 30000, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
	if code := created.Topics[0].ErrorCode; code != 0 {
		t.Fatalf("creating topic %s: error code = %d, want 0", name, code)
	}
	for _, addr := range addrs { // a broker gets LeaderAndIsr before the metadata
		real.Until(t, time.Minute, "metadata of "+name, func() bool {
			m := raw.Ask[*kmsg.MetadataResponse](t, addr, &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
			return len(m.Topics[0].Partitions) == 1 && m.Topics[0].Partitions[0].Leader == replicas[0]
		})
	}
}

// batch returns a record batch with n values of a size.
func batch(n, size int) []byte {
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{Magic: 2, LastOffsetDelta: int32(n - 1), NumRecords: int32(n), FirstTimestamp: now, MaxTimestamp: now,
		PartitionLeaderEpoch: -1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}
	for i := range n {
		r := kmsg.Record{OffsetDelta: int32(i), Value: make([]byte, size)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	b.Length = int32(len(b.AppendTo(nil)) - 12)
	set := b.AppendTo(nil)
	record.Batch(set).UpdateCRC()
	return set
}

func produce(t testing.TB, addr, topic string, records int) {
	t.Helper()
	if code := raw.Ask[*kmsg.ProduceResponse](t, addr, raw.ProduceRequest(9, -1, topic, 0, batch(records, 100))).Topics[0].Partitions[0].ErrorCode; code != 0 {
		t.Fatalf("produce to %s: error code = %d, want 0", topic, code)
	}
}

func commit(t testing.TB, addr, group, topic string, offset int64) {
	t.Helper()
	r := &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}}
	if code := raw.Ask[*kmsg.OffsetCommitResponse](t, addr, r).Topics[0].Partitions[0].ErrorCode; code != 0 {
		t.Fatalf("commit of group %q: error code = %d, want 0", group, code)
	}
}

func joinRequest(group string) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{Version: 3, Group: group, SessionTimeoutMillis: 1_800_000, RebalanceTimeoutMillis: 1_800_000,
		ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any"}}}
}

// setQuotas gives each client id generous quotas of its own.
func setQuotas(t testing.TB, addr string, clientID *string, keys ...string) {
	t.Helper()
	entry := kmsg.AlterClientQuotasRequestEntry{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: clientID}}}
	for _, key := range keys {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: 1e9})
	}
	r := raw.Ask[*kmsg.AlterClientQuotasResponse](t, addr, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}})
	if code := r.Entries[0].ErrorCode; code != 0 {
		t.Fatalf("set quotas: error %d", code)
	}
}

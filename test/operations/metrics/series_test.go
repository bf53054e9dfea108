//go:build interop

package metrics

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// awkwardID would add a series or a log line if it were not escaped.
const awkwardID = "a\\\"} 1\nforged 2"

// startWithTopic starts a broker with a coordinator and ten records in "orders".
func startWithTopic(t *testing.T, properties ...string) broker {
	b := startBroker(t, 1, append(properties, "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")...)
	createTopic(t, []string{b.Addr}, "orders", []int32{1})
	produce(t, b.Addr, "orders", 10)
	raw.Coordinated(t, b.Addr, "any")
	return b
}

func sendAs(c *raw.Conn, clientID string, r kmsg.Request) {
	c.Send(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, r, 1))
}

func awaitLog(t *testing.T, b broker, pattern string) {
	t.Helper()
	re := regexp.MustCompile(pattern)
	real.Until(t, time.Minute, "log line "+pattern, func() bool { return re.MatchString(b.Output()) })
}

func TestSeriesOfDeletedTopicsAndGroupsDisappear(t *testing.T) {
	b := startWithTopic(t)
	commit(t, b.Addr, "billing", "orders", 4)
	commit(t, b.Addr, "audit", "orders", 7)
	const messagesIn = `kafka_server_brokertopicmetrics_messagesin_total{topic="orders"}`
	awaitValues(t, b.http, page{messagesIn: 10, `barnabas_consumer_group_lag{group="billing",topic="orders"}`: 6})
	awaitGone := func(text string) {
		eventually(t, func() string { return strings.Join(scrape(t, b.http).containing(text), "\n") })
	}
	raw.Ask[kmsg.Response](t, b.Addr, &kmsg.DeleteGroupsRequest{Groups: []string{"billing"}})
	awaitGone("billing")
	awaitValues(t, b.http, page{`barnabas_consumer_group_lag{group="audit",topic="orders"}`: 3})
	raw.Ask[kmsg.Response](t, b.Addr, &kmsg.DeleteTopicsRequest{Version: 3, TimeoutMillis: 30000, TopicNames: []string{"orders"}})
	awaitGone("orders")
	awaitValues(t, b.http, page{"kafka_controller_kafkacontroller_globaltopiccount": 1})
	createTopic(t, []string{b.Addr}, "orders", []int32{1})
	produce(t, b.Addr, "orders", 2)
	awaitValues(t, b.http, page{messagesIn: 2})
}

func TestClientsCannotAddSeriesWithoutBound(t *testing.T) {
	b := startWithTopic(t, "metrics.consumer.lag.max.entries=20")
	setQuotas(t, b.Addr, nil, "producer_byte_rate")
	eventually(t, func() string {
		produce(t, b.Addr, "orders", 1)
		return unless(len(scrape(t, b.http).containing("quota_byte_rate")) > 0, "the quota is not in force")
	})
	round := func(n int) page {
		for i := range 110 { // each with its own software, group, unknown version and topic, and ten client ids
			name, c := fmt.Sprintf("name-%d-%d", n, i), raw.Dial(t, b.Addr)
			requests := []kmsg.Request{&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: name, ClientSoftwareVersion: "1"},
				&kmsg.ApiVersionsRequest{Version: int16(1000*n + i)}, &kmsg.ListOffsetsRequest{}}
			for range 10 {
				requests = append(requests, raw.ProduceRequest(9, -1, name, 0, batch(1, 1)))
			}
			for j, r := range requests {
				sendAs(c, fmt.Sprint(name, "-", j), r)
				if _, err := c.Frame(time.Minute); err != nil {
					t.Fatal(err)
				}
			}
			c.Close()
			commit(t, b.Addr, name+strings.Repeat("x", 1000), "orders", 1)
		}
		return awaitValues(t, b.http, page{"barnabas_consumer_lag_omitted_entries": float64(110*n - 20)})
	}
	first, second := round(1), round(2)
	if n := len(second.containing("quota_byte_rate")); n == 0 || n > 1000 {
		t.Errorf("%d quotas are listed", n)
	}
	for _, p := range []page{first, second} { // these come and go with time
		for _, series := range p.containing("_quota_") {
			delete(p, series)
		}
	}

	if len(second) != len(first) {
		t.Errorf("series = %d after more clients, want the same %d", len(second), len(first))
	}
	for _, metric := range []string{"lag", "lag_seconds", "lagging_records"} {
		if n := len(second.containing("barnabas_consumer_group_" + metric + "{")); n != 20 {
			t.Errorf("series of %s = %d, want 20", metric, n)
		}
	}
	if n := len(second.containing(strings.Repeat("x", 300))); n > 0 {
		t.Errorf("series with a whole long group id = %d, want 0", n)
	}
}

func TestIDsStayTextAndADisconnectIsLoggedAsSuch(t *testing.T) {
	b := startWithTopic(t)
	setQuotas(t, b.Addr, nil, "producer_byte_rate")
	commit(t, b.Addr, awkwardID, "orders", 4)
	producer := raw.Dial(t, b.Addr)
	eventually(t, func() string {
		sendAs(producer, awkwardID, raw.ProduceRequest(9, -1, "unknown", 0, batch(1, 1)))
		// Kafka quotes such a client id in the MBean's name.
		series := fmt.Sprintf("kafka_server_quota_byte_rate{clientId=%q", fmt.Sprintf("%q", awkwardID))
		return unless(len(scrape(t, b.http).containing(series)) == 1, "no series %s", series)
	})
	raw.Ask[kmsg.Response](t, b.Addr, joinRequest(awkwardID))
	joiner := raw.Dial(t, b.Addr)
	sendAs(joiner, awkwardID, joinRequest(awkwardID)) // waits for the first member to rejoin
	p := awaitValues(t, b.http, page{
		fmt.Sprintf(`barnabas_consumer_group_lag{group=%q,topic="orders"}`, awkwardID):       6,
		`kafka_server_delayedoperationpurgatory_purgatorysize{delayedOperation="Rebalance"}`: 1,
		"kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance":           1,
	})
	joiner.Close()
	awaitLog(t, b, `"request canceled".* api=JoinGroup reason="client disconnected" .*`+regexp.QuoteMeta(fmt.Sprintf("client_id=%q", awkwardID)))
	if _, forged := p["forged"]; forged || strings.Contains(b.Output(), "\nforged") {
		t.Error("an id added a series or a log line")
	}
}

func TestAScrapeOpensNoIdleLog(t *testing.T) {
	// Above the disk limit, the broker also adds up the sizes of its logs.
	b := startWithTopic(t, "log.segment.bytes=2000", "balance.disk.limit.percent=10")
	produce(t, b.Addr, "orders", 10)
	commit(t, b.Addr, "billing", "orders", 12)
	raw.Ask[kmsg.Response](t, b.Addr, &kmsg.DeleteRecordsRequest{TimeoutMillis: 30000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "orders",
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 5}}}}})
	const partition = `{partition="0",topic="orders"}`
	want := page{"kafka_log_log_size" + partition: float64(2 * len(batch(10, 100))), "kafka_log_log_numlogsegments" + partition: 2,
		"kafka_log_log_logstartoffset" + partition: 5, "kafka_log_log_logendoffset" + partition: 20,
		`barnabas_consumer_group_lag{group="billing",topic="orders"}`: 8}
	awaitValues(t, b.http, want)
	if len(openFiles(b, "/orders-0/")) == 0 {
		t.Fatal("open files are not visible")
	}
	b.Stop()
	b.Restart(t)
	awaitValues(t, b.http, want)
	if open := openFiles(b, "/orders-0/"); len(open) > 0 {
		t.Errorf("open after a scrape: %v", open)
	}
	dirs := raw.Ask[*kmsg.DescribeLogDirsResponse](t, b.Addr, &kmsg.DescribeLogDirsRequest{
		Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: "orders", Partitions: []int32{0}}}})
	if p := dirs.Dirs[0].Topics[0].Partitions[0]; float64(p.Size) != want["kafka_log_log_size"+partition] || p.OffsetLag != 0 {
		t.Errorf("partition in DescribeLogDirs = %+v, want the metric's size and no lag", p)
	}
	if open := openFiles(b, "/orders-0/"); len(open) > 0 {
		t.Errorf("open after DescribeLogDirs: %v", open)
	}
}

func openFiles(b broker, containing string) (paths []string) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", b.PID()))
	for _, link := range links {
		if path, _ := os.Readlink(link); strings.Contains(path, containing) {
			paths = append(paths, path)
		}
	}
	return paths
}

func TestReadinessWaitsForTheISR(t *testing.T) {
	controller := startBroker(t, 1)
	connect := "zookeeper.connect=" + controller.Keeper
	leader, follower := startBroker(t, 2, connect, "zookeeper.session.timeout.ms=40000"), startBroker(t, 3, connect)
	createTopic(t, []string{controller.Addr, leader.Addr, follower.Addr}, "orders", []int32{2, 3})
	awaitStatus(t, follower.http+"/readyz?in-sync", http.StatusOK)
	follower.Stop()
	produce(t, leader.Addr, "orders", 10)
	leader.Signal(syscall.SIGSTOP) // so that the follower cannot catch up
	follower.Launch(t)
	real.Until(t, time.Minute, "the follower reports its partition", func() bool {
		status, body := get(follower.http + "/readyz?in-sync")
		if status == http.StatusOK {
			t.Fatal("in sync without the records")
		}
		return strings.Contains(body, "orders-0")
	})
	awaitStatus(t, follower.http+"/readyz", http.StatusOK)
	leader.Signal(syscall.SIGCONT)
	awaitStatus(t, follower.http+"/readyz?in-sync", http.StatusOK)
	if end := scrape(t, follower.http)[`kafka_log_log_logendoffset{partition="0",topic="orders"}`]; end != 10 {
		t.Errorf("in sync at offset %v", end)
	}

	controller.Signal(syscall.SIGSTOP) // so that the controlled shutdown takes a while
	follower.Signal(syscall.SIGTERM)
	if body := awaitStatus(t, follower.http+"/readyz", http.StatusServiceUnavailable); !strings.Contains(body, "shutting down") {
		t.Errorf("during shutdown: %s", body)
	}
	awaitStatus(t, follower.http+"/healthz", http.StatusOK)
}

//tier:release runs a cluster to check a report
func TestAStalledFollowerShowsAsASlowRequestAndAnISRShrink(t *testing.T) {
	leader := startBroker(t, 1, "replica.lag.time.max.ms=2000", "slow.request.threshold.ms=200")
	follower := startBroker(t, 2, "zookeeper.connect="+leader.Keeper, "zookeeper.session.timeout.ms=40000")
	createTopic(t, []string{leader.Addr, follower.Addr}, "orders", []int32{1, 2})
	const shrinks = "kafka_server_replicamanager_isrshrinks_total"
	eventually(t, func() string { // on a busy machine, the follower may be out of the ISR too early
		follower.Signal(syscall.SIGCONT)
		awaitValues(t, leader.http, page{"kafka_server_replicamanager_underreplicatedpartitions": 0})
		follower.Signal(syscall.SIGSTOP)
		produce(t, leader.Addr, "orders", 1)
		p := scrape(t, leader.http)
		return unless(p[shrinks] > 0 && p[`kafka_network_requestmetrics_remotetimems{quantile="0.999",request="Produce"}`] > 300, "no shrink, or no remote time")
	})
	awaitLog(t, leader, `"slow request".* api=Produce .*client_id=raw .*remote=`)
}

func TestEveryOwnMetricIsInTheManual(t *testing.T) {
	const reference = "../../../docs/reference/metrics.md"
	manual := readFile(t, manualFile) + readFile(t, reference) + readFile(t, "../../../docs/reference/kafka-metrics.md")
	body := awaitStatus(t, startWithTopic(t).http+"/metrics", http.StatusOK)
	voters := real.NewQuorum(t, 3, "schema.registry.listen=127.0.0.1:0") // only their leader serves all metrics of the quorum
	real.StartNodes(t, voters...)
	real.Until(t, time.Minute, "a leader's metrics", func() bool {
		for _, n := range voters {
			body += awaitStatus(t, n.HTTP+"/metrics", http.StatusOK)
		}
		return strings.Contains(body, "# TYPE barnabas_quorum_member_up ")
	})
	body += backupMetrics(t) + mirrorMetrics(t) + delayMetrics(t) + teamMetrics(t)
	for _, m := range regexp.MustCompile(`# TYPE (barnabas_\w+)`).FindAllStringSubmatch(body, -1) {
		if !strings.Contains(manual, "`"+m[1]+"`") {
			t.Errorf("the metric %s is not documented in %s", m[1], reference)
		}
	}
	for _, name := range regexp.MustCompile(`\b(barnabas|kafka_[a-z]+_[a-z]+)_\w+`).FindAllString(manual, -1) {
		if !strings.Contains(body, "# TYPE "+name+" ") {
			t.Errorf("the manual names the metric %s, which is not served", name)
		}
	}
}

// delayMetrics returns the page of a broker that has a share group with a delay.
func delayMetrics(t *testing.T) (body string) {
	b := startWithTopic(t)
	user := fixture.UserOf(t, b.Addr)
	user.Run("share-groups create reminders --topic orders --delay 1h")
	user.Await("share-groups --reset-offsets --execute --group reminders --topic orders --to-earliest", "reminders")

	real.Until(t, time.Minute, "the group's delay", func() bool {
		body = awaitStatus(t, b.http+"/metrics", http.StatusOK)
		return strings.Contains(body, `barnabas_share_group_delay_seconds{group="reminders",topic="orders"} 3600`)
	})
	return body
}

//tier:release runs a cluster to check a report
func TestPartitionsWithoutACommitHaveABacklog(t *testing.T) {
	b := startWithTopic(t)
	u := fixture.UserOf(t, b.Addr)
	u.Run("topics alter orders --partitions 2")
	u.Await("get-offsets --topic orders", "orders:1:0")
	u.Commit("billing", "orders", 1, 0)
	u.DeleteRecords("orders", 0, 3)
	awaitValues(t, b.http, page{
		`barnabas_consumer_group_lag{group="billing",topic="orders"}`:                 0,
		`barnabas_consumer_group_uncommitted_backlog{group="billing",topic="orders"}`: 7,
	})
}

//go:build interop

package metrics

import (
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var moreRules = flag.String("rules", "", "further exporter rule files to compare with Kafka, separated by spaces")

// Two Kafka brokers run under the real agent, one with each major version. Two
// Barnabas brokers get the same option, rule files and requests.
//
//tier:release starts Kafka brokers under the JMX exporter
func TestSeriesEqualKafkasUnderTheExporter(t *testing.T) {
	versions := []string{"0.20.0", "1.0.1"}
	rules := writeFile(t, filepath.Join(t.TempDir(), "rules.yml"), "rules: []")
	zk := real.StartKeeper(t).Addr
	properties := []string{"inter.broker.protocol.version=3.9", "num.network.threads=1", "offsets.topic.num.partitions=1",
		"group.initial.rebalance.delay.ms=0", "zookeeper.session.timeout.ms=40000", "replica.lag.time.max.ms=300000"}
	var clusters [][]string // the brokers of each
	cluster := func(variable string, start func(id int) string) (endpoints []string) {
		var addrs []string
		for i, version := range versions {
			endpoints = append(endpoints, "127.0.0.1:"+real.FreePort(t))
			t.Setenv(variable, fmt.Sprintf("-javaagent:%s=%s:%s", real.JMXExporter(t, version), endpoints[i], rules))
			addrs = append(addrs, start(i+1))
		}
		t.Setenv(variable, "")
		runWorkload(t, addrs)
		clusters = append(clusters, addrs)
		return endpoints
	}
	kafka := cluster("JAVA_TOOL_OPTIONS", func(id int) string { return real.Kafka(t, "3.9.1", id, zk+"/kafka", properties...).Addr })
	ours := cluster("KAFKA_OPTS", func(id int) string {
		return real.Barnabas(t, id, append(properties, "zookeeper.connect="+zk+"/barnabas",
			"metrics.consumer.lag.max.entries=0")...).Addr // its ListOffsets requests would count
	})
	for _, file := range append([]string{"../../../internal/metrics/jmx/default.yml", "testdata/custom.yml"}, strings.Fields(*moreRules)...) {
		// Both reload the file. The exporter knows no aliases.
		writeFile(t, rules, strings.ReplaceAll(readFile(t, file), "alias:", "# alias:")+"\n"+readFile(t, "testdata/compared.yml"))
		for i, version := range versions {
			t.Run(filepath.Base(file)+"/"+version, func(t *testing.T) {
				eventually(t, func() string {
					for _, addrs := range clusters { // a quota is listed only while it is in use
						produce(t, addrs[i], []string{"plain", "replicated"}[i], 1)
						raw.Ask[kmsg.Response](t, addrs[i], &kmsg.FetchRequest{Version: 11, ReplicaID: -1, SessionEpoch: -1})
					}
					got := scrape(t, ours[i])
					return differences(t, scrape(t, kafka[i]), got, i == 1)
				})
			})
		}
	}
}

func runWorkload(t *testing.T, addrs []string) {
	setQuotas(t, addrs[0], new("raw"), "producer_byte_rate", "consumer_byte_rate", "request_percentage")
	createTopic(t, addrs, "__consumer_offsets", []int32{1})
	createTopic(t, addrs, "plain", []int32{1}, "max.message.bytes=5000", "flush.messages=1")
	createTopic(t, addrs, "old", []int32{1})
	createTopic(t, addrs, "keyed", []int32{1}, "cleanup.policy=compact")
	createTopic(t, addrs, "idle", []int32{2})
	createTopic(t, addrs, "replicated", []int32{2, 1}, "min.insync.replicas=2", "segment.bytes=3000")
	raw.Coordinated(t, addrs[0], "readers")
	for range 5 {
		produce(t, addrs[0], "plain", 10)
		produce(t, addrs[1], "replicated", 10)
	}
	commit(t, addrs[0], "readers", "plain", 20)
	commit(t, addrs[0], "readers", "replicated", 30)
	// With fewer records, Kafka would pad the down-converted response and count that.
	legacy, err := record.BuildMessageSet(1, record.None, slices.Repeat([]record.Message{{Timestamp: time.Now().UnixMilli(), Value: []byte("old")}}, 10)...)
	if err != nil {
		t.Fatal(err)
	}
	fetch := func(version int16, topic string, offset int64) *kmsg.FetchRequest {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
		r := kmsg.NewPtrFetchRequest()
		r.Version, r.Topics = version, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		return r
	}
	c := raw.Dial(t, addrs[0])
	for _, r := range []kmsg.Request{
		&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "workload", ClientSoftwareVersion: "1.0"},
		raw.ProduceRequest(9, -1, "plain", 0, batch(1, 6000)), // too large
		raw.ProduceRequest(9, -1, "keyed", 0, batch(1, 10)),   // without a key
		raw.ProduceRequest(9, -1, "unknown", 0, batch(1, 10)),
		raw.ProduceRequest(9, -1, "replicated", 0, batch(1, 10)), // not the leader
		raw.ProduceRequest(2, -1, "old", 0, legacy),
		fetch(12, "plain", 0), fetch(11, "plain", 35), fetch(12, "plain", 1000), fetch(12, "unknown", 0), fetch(3, "old", 0),
		&kmsg.OffsetFetchRequest{Version: 5, Group: "readers"},
		&kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "readers"}}},
		&kmsg.ListOffsetsRequest{Version: 2, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "plain",
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}, {Partition: 7, Timestamp: -1}}}}},
		&kmsg.DeleteRecordsRequest{TimeoutMillis: 30000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "plain",
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 15}}}}},
	} {
		raw.Do[kmsg.Response](c, r)
	}
	session := fetch(12, "plain", 50)
	session.SessionEpoch = 0
	session.SessionID = raw.Do[*kmsg.FetchResponse](c, session).SessionID
	session.SessionEpoch, session.Topics = 1, nil
	raw.Do[*kmsg.FetchResponse](c, session)
	joined := raw.Do[*kmsg.JoinGroupResponse](c, joinRequest("members"))
	raw.Do[*kmsg.SyncGroupResponse](c, &kmsg.SyncGroupRequest{Version: 2, Group: "members", Generation: joined.Generation, MemberID: joined.MemberID})
}

var (
	// Of Kafka's selector, only the connection counts have an equivalent.
	selectorInternals = regexp.MustCompile(`socket_?server_?metrics_(io|network|select|request|response|incoming|outgoing|expired|failed|successful|reauth)`)
	logDirectory      = regexp.MustCompile(`\\"/.*\\"`)
	// Kafka 3.9 in ZooKeeper mode has no metrics for the APIs that it does not serve.
	newerAPIs = regexp.MustCompile(`request="(\w*Share\w+|StreamsGroup\w+|\w+RaftVoter|DescribeQuorum|UnregisterBroker|DescribeTopicPartitions|ListConfigResources)"`)
	// These values depend on timing, or on how brokers talk to each other.
	incomparable = regexp.MustCompile(`(?i)rate|percent|quantile|_(mean|min|max|stddev)\b|_time\b|_time_|time-since|starttime|disk|latency|connection_|` +
		`purgatorysize|delayedOperation="Fetch"|totalfetchrequests\w*($|\{topic="replicated")|request="(Fetch|FetchFollower)"\}|version="17"|` +
		`request="(ApiVersions|Metadata|FindCoordinator|Heartbeat|LeaderAndIsr|UpdateMetadata|AllocateProducerIds|DescribeCluster)"`)
	// These series can count the bytes of __consumer_offsets.
	logBytes = regexp.MustCompile(`(?i)log_?size|log_log|bytes_?in`)
)

// extraCommitBytes is what the workload's two commits take beyond Kafka's. Each of ours has 19 bytes for its
// topic's id, 4 for the count of known partitions, and one more for the record's length.
const extraCommitBytes = 2 * (19 + 4 + 1)

// differences lists the kafka_* series that only one side has, or with another value.
func differences(t *testing.T, kafka, ours page, hasFollower bool) (text string) {
	normalize := func(p page) page {
		kept := page{}
		for series, value := range p {
			if strings.HasPrefix(series, "kafka_") && !selectorInternals.MatchString(series) {
				kept[logDirectory.ReplaceAllString(series, "DIR")] = value
			}
		}
		return kept
	}
	kafka, ours = normalize(kafka), normalize(ours)
	equal := 0
	for _, series := range slices.Sorted(maps.Keys(kafka)) {
		switch value, ok := ours[series]; {
		case !ok:
			text += fmt.Sprintf("\nonly Kafka: %s %v", series, kafka[series])
		case incomparable.MatchString(series):
		case hasFollower && strings.Contains(strings.ToLower(series), "numincremental"): // a follower that retries abandons sessions
		case !hasFollower && logBytes.MatchString(series) && value == kafka[series]+extraCommitBytes:
		case value != kafka[series]:
			text += fmt.Sprintf("\n%s is %v, on Kafka %v", series, value, kafka[series])
		default:
			equal++
		}
		delete(ours, series)
	}
	for _, series := range slices.Sorted(maps.Keys(ours)) {
		if !newerAPIs.MatchString(series) {
			text += fmt.Sprintf("\nonly Barnabas: %s %v", series, ours[series])
		}
	}
	if text += unless(equal >= 100, "\nonly %d values were compared", equal); text == "" {
		t.Logf("%d equal series, %d of them compared by value", len(kafka), equal)
	}
	return text
}

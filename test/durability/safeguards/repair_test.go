//go:build interop

package safeguards

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/ui"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const filled = 60

// fill creates a topic and writes one batch for each record, about six to a segment.
func fill(c *fixture.Cluster, topic string, replicas []int32, configs ...string) {
	c.CreateTopicOn(topic, replicas, append(configs, "segment.bytes=1024")...)
	client := c.Client(kgo.DefaultProduceTopic(topic))
	for i := range filled {
		c.SendRecords(client, kgo.KeyStringRecord(fmt.Sprint(i), fmt.Sprintf("value-%03d-%080d", i, 0)))
	}
}

func segmentsOf(c *fixture.Cluster, broker int, topic string) []string {
	files, err := filepath.Glob(filepath.Join(c.Node(broker).Dir, topic+"-0", "*.log"))
	fixture.Check(c.T(), err)
	return files
}

func logBytes(c *fixture.Cluster, broker int, topic string) (all []byte) {
	for _, file := range segmentsOf(c, broker, topic) {
		data, _ := os.ReadFile(file) // a repair may be replacing it
		all = append(all, data...)
	}
	return all
}

func removeSegments(c *fixture.Cluster, broker int, topic string, from, to int) {
	for _, segment := range segmentsOf(c, broker, topic)[from:to] {
		files, err := filepath.Glob(strings.TrimSuffix(segment, "log") + "*")
		fixture.Check(c.T(), err)
		for _, file := range files {
			fixture.Check(c.T(), os.Remove(file))
		}
	}
}

// flipBit corrupts the first occurrence of a text in a replica, in place.
func flipBit(c *fixture.Cluster, broker int, topic, text string) {
	for _, file := range segmentsOf(c, broker, topic) {
		data, _ := os.ReadFile(file) // a repair of earlier damage may be replacing it
		if i := bytes.Index(data, []byte(text)); i >= 0 {
			f, err := os.OpenFile(file, os.O_WRONLY, 0)
			fixture.Check(c.T(), err)
			_, err = f.WriteAt([]byte{data[i] ^ 1}, int64(i))
			fixture.Check(c.T(), err)
			fixture.Check(c.T(), f.Close())
			return
		}
	}
	c.T().Fatalf("%q is not in %s on broker %d", text, topic, broker)
}

func untilLogIs(c *fixture.Cluster, want []byte, topic string, brokers ...int) {
	c.T().Helper()
	for _, id := range brokers {
		real.Until(c.T(), time.Minute, fmt.Sprintf("broker %d has all of %s", id, topic), func() bool { return bytes.HasPrefix(logBytes(c, id, topic), want) })
	}
}

func TestRemovedSegmentsAreCopiedFromAnotherReplica(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	want := map[string][]byte{}
	for topic, policy := range map[string]string{"oldest": "delete", "middle": "delete", "compacted": "compact"} {
		fill(c, topic, []int32{2, 3}, "cleanup.policy="+policy, "min.compaction.lag.ms=3600000")
		want[topic] = logBytes(c, 3, topic)
	}
	c.Node(3).Stop()
	c.Node(2).Stop() // the last in the ISR, so it leads again
	removeSegments(c, 2, "oldest", 0, 5)
	removeSegments(c, 2, "middle", 4, 5)
	removeSegments(c, 2, "compacted", 2, 4)
	c.Node(2).Restart(t)
	untilWhy(c, "middle", "broker 3: it is not running")
	c.Reassign("middle", 2, 1)
	c.Node(3).Restart(t)
	untilLogIs(c, want["oldest"], "oldest", 2, 3)
	untilLogIs(c, want["compacted"], "compacted", 2, 3)
	untilLogIs(c, want["middle"], "middle", 2, 1)
	real.Until(t, time.Minute, "the reassignment ends", func() bool { return len(segmentsOf(c, 3, "middle")) == 0 })
	for topic := range want {
		if n := len(readCommitted(c, topic)); n != filled {
			t.Errorf("%s has %d records, want %d", topic, n, filled)
		}
	}
}

func TestDifferentDamageOnEachReplicaIsRepairedByScrubbing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "log.scrub.interval.ms=100")
	fill(c, "orders", []int32{1, 2, 3})
	want := logBytes(c, 1, "orders")
	for id := 1; id <= 3; id++ {
		flipBit(c, id, "orders", fmt.Sprintf("value-%03d", id))
	}
	flipBit(c, 1, "orders", fmt.Sprintf("value-%03d", filled-1)) // in the active segment
	removeSegments(c, 2, "orders", 3, 4)
	untilLogIs(c, want, "orders", 1, 2, 3)
	if n := len(readCommitted(c, "orders")); n != filled {
		t.Errorf("read %d records, want %d", n, filled)
	}
}

func TestALeaderFindsTheCorruptionThatAFollowerRejects(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "log.scrub.bytes.per.second=0")
	fill(c, "orders", []int32{2, 3})
	want := logBytes(c, 2, "orders")
	flipBit(c, 2, "orders", "value-020")
	c.Reassign("orders", 2, 3, 1)
	untilLogIs(c, want, "orders", 2, 1)
}

func TestACorruptOffsetCommitIsAnErrorUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.CreateTopicOn("orders", []int32{1})
	c.CreateTopicOn("__consumer_offsets", []int32{2, 3}, "cleanup.policy=compact")
	admin := c.Admin()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: 42, LeaderEpoch: -1, Metadata: "a commit"})
	fixture.Check(t, admin.CommitAllOffsets(c.Context(), "group", offsets))
	c.Node(3).Stop()
	c.Node(2).Stop()
	flipBit(c, 2, "__consumer_offsets", "a commit")
	c.Node(2).Restart(t)
	untilWhy(c, "__consumer_offsets", "offsets 0-0 are corrupt on broker 2")
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "group", MemberEpoch: -1}}
	response, err := request.RequestWith(c.Context(), c.Client().Broker(2))
	fixture.Check(t, err)
	if code := wire.Code(response.Groups[0].ErrorCode); code == wire.None {
		t.Fatalf("OffsetFetch succeeded without the commit: %+v", response.Groups[0])
	}
	c.Node(3).Restart(t)
	var fetched kadm.OffsetResponses
	real.Until(t, time.Minute, "OffsetFetch succeeds", func() bool {
		fetched, err = admin.FetchOffsets(c.Context(), "group")
		return err == nil
	})
	if o, _ := fetched.Lookup("orders", 0); o.At != 42 {
		t.Errorf("fetched %+v, want offset 42", o)
	}
}

// uiOverview returns the JSON behind the UI's first page.
func uiOverview(c *fixture.Cluster) string {
	server, err := ui.Start(ui.Options{Listen: "127.0.0.1:0", Bootstrap: c.Bootstrap}, slog.New(slog.DiscardHandler))
	fixture.Check(c.T(), err)
	defer server.Close()
	request, err := http.NewRequestWithContext(c.Context(), http.MethodGet, server.URL()+"api/overview", nil)
	fixture.Check(c.T(), err)
	response, err := http.DefaultClient.Do(request)
	fixture.Check(c.T(), err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	fixture.Check(c.T(), err)
	return string(body)
}

func TestALossWithoutAnIntactCopyIsNamedAndCanBeAccepted(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "log.scrub.interval.ms=100")
	fill(c, "orders", []int32{1, 2})
	fill(c, "single", []int32{2})
	c.Node(2).Stop()
	flipBit(c, 1, "orders", "value-020")
	flipBit(c, 2, "orders", "value-020")
	removeSegments(c, 2, "single", 0, 2)
	c.Node(2).Restart(t)
	untilWhy(c, "orders", "offsets 20-20 are corrupt on broker 1")
	untilWhy(c, "orders", "offsets 20-20 are corrupt on broker 2")
	untilWhy(c, "orders", "broker 1: its copy is damaged")
	load.UntilEach(t, c.SharedAdmin(), 0, "orders", 1, "both replicas in sync", func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 2 })
	accept := regexp.MustCompile(`accept-loss .*`).FindString(c.Run("why orders"))
	c.Fails("status", "missing or corrupt records; see barnabas why TOPIC for orders")
	if overview := uiOverview(c); !strings.Contains(overview, `"damaged":1`) {
		t.Errorf("the UI shows no damage: %s", overview)
	}
	rejected(t, "nothing was changed", strings.Fields(strings.Replace(accept, "20-20", "21-30", 1))...)
	rejected(t, "FIRST-LAST", strings.Fields(strings.Replace(accept, "20-20", "20", 1))...)
	barnabas(t, strings.Fields(accept)...)
	untilWhy(c, "orders", "waits for nothing")
	if records := readCommitted(c, "orders"); len(records) != filled-1 || records[20].Offset != 21 {
		t.Errorf("read %d records, want all but offset 20", len(records))
	}
	if kept, _ := filepath.Glob(filepath.Join(c.Node(1).Dir, "orders-0", "*.cut")); len(kept) != 1 {
		t.Errorf("corrupt bytes were kept in %v", kept)
	}
	untilLogged(t, c.Node(2), "no replica has the oldest segments", "single-0")
	if records := readCommitted(c, "single"); records[0].Offset == 0 || records[len(records)-1].Offset != filled-1 {
		t.Errorf("read offsets %d-%d of the only replica", records[0].Offset, records[len(records)-1].Offset)
	}
}

func TestADamagedLeaderHandsOverAndRepairsWithoutPermissionToRead(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "log.scrub.interval.ms=100", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true")
	fill(c, "orders", []int32{2, 3})
	want := logBytes(c, 2, "orders")
	admin := c.Admin()
	_, err := admin.CreateACLs(c.Context(), kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:*").AllowHosts("*").Operations(kadm.OpDescribe))
	fixture.Check(t, err)
	real.Until(t, time.Minute, "broker 3 denies reads", func() bool {
		fetch := kmsg.NewPtrFetchRequest()
		fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
		client := c.Client(kgo.MaxVersions(kversion.V2_8_0()))
		response, err := fetch.RequestWith(c.Context(), client.Broker(3))
		return err == nil && wire.Code(response.Topics[0].Partitions[0].ErrorCode) == wire.TopicAuthorizationFailed
	})
	repairs := 0
	// A repair that ends before the controller reacts makes the handover unnecessary.
	real.Until(t, time.Minute, "the damaged leader hands over", func() bool {
		flipBit(c, 2, "orders", "value-020")
		untilLogIs(c, want, "orders", 2)
		repairs++
		untilWhy(c, "orders", fmt.Sprintf("ago; damaged replicas: 0; since startup, repairs: %d.", repairs))
		return load.Describe(t, c.SharedAdmin(), "orders")[0].Leader == 3
	})
	c.AwaitISR("orders", 3, 2)
}

func TestRemovingAReplicaDoesNotDeleteTheLastIntactCopy(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "log.scrub.bytes.per.second=0")
	for topic, replicas := range map[string][]int32{"led": {2, 3}, "followed": {3, 2}, "away": {2, 3}} {
		fill(c, topic, replicas)
		want := logBytes(c, 3, topic)
		flipBit(c, 2, topic, "value-020") // which nothing has noticed
		if topic == "away" {
			c.Node(3).Stop()
		}
		c.Reassign(topic, 2)
		if topic == "away" {
			untilWhy(c, topic, "it waits until replica 2 has verified its log")
			untilWhy(c, topic, "broker 3: it is not running")
			c.Node(3).Restart(t)
		}
		real.Until(t, time.Minute, "the reassignment ends", func() bool { return len(segmentsOf(c, 3, topic)) == 0 })
		if !bytes.Equal(logBytes(c, 2, topic), want) {
			t.Errorf("%s: the intact copy was deleted before the repair", topic)
		}
	}
}

func TestKafkaSuppliesARepairAndOpensTheRepairedDirectory(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "log.scrub.interval.ms=100", "inter.broker.protocol.version=3.9")
	kafka := c.AddKafka(3, "3.9.1", fixture.With("inter.broker.protocol.version=2.8"))
	topics, want := []string{"delete", "compact"}, map[string][]byte{}
	for _, policy := range topics {
		fill(c, policy, []int32{2, 3}, "cleanup.policy="+policy, "min.cleanable.dirty.ratio=0")
	}
	c.Node(2).Stop()
	for _, topic := range topics {
		want[topic] = logBytes(c, 2, topic) // only now, because the cleaner replaces segments
		flipBit(c, 2, topic, "value-040")
		removeSegments(c, 2, topic, 1, 2)
	}
	c.Node(2).Restart(t)
	for topic := range want {
		untilLogIs(c, want[topic], topic, 2)
		c.AwaitISR(topic, 3, 2)
	}
	admin := c.Admin()
	_, err := admin.DeleteRecords(c.Context(), kadm.Offsets{"delete": {0: {Topic: "delete", At: 3}}})
	fixture.Check(t, err)

	kafka.Stop()
	c.AwaitISR("delete", 2, 1)
	c.Node(2).Stop()
	c.AddKafka(2, "3.9.1", fixture.InDir(c.Node(2).Dir), fixture.With("inter.broker.protocol.version=2.8"))
	for topic, n := range map[string]int{"delete": filled - 3, "compact": filled} {
		if got := len(readCommitted(c, topic)); got != n {
			t.Errorf("Kafka serves %d records of %s, want %d", got, topic, n)
		}
	}
}

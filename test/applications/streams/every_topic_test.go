//go:build interop

package streams

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/topicname"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release starts JVMs
func TestStreamsUseEveryKindOfInternalTopicInATeamBesideAFailingBackup(t *testing.T) {
	t.Parallel()
	runEveryTopic(t, 1, real.Streams(t))
}

//tier:release starts three nodes and a JVM for each variant, and CI runs the same application on one node
func TestStreams4UseEveryKindOfInternalTopicInATeamBesideAFailingBackup(t *testing.T) {
	for _, protocol := range []string{"classic", "streams"} {
		t.Run(protocol, func(t *testing.T) {
			runEveryTopic(t, 3, real.Streams44(t), "group.protocol="+protocol, "processing.guarantee=exactly_once_v2")
		})
	}
}

// shop is the application EveryTopic.java, and its cluster.
type shop struct {
	*fixture.Cluster
	application *real.Process
	producer    *kgo.Client
	orders      int
}

func runEveryTopic(t *testing.T, nodes int, jars string, properties ...string) {
	classPath, class := real.Compiled(t, jars, "testdata/EveryTopic.java")
	root := t.TempDir()
	c := fixture.Start(t, nodes, fixture.With(real.PatientPeers, "backup.storage.root="+root, "backup.encryption.secret=0123456789abcdef",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0"))
	c.Run(fmt.Sprint("configs set --broker-defaults team.shop.prefixes=shop. team.shop.max.partitions=1 team.shop.max.retention.ms=1h ",
		"team.shop.max.total.partitions=50 team.shop.max.total.bytes=100GiB team.shop.min.replicas=", nodes))
	for _, topic := range []string{"shop.orders", "shop.payments", "shop.customers", "shop.regions", "shop.results"} {
		c.CreateTopic(topic, 1, "retention.ms=3600000", "retention.bytes=67108864")
	}
	c.Produce("shop.customers", "ann=Ann")
	c.Produce("shop.regions", "ann=north")

	c.Run("backup now")
	store, away := filepath.Join(root, "barnabas-backup"), filepath.Join(t.TempDir(), "away")
	fixture.Check(t, os.Rename(store, away))

	settings := fixture.PropertiesFile(t, append(properties, "bootstrap.servers="+c.Bootstrap, "application.id=shop.app", "state.dir="+t.TempDir())...)
	s := &shop{Cluster: c, producer: c.Client()}
	s.application = real.Start(t, "streams", real.QuickJava("256m", real.Log4j(t), "-cp", classPath, class, settings))
	s.awaitEachOperator()

	// A user's topic could have the name of those of the named join, so only they wait for the backup.
	exempt, waiting := s.repartitionTopics()
	s.orderUntil("the topics that need no backup are purged", func() bool { return len(s.unpurged(exempt)) == 0 })
	s.orderUntil("a purge is rejected", func() bool {
		return slices.ContainsFunc(c.Nodes, func(n *fixture.Node) bool { return strings.Contains(n.Output(), "rejecting a deletion") })
	})
	fixture.Equal(t, s.unpurged(waiting), "shop.app-owner-subscription-registration-topic", "shop.app-owner-subscription-response-topic")
	s.awaitEachOperator()

	fixture.Check(t, os.Rename(away, store))
	s.orderUntil("all repartition topics are purged", func() bool { return len(s.unpurged(waiting)) == 0 })
	fixture.Lacks(t, c.Run("status --output json"), "team-over-limit")

	for _, own := range []string{"shop.orders-changelog", "shop.news-subscription-response-topic"} {
		c.Fails("topics create "+own+" --config retention.ms=-1", "(max.retention.ms)", "(max.total.bytes)")
	}
}

// orderUntil keeps the application busy, since it closes windows and purges only while it processes records.
func (s *shop) orderUntil(what string, done func() bool) {
	s.T().Helper()
	var ordered time.Time
	s.application.UntilRunning(3*time.Minute, what, func() bool {
		if time.Since(ordered) < 300*time.Millisecond { // leave the application some of the CPU
			return false
		}
		ordered = time.Now()
		s.orders++
		s.Send(s.producer, "shop.orders", 0, fmt.Sprint(s.orders, "=ann"))
		s.Send(s.producer, "shop.payments", 0, fmt.Sprint(s.orders, "=paid"))
		return done()
	})
}

// awaitEachOperator returns once each operator has written a correct result since the call.
func (s *shop) awaitEachOperator() {
	s.T().Helper()
	const anyCount = ""
	missing := map[string]string{
		"inner": "ann+paid", "outer": "ann+paid", "left": "ann+paid", "table-table": "ann+paid", "global": "ann+north",
		"stream-table": "ann+Ann", "foreign-key": "ann+Ann", "named-foreign-key": "ann+Ann",
		"count": anyCount, "sliding": anyCount, "session": anyCount, "suppressed": anyCount,
	}
	defer func() {
		if len(missing) > 0 {
			s.T().Logf("operators without a result: %v", slices.Sorted(maps.Keys(missing)))
		}
	}()

	_, end, err := s.Bounds("shop.results", 0)
	fixture.Check(s.T(), err)
	from := map[string]map[int32]kgo.Offset{"shop.results": {0: kgo.NewOffset().At(end)}}
	reader := s.Client(kgo.ConsumePartitions(from), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer reader.Close()

	s.orderUntil("each operator has a result", func() bool {
		ctx, cancel := context.WithTimeout(s.T().Context(), 100*time.Millisecond)
		defer cancel()
		for _, r := range reader.PollFetches(ctx).Records() {
			if want := missing[string(r.Key)]; want == anyCount || want == string(r.Value) {
				delete(missing, string(r.Key))
			}
		}
		return len(missing) == 0
	})
}

// repartitionTopics divides the application's by whether they wait for the backup. It checks that each of its topics has a kind.
func (s *shop) repartitionTopics() (exempt, waiting []string) {
	for name := range strings.FieldsSeq(s.Output("topics --list")) {
		switch kind, ambiguous := topicname.OfStreams(name); {
		case !strings.HasPrefix(name, "shop.app-"), kind == topicname.Changelog:
		case kind == topicname.NotStreams:
			s.T().Errorf("topic %s of the application is not recognized as one of Streams", name)
		case ambiguous:
			waiting = append(waiting, name)
		default:
			exempt = append(exempt, name)
		}
	}
	if len(exempt) < 4 {
		s.T().Fatalf("repartition topics = %v, want those of two new keys and two of a foreign-key join", exempt)
	}
	return exempt, waiting
}

func (s *shop) unpurged(topics []string) []string {
	return slices.DeleteFunc(slices.Clone(topics), func(topic string) bool {
		start, _, err := s.Bounds(topic, 0)
		return err == nil && start > 0
	})
}

//go:build interop

package dynconfig

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

// lagging is the broker whose ZooKeeper server gets paused. It holds every topic.
// Broker 0 is the controller and is attached to the ensemble's leader.
const lagging = 1

// servers are those of the ensemble, by role.
type servers struct {
	leader   *real.ZooKeeperServer
	follower *real.ZooKeeperServer // of the lagging broker
	other    *real.ZooKeeperServer // the second follower
}

// canaries numbers the topics that show when retention has run.
var canaries atomic.Int32

func startCluster(t *testing.T) (*fixture.Cluster, servers) {
	real.Binary(t)
	e := real.StartEnsemble(t)
	leader := e.Leader(t)
	s := servers{leader: e.Servers[leader], follower: e.Servers[(leader+1)%3], other: e.Servers[(leader+2)%3]}
	c := fixture.NewOn(t, fixture.ZooKeeperAt(s.leader.Addr), 0, fixture.With(real.PatientPeers,
		"zookeeper.session.timeout.ms=40000", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0"))
	c.BootstrapFrom(c.Add(0))
	c.Add(lagging, fixture.AttachedTo(s.follower))
	c.Add(2, fixture.AttachedTo(s.other))
	c.User = c.Using(kgo.DisableIdempotentWrite())
	c.Session() // before a subtest pauses a server
	return c, s
}

func create(t *testing.T, c *fixture.Cluster, retentionMs string, topics ...string) {
	t.Helper()
	r := kmsg.NewPtrCreateTopicsRequest()
	for _, topic := range topics {
		r.Topics = append(r.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{lagging}}},
			Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: &retentionMs}},
		})
	}
	response, err := r.RequestWith(t.Context(), c.SharedAdmin().Raw)
	fixture.Check(t, err)
	for _, topic := range response.Topics {
		fixture.Check(t, kerr.ErrorForCode(topic.ErrorCode))
	}
}

// produceOld writes a month-old record to each topic.
func produceOld(t *testing.T, c *fixture.Cluster, topics ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var records []*kgo.Record
	for _, topic := range topics {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte("old"), Timestamp: time.Now().AddDate(0, -1, 0)})
	}
	fixture.Check(t, c.SharedAdmin().Raw.ProduceSync(ctx, records...).FirstErr())
}

// emptied returns the topics that have lost a record.
func emptied(t *testing.T, c *fixture.Cluster, topics ...string) (emptied []string) {
	t.Helper()
	var starts kadm.ListedOffsets
	real.Until(t, time.Minute, "log start offsets", func() bool {
		var err error
		starts, err = c.SharedAdmin().ListStartOffsets(t.Context(), topics...)
		return err == nil && starts.Error() == nil && len(starts) == len(topics)
	})
	starts.Each(func(o kadm.ListedOffset) {
		if o.Offset > 0 {
			emptied = append(emptied, o.Topic)
		}
	})
	return emptied
}

// wantKept waits until retention has passed over the topics, and checks them.
func wantKept(t *testing.T, c *fixture.Cluster, topics ...string) {
	t.Helper()
	for range 2 { // the second pass starts after the first has visited every log
		canary := fmt.Sprint("canary-", canaries.Add(1))
		create(t, c, "1", canary)
		produceOld(t, c, canary)
		real.Until(t, time.Minute, "retention runs", func() bool { return len(emptied(t, c, canary)) > 0 })
	}
	if lost := emptied(t, c, topics...); len(lost) > 0 {
		t.Errorf("%d of %d topics lost their records: %v", len(lost), len(topics), lost)
	}
}

// write stores a config as an external tool would.
func write(t *testing.T, c *fixture.Cluster, e znode.ConfigEntity, members string) {
	t.Helper()
	fixture.Check(t, c.Session().EnsurePaths(t.Context(), e.Path()))
	_, err := c.Session().Multi(t.Context(), zookeeper.SetOp(e.Path(), []byte(`{"version":1,"config":{`+members+`}}`), zookeeper.AnyVersion),
		zookeeper.CreateOp(znode.ConfigChanges+"/"+znode.ConfigChangePrefix, znode.EncodeConfigChange(e), zookeeper.PersistentSequential))
	fixture.Check(t, err)
}

func stored(t *testing.T, c *fixture.Cluster, e znode.ConfigEntity) map[string]string {
	t.Helper()
	fixture.Check(t, c.Session().Barrier(t.Context()))
	data, _, err := c.Session().Get(t.Context(), e.Path())
	fixture.Check(t, err)
	props, err := znode.DecodeConfig(data)
	fixture.Check(t, err)
	return props
}

// set sets one key of a topic, or of the broker defaults if topic is "".
func set(t *testing.T, c *fixture.Cluster, broker int, topic, key, value string) error {
	kind := kmsg.ConfigResourceTypeTopic
	if topic == "" {
		kind = kmsg.ConfigResourceTypeBroker
	}
	r := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: topic, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	return kerr.ErrorForCode(raw.Do[*kmsg.IncrementalAlterConfigsResponse](raw.Dial(t, c.Node(broker).Addr), r).Resources[0].ErrorCode)
}

// lag pauses the follower for 100 ms and runs f meanwhile. A backlog of writes
// keeps the follower behind for a moment after it resumes.
func lag(t *testing.T, c *fixture.Cluster, s servers, f func()) {
	resumed := make(chan struct{})
	s.follower.Signal(syscall.SIGSTOP)
	backlog := c.Session().GoAll(slices.Repeat([]zookeeper.Op{zookeeper.SetOp("/", nil, zookeeper.AnyVersion)}, 1000))
	if _, err := backlog[len(backlog)-1].Wait(t.Context()); err != nil {
		t.Error(err)
	}
	time.AfterFunc(100*time.Millisecond, func() {
		s.follower.Signal(syscall.SIGCONT)
		close(resumed)
	})
	f()
	<-resumed
}

func TestNothingIsDeletedAgainstTheStoredConfig(t *testing.T) {
	c, s := startCluster(t)
	t.Run("bad keys", func(t *testing.T) { badKeys(t, c) })
	t.Run("changes through a lagging follower", func(t *testing.T) { laggingChanges(t, c, s) })
	t.Run("topics created past a lagging follower", func(t *testing.T) { laggingCreation(t, c, s) })
	t.Run("retention raised while ZooKeeper is unreachable", func(t *testing.T) { unreachable(t, c, s) })
	t.Run("a barrier on the leader needs the quorum", func(t *testing.T) { barrier(t, s) })
}

func badKeys(t *testing.T, c *fixture.Cluster) {
	write(t, c, znode.BrokerDefaultConfig(), `"log.retention.ms":"never"`)
	var topics []string
	for topic, members := range map[string]string{
		"vendor":    `"retention.ms":"-1","confluent.value.schema.validation":"true"`,
		"conflict":  `"retention.ms":"-1","max.compaction.lag.ms":"3600000"`,
		"invalid":   `"retention.ms":"forever"`,
		"malformed": `"retention.ms":-1`,
		"inherits":  ``,
	} {
		create(t, c, "-1", topic)
		write(t, c, znode.TopicConfig(topic), members)
		topics = append(topics, topic)
	}
	produceOld(t, c, topics...)
	fixture.Check(t, set(t, c, 2, "", "log.cleaner.min.compaction.lag.ms", "7200000"))
	fixture.Check(t, set(t, c, 2, "vendor", "segment.ms", "60000"))
	if props := stored(t, c, znode.TopicConfig("vendor")); len(props) != 3 {
		t.Errorf("a key was dropped: %v", props)
	}
	if err := set(t, c, 2, "malformed", "segment.ms", "60000"); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("changing a malformed config: %v", err)
	}
	wantKept(t, c, topics...)
	c.Node(lagging).Stop()
	c.Node(lagging).Restart(c.T())
	wantKept(t, c, topics...)

	write(t, c, znode.BrokerDefaultConfig(), "")
	fixture.Check(t, set(t, c, 2, "invalid", "retention.ms", "1"))
	real.Until(t, time.Minute, "retention resumes", func() bool { return len(emptied(t, c, "invalid", "inherits")) == 2 })
}

func laggingChanges(t *testing.T, c *fixture.Cluster, s servers) {
	create(t, c, "-1", "changed")
	for i := range 5 {
		value := fmt.Sprint(1000 + i)
		lag(t, c, s, func() {
			fixture.Check(t, set(t, c, 0, "changed", "retention.ms", value))
			fixture.Check(t, set(t, c, lagging, "changed", "segment.ms", value))
		})
		if got := stored(t, c, znode.TopicConfig("changed")); !maps.Equal(got, map[string]string{"retention.ms": value, "segment.ms": value}) {
			t.Fatalf("a change was undone: %v", got)
		}
	}
}

func laggingCreation(t *testing.T, c *fixture.Cluster, s servers) {
	var topics []string
	for i := range 200 {
		if topics = append(topics, fmt.Sprint("kept-", i)); i%20 == 19 {
			lag(t, c, s, func() { create(t, c, "-1", topics[i-19:]...) })
			produceOld(t, c, topics[i-19:]...)
		}
	}
	wantKept(t, c, topics...)
}

func unreachable(t *testing.T, c *fixture.Cluster, s servers) {
	create(t, c, "1", "raised")
	emptied(t, c, "raised") // the broker has opened the log
	b := c.Node(lagging)
	before := len(b.Output())
	s.follower.Signal(syscall.SIGSTOP)
	fixture.Check(t, set(t, c, 0, "raised", "retention.ms", "-1"))
	b.UntilRunning(time.Minute, "suspends retention", func() bool { return strings.Contains(b.Output()[before:], "cannot confirm topic configs") })
	produceOld(t, c, "raised")
	s.follower.Signal(syscall.SIGCONT)
	wantKept(t, c, "raised")
}

func barrier(t *testing.T, s servers) {
	for chroot, perms := range map[string]int32{"/readable": jute.PermRead, "/unreadable": jute.PermCreate} {
		zk, err := zookeeper.New(zookeeper.Options{Connect: s.leader.Addr + chroot})
		fixture.Check(t, err)
		defer zk.Close()
		fixture.Check(t, zk.Start(t.Context()))
		acl := jute.WorldACL()
		acl[0].Perms = perms
		_, err = zk.SetACL(t.Context(), "/", acl, zookeeper.AnyVersion)
		fixture.Check(t, err)

		s.follower.Signal(syscall.SIGSTOP)
		s.other.Signal(syscall.SIGSTOP)
		real.Until(t, 10*time.Second, "a barrier waits for the paused followers", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			return errors.Is(zk.Barrier(ctx), context.DeadlineExceeded) && zk.Connected()
		})
		s.follower.Signal(syscall.SIGCONT)
		s.other.Signal(syscall.SIGCONT)
		fixture.Check(t, zk.Barrier(t.Context()))
	}
}

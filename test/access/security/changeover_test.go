//go:build interop

package security

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// changeover is two brokers, either of which runs as Kafka or as Barnabas from
// the same files.
type changeover struct {
	t            *testing.T
	zk, options  string
	stores       javaStores
	certificate  tls.Certificate
	addrs, files map[int]string
	brokers      map[int]*real.Process
	root         *kgo.Client

	acknowledged atomic.Int64
	denials      [3]atomic.Int64 // by broker id
}

func newChangeover(t *testing.T) *changeover {
	const digest = "org.apache.zookeeper.server.auth.DigestLoginModule"
	c := &changeover{t: t, stores: keytoolStores(t), addrs: map[int]string{}, files: map[int]string{}, brokers: map[int]*real.Process{}}
	c.certificate = must(clientSettings(c.stores.clientProperties()...).TLS()).Certificates[0]
	c.zk = real.StartZooKeeper(t, "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
		"-Djava.security.auth.login.config="+writeLines(t, "Server {", digest+` required user_kafka="`+secretMark+`kafka";`, "};")).Addr
	c.options = "-Djava.security.auth.login.config=" +
		writeLines(t, "KafkaServer {", passwordEntry(scramModule, "broker"), "};", "Client {", passwordEntry(digest, "kafka"), "};")
	t.Setenv("KAFKA_OPTS", c.options)
	for _, user := range []string{"broker", "app", "guest", "denied"} {
		addSCRAMUser(t, c.zk, user)
	}
	barnabas(t, "configs", "--zookeeper", c.zk, "--alter", "--entity-type", "users", "--entity-name", "guest", "--add-config", "producer_byte_rate=10000")
	for id := 1; id <= 2; id++ {
		c.addrs[id] = "localhost:" + real.FreePort(t)
		c.files[id] = writeLines(t, append(c.stores.brokerProperties(), fmt.Sprint("broker.id=", id), "log.dirs="+t.TempDir(),
			"zookeeper.connect="+c.zk, "zookeeper.set.acl=true", "log.cleaner.dedupe.buffer.size=4000000",
			"listeners=SASL_SSL://"+c.addrs[id], "security.inter.broker.protocol=SASL_SSL", "listener.name.sasl_ssl.ssl.client.auth=required",
			"sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512", tokenKey,
			// With this, a broker that served before loading its ACLs would allow everything.
			"allow.everyone.if.no.acl.found=true",
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:broker")...)
		c.start(id, "kafka")
	}
	c.root = c.client(1, "broker")
	return c
}

func (c *changeover) client(id int, user string, opts ...kgo.Opt) *kgo.Client {
	return newClient(c.t, c.addrs[id], append(opts, c.stores.dial(1, c.certificate), asUser(user))...)
}

func (c *changeover) start(id int, kind string) {
	cmd, ready := exec.Command(real.Binary(c.t), "start", c.files[id]), "is ready"
	if kind == "kafka" {
		cmd, ready = real.Java(c.t, "3.9.1", "kafka.Kafka", c.options, "--", c.files[id]), "started (kafka.server.KafkaServer)"
	}
	p := real.Start(c.t, fmt.Sprint(kind, "-", id), cmd)
	p.UntilRunning(5*time.Minute, "starts", func() bool { return strings.Contains(p.Output(), ready) })
	c.brokers[id] = p
}

// settle waits for full ISRs, and then for more load on the brokers as they are.
func (c *changeover) settle(id int) {
	client := c.client(id, "broker") // the broker that just started has no stale metadata
	defer client.Close()
	real.Until(c.t, 3*time.Minute, "both brokers are in every ISR", func() bool {
		r, err := request[*kmsg.MetadataResponse](c.t, client, kmsg.NewPtrMetadataRequest())
		if err != nil || len(r.Topics) == 0 {
			return false
		}
		for _, topic := range r.Topics {
			for _, p := range topic.Partitions {
				if len(p.ISR) != len(p.Replicas) {
					return false
				}
			}
		}
		return true
	})
	records, denials := c.acknowledged.Load(), c.denials[id].Load()
	real.Until(c.t, 3*time.Minute, "the load goes on", func() bool { return c.acknowledged.Load() > records+50 && c.denials[id].Load() > denials })
}

// load has app write numbered records, while a user without ACLs keeps asking
// each broker for the topic.
func (c *changeover) load() (stop func()) {
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(c.t.Context())
	repeat := func(f func()) {
		running.Go(func() {
			for tick := time.Tick(25 * time.Millisecond); ctx.Err() == nil; <-tick {
				f()
			}
		})
	}
	app := c.client(1, "app", kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.UnknownTopicRetries(-1))
	context.AfterFunc(c.t.Context(), app.Close) // ends a write that a failed test left in flight
	repeat(func() {
		if err := app.ProduceSync(c.t.Context(), &kgo.Record{Topic: "orders", Value: fmt.Append(nil, c.acknowledged.Load())}).FirstErr(); err != nil {
			c.t.Errorf("produce: %v", err)
			cancel()
		}
		c.acknowledged.Add(1)
	})
	for id := range c.addrs {
		denied := c.client(id, "denied")
		repeat(func() {
			r, err := request[*kmsg.ListOffsetsResponse](c.t, denied, &kmsg.ListOffsetsRequest{ReplicaID: -1,
				Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}})
			if err != nil {
				return // the broker is down
			}
			if c.denials[id].Add(1); r.Topics[0].Partitions[0].ErrorCode != kerr.TopicAuthorizationFailed.Code {
				c.t.Errorf("broker %d served a denied client: %+v", id, r)
				cancel()
			}
		})
	}
	stop = func() { cancel(); running.Wait() }
	c.t.Cleanup(stop)
	return stop
}

// throttleHook notes that a broker throttled the client.
type throttleHook struct{ atomic.Bool }

func (h *throttleHook) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) { h.Store(true) }

// checkAccess creates an ACL through one broker and checks it on both, and checks
// that this broker applies quotas and demands a certificate.
func (c *changeover) checkAccess(id int, topic string) {
	t := c.t
	create := &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{int32(id), int32(3 - id)}}}}}}
	must(0, kerr.ErrorForCode(must(create.RequestWith(t.Context(), c.root)).Topics[0].ErrorCode))
	grant(t, c.root, id, "guest", kmsg.ACLResourceTypeTopic, topic, kmsg.ACLOperationWrite)
	for broker := range c.addrs {
		for _, user := range []string{"guest", "app"} {
			r := must(request[*kmsg.MetadataResponse](t, c.client(broker, user), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}))
			if code := r.Topics[0].ErrorCode; (code == kerr.TopicAuthorizationFailed.Code) != (user == "app") {
				t.Errorf("%s on broker %d as %s: error %d", topic, broker, user, code)
			}
		}
	}
	var throttled throttleHook
	guest := c.client(id, "guest", kgo.WithHooks(&throttled), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(100))
	defer guest.Close()
	if err := guest.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 130_000)}).FirstErr(); err != nil || !throttled.Load() {
		t.Errorf("producing to %s: error = %v, throttled = %t; want a throttled success", topic, err, throttled.Load())
	}
	if ping(t, c.addrs[id], c.stores.dial(1), asUser("app")) == nil {
		t.Errorf("%s: connected without a certificate", topic)
	}
}

// checkZnodes checks that what a broker wrote is closed to anonymous sessions.
func (c *changeover) checkZnodes(id int, topic string, token createdToken) {
	zk := keeper(c.t, c.zk)
	for _, path := range []string{"/kafka-acl/Topic/" + topic, "/brokers/topics/" + topic, fmt.Sprint("/brokers/ids/", id), "/controller"} {
		if _, err := zk.Set(c.t.Context(), path, nil, -1); !errors.Is(err, jute.ErrNoAuth) {
			c.t.Errorf("anonymous write of %s: %v", path, err)
		}
	}
	if _, _, err := zk.Get(c.t.Context(), znode.DelegationTokenPath(token.TokenID)); !errors.Is(err, jute.ErrNoAuth) {
		c.t.Errorf("anonymous read of a token: %v", err)
	}
}

// checkConfig repeats the manual's check of the first broker's files until it passes.
func (c *changeover) checkConfig() {
	line := manual.Arguments(c.t, "docs/operate/migration/security-from-kafka.md", "barnabas")[0]
	args := strings.Fields(strings.ReplaceAll(line, "server.properties", c.files[1]))
	real.Until(c.t, 3*time.Minute, line, func() bool {
		stdout, stderr, err := real.Try(c.t, time.Minute, exec.Command(real.Binary(c.t), args...))
		c.t.Log(stdout, stderr)
		return err == nil && strings.Contains(stdout, "Broker 1 can be replaced now.")
	})
}

func TestSecuredClusterChangesOverAndBack(t *testing.T) {
	c := newChangeover(t)
	createOnBoth(t, kadm.NewClient(c.root), 1)
	must(kadm.NewClient(c.root).CreateTopic(t.Context(), 2, 2, nil, "orders"))
	grant(t, c.root, 1, "broker", kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLOperationAll)
	grant(t, c.root, 1, "app", kmsg.ACLResourceTypeTopic, "orders", kmsg.ACLOperationAll)
	token := must(request[createdToken](t, c.client(1, "app"), &kmsg.CreateDelegationTokenRequest{}))
	stop := c.load()
	c.settle(1)
	c.checkConfig()
	for _, kind := range []string{"barnabas", "kafka"} {
		for id := 1; id <= 2; id++ {
			c.brokers[id].Stop()
			c.start(id, kind)
			c.settle(id)
			if err := ping(t, c.addrs[id], c.stores.dial(1, c.certificate), withToken(token)); err != nil {
				t.Errorf("%s %d rejects an earlier token: %v", kind, id, err)
			}
			token = must(request[createdToken](t, c.client(id, "app"), &kmsg.CreateDelegationTokenRequest{}))
			c.checkAccess(id, fmt.Sprint(kind, id))
			c.checkZnodes(id, fmt.Sprint(kind, id), token)
		}
	}
	stop()

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	consumer, seen := c.client(1, "app", kgo.ConsumeTopics("orders")), map[int]bool{}
	for int64(len(seen)) < c.acknowledged.Load() {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("read %d of %d records: %v", len(seen), c.acknowledged.Load(), err)
		}
		for _, r := range fetches.Records() {
			n := must(strconv.Atoi(string(r.Value)))
			if seen[n] {
				t.Errorf("record %d is duplicated", n)
			}
			seen[n] = true
		}
	}
	t.Logf("%d records, %d denials", len(seen), c.denials[1].Load()+c.denials[2].Load())
}

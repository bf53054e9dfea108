//go:build interop

package client

import (
	"fmt"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const aclAuthorizer = "kafka.security.authorizer.AclAuthorizer"

func startWithACLs(t *testing.T) *embedded {
	return startEmbedded(t, 1,
		barnabastest.WithProperty("authorizer.class.name", aclAuthorizer),
		barnabastest.WithProperty("allow.everyone.if.no.acl.found", "true"),
	)
}

// allowAllBut allows everyone everything that is not denied.
func allowAllBut(t *testing.T, admin *kadm.Client, denied ...*kadm.ACLBuilder) {
	create := func(acls *kadm.ACLBuilder) {
		results, err := admin.CreateACLs(t.Context(), acls.ResourcePatternType(kadm.ACLPatternLiteral))
		fixture.Check(t, err)
		for _, r := range results {
			fixture.Check(t, r.Err)
		}
	}
	create(kadm.NewACLs().Topics("*").Clusters().Operations(kadm.OpAll).Allow("User:*").AllowHosts("*"))
	for _, acls := range denied {
		create(acls.Deny("User:*").DenyHosts("*"))
	}
}

func TestQuickFailoverDoesWithoutIdempotenceThatIsDenied(t *testing.T) {
	e := startWithACLs(t)
	// The permission to write to any topic would imply IdempotentWrite.
	writes := kadm.NewACLs().Topics("*").Operations(kadm.OpWrite)
	allowAllBut(t, e.admin, writes, kadm.NewACLs().Clusters().Operations(kadm.OpIdempotentWrite))
	p := e.producer(quickFailover)
	wantError(t, p.Send(e.ctx, record("denied")), kerr.TopicAuthorizationFailed)

	_, err := e.admin.DeleteACLs(e.ctx, writes)
	fixture.Check(t, err)
	real.Until(t, time.Minute, "the record is accepted", func() bool { return p.Send(e.ctx, record("allowed")) == nil })
	if id := e.stored()[0].ProducerID; id >= 0 {
		t.Errorf("the producer id is %d", id)
	}
}

// Only Kafka stores a topic in an old format.
func TestQuickFailoverWritesToAnOldMessageFormat(t *testing.T) {
	t.Parallel()
	broker, _ := real.SharedKafka(t, "2.8.2",
		"log.message.format.version=0.10.2", "authorizer.class.name="+aclAuthorizer, "allow.everyone.if.no.acl.found=true")
	createTopic(t, broker, "described", 1, nil)
	createTopic(t, broker, "t", 1, nil)
	allowAllBut(t, admin(t, broker), kadm.NewACLs().Topics("t").Operations(kadm.OpDescribeConfigs))
	ctx := within(t, 3*time.Minute)
	p, err := client.NewProducer(client.Brokers(broker), client.Retries(300, 100*time.Millisecond), quickFailover)
	fixture.Check(t, err)
	defer p.Close(ctx)
	fixture.Check(t, p.Send(ctx, &client.Record{Topic: "described"}))

	// The producer learns the format of this topic only from a rejection.
	const count = 20_000 // some are sent after that rejection
	first := time.Now().Add(-time.Hour).Truncate(time.Millisecond)
	for i := range count {
		fixture.Check(t, p.SendAsync(ctx, &client.Record{Topic: "t", Value: fmt.Sprint(i), Timestamp: first}, nil))
	}
	fixture.Check(t, p.Flush(ctx))

	drain(t, broker, "t", count, func(r *kgo.Record) {
		if string(r.Value) != fmt.Sprint(r.Offset) || !r.Timestamp.Equal(first) {
			t.Fatalf("offset %d has record %s of %v, want record %[1]d of %[4]v", r.Offset, r.Value, r.Timestamp, first)
		}
	})
}

func TestAConsumerReturnsARejectedLogin(t *testing.T) {
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	e := startEmbedded(t, 1,
		barnabastest.WithProperty("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"),
		barnabastest.WithProperty("sasl.enabled.mechanisms", "PLAIN"),
		barnabastest.WithProperty("listener.name.sasl_plaintext.plain.sasl.jaas.config", module+`user_app="right";`),
	)
	member, _ := e.join()
	member.Close() // the group "g" now has an offset, so its rebalance asks no broker

	for _, group := range []string{"g", "new"} {
		c, err := client.NewConsumer(e.ctx, client.ZooKeeper(e.ZooKeeper()), client.Group(group), client.Logger(quiet),
			client.Rebalances(1000, time.Second), client.ConsumerProperties(map[string]string{
				"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": module + `username="app" password="wrong";`,
			}))
		fixture.Check(t, err)

		streams, err := c.Streams(e.ctx, map[string]int{"t": 1})
		if err == nil {
			_, err = streams["t"][0].Next(e.ctx)
		}
		c.Close()
		wantError(t, err, kerr.SaslAuthenticationFailed)
	}
}

func TestAConsumerLogsATopicThatIsDenied(t *testing.T) {
	e := startWithACLs(t)
	e.fill("t", 2)
	c, stream := e.join()
	e.wantNext(stream, 0)
	c.Close() // with a committed offset, the next rebalance asks no broker

	everything := kadm.NewACLs().Topics("t").Operations(kadm.OpAll)
	allowAllBut(t, e.admin, everything)
	log := &logCounter{text: kerr.TopicAuthorizationFailed.Message}
	e.join(log.option())
	real.Until(t, time.Minute, "the denial is logged", func() bool { return log.lines.Load() == 1 })
}

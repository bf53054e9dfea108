//go:build interop

package client

import (
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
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
	broker := real.Kafka(t, "2.8.2", 1, real.ZooKeeper(t),
		"log.message.format.version=0.10.2", "authorizer.class.name="+aclAuthorizer, "allow.everyone.if.no.acl.found=true").Addr
	createTopic(t, broker, "described", 1, nil)
	createTopic(t, broker, "t", 1, nil)
	allowAllBut(t, admin(t, broker), kadm.NewACLs().Topics("t").Operations(kadm.OpDescribeConfigs))
	ctx := within(t, 3*time.Minute)
	p, err := client.NewProducer(client.Brokers(broker), client.Retries(300, 100*time.Millisecond), quickFailover)
	fixture.Check(t, err)
	defer p.Close(ctx)
	fixture.Check(t, p.Send(ctx, &client.Record{Topic: "described"}))

	// The producer learns the format of this topic only from a rejection.
	wantError(t, p.Send(ctx, record("rejected")), kerr.UnsupportedForMessageFormat)
	results, err := p.SendSync(ctx, record("next"))
	if err != nil || results[0].Offset != 0 {
		t.Errorf("the result is %+v", results[0])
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

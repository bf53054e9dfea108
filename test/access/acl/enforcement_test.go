//go:build interop

package acl

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func mayWrite(c *raw.Conn, topic string) bool {
	return !hasError(raw.Do[kmsg.Response](c, produce(9, topic, 1)), wire.TopicAuthorizationFailed)
}

func awaitLog(p *real.BarnabasBroker, text string) {
	p.UntilRunning(deadline, text, func() bool { return strings.Contains(p.Output(), text) })
}

// testPropagation checks that a change on either broker reaches an open
// connection to the other.
func testPropagation(t *testing.T, a, b *broker) {
	for _, pair := range [][2]*broker{{a, b}, {b, a}} {
		for _, patternType := range []acl.PatternType{acl.Literal, acl.Prefixed} {
			c, binding := pair[1].login(t, "alice"), allow("alice", acl.Write, acl.Topic, "shared")
			binding.Pattern.Type = patternType
			pair[0].grant(t, binding)
			real.Until(t, deadline, "grant", func() bool { return mayWrite(c, "shared") })
			pair[0].revoke(t, "alice")
			real.Until(t, deadline, "revocation", func() bool { return !mayWrite(c, "shared") })
		}
	}
}

// testFetchRevocation holds for Kafka and Barnabas alike.
func testFetchRevocation(t *testing.T, b *broker) {
	topic := raw.NewTopic(t, b.addr, 1)
	b.grant(t, allow("alice", acl.Read, acl.Topic, topic))
	c := b.login(t, "alice")
	r := request(t, kmsg.Fetch, 11, `{"ReplicaID":-1,"SessionEpoch":0,"Topics":[{"Topic":"`+topic+`","Partitions":[{"CurrentLeaderEpoch":-1,"PartitionMaxBytes":999}]}]}`).(*kmsg.FetchRequest)
	r.SessionID = succeed(t, c, r).(*kmsg.FetchResponse).SessionID
	r.Topics = nil
	expect := func(when string, c *raw.Conn, denied bool) {
		r.SessionEpoch++
		if got := raw.Do[kmsg.Response](c, r); hasError(got, wire.TopicAuthorizationFailed) != denied || succeeded(got) == denied {
			t.Errorf("%s: fetch response = %s, want denied: %t", when, toJSON(got), denied)
		}
	}
	expect("idle session", c, false)
	expect("another user in the session", b.login(t, "none"), true)
	expect("the owner again", c, false)
	b.revoke(t, "alice")
	expect("after revocation", c, true)
	succeed(t, b.admin, produce(9, topic, 1))
	expect("with new records", c, true)
}

func TestTwoBrokers(t *testing.T) {
	t.Parallel()
	users := []string{"alice", "none"}
	first, process := startBarnabas(t, 1, users, "authorizer.class.name=kafka.security.auth.SimpleAclAuthorizer")
	testFetchRevocation(t, first)
	second, _ := startBarnabas(t, 2, users, "zookeeper.connect="+process.Keeper, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	testPropagation(t, first, second)
	awaitLog(process, "principal=User:alice host=127.0.0.1 operation=Write resource=Topic:LITERAL:shared api=Produce")

	// Concurrent changes of one znode lose nothing.
	const writers = 20
	var pending []func()
	for i := range writers {
		c := raw.Dial(t, []*broker{first, second}[i%2].addr)
		r := request(t, kmsg.CreateACLs, 3, `{"Creations":[{"ResourceName":"contended",`+strings.ReplaceAll(guestACL, "$N", fmt.Sprint(i))+`}]}`)
		id := c.Write(r)
		pending = append(pending, func() {
			if got, err := c.Read(r, id, deadline); err != nil || !succeeded(got) {
				t.Errorf("response to writer %d = %s, %v; want success", i, toJSON(got), err)
			}
		})
	}
	for _, wait := range pending {
		wait()
	}
	deleted := succeed(t, first.admin, request(t, kmsg.DeleteACLs, 3, `{"Filters":[{`+anyACL+`}]}`)).(*kmsg.DeleteACLsResponse)
	if n := len(deleted.Results[0].MatchingACLs); n != writers {
		t.Errorf("%d of %d ACLs were stored", n, writers)
	}
}

func TestMalformedZnodesNeverWidenAccess(t *testing.T) {
	t.Parallel()
	b, process := startBarnabas(t, 1, []string{"alice"}, "allow.everyone.if.no.acl.found=true")
	zk, err := zookeeper.New(zookeeper.Options{Connect: process.Keeper})
	if err != nil {
		t.Fatal(err)
	}
	defer zk.Close()
	if err := zk.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	const deny = `{"version":1,"acls":[{"principal":"User:alice","permissionType":"Deny","operation":"Write","host":"*"}]}`
	malformed := []string{"not JSON", "null", " ", deny[:40], `{"version":1,"acls":null}`}
	for from, to := range map[string]string{":1": ":2", "acls": "acl", "User:": "", "Deny": "Denny", "Write": "Any", "host": "hosts"} {
		malformed = append(malformed, strings.Replace(deny, from, to, 1))
	}
	c := b.login(t, "alice")
	topic := func(i int) string { return fmt.Sprintf("t%02d", i) }
	for i, data := range malformed {
		r := znode.ACLResource{Type: "Topic", Name: topic(i), Pattern: []znode.PatternType{znode.Literal, znode.Prefixed}[i%2]}
		notification := znode.EncodeACLChange(r)
		if i%3 == 0 {
			notification = []byte("malformed too")
		}
		if _, err := zk.Multi(t.Context(), zookeeper.CreateOp(r.Path(), []byte(data), zookeeper.Persistent),
			zookeeper.CreateOp(znode.ACLChangesPath(r.Pattern)+"/"+znode.ACLChangePrefix, notification, zookeeper.PersistentSequential)); err != nil {
			t.Fatal(err)
		}
		real.Until(t, deadline, "denial after "+data, func() bool { return !mayWrite(c, topic(i)) })
		awaitLog(process, "path="+r.Path())
	}
	if !mayWrite(c, "unrelated") || !mayWrite(b.admin, topic(0)) {
		t.Error("other resources and super users must be unaffected")
	}
	if r := raw.Do[kmsg.Response](b.admin, request(t, kmsg.CreateACLs, 3, `{"Creations":[{"ResourceName":"t00",`+guestACL+`}]}`)); !strings.Contains(toJSON(r), "unreadable") {
		t.Errorf("adding to a malformed znode: %s", toJSON(r))
	}
	b.grant(t, allow("*", acl.All, acl.Topic, "*"))
	process.Stop()
	process.Restart(t)
	c = b.login(t, "alice")
	for i, data := range malformed {
		if mayWrite(c, topic(i)) {
			t.Errorf("allowed after a restart: %s", data)
		}
	}
	succeed(t, raw.Dial(t, b.addr), request(t, kmsg.DeleteACLs, 3, `{"Filters":[{`+anyACL+`,"ResourceName":"t00"}]}`))
	if !mayWrite(c, topic(0)) {
		t.Error("deleting all ACLs of the resource did not remove the malformed znode")
	}
}

// Kafka 3.9 in ZooKeeper mode has nothing to compare these two with.
func TestConsumerProtocolAndWhy(t *testing.T) {
	t.Parallel()
	b, _ := startBarnabas(t, 1, []string{"alice"}, "group.coordinator.rebalance.protocols=classic,consumer")
	raw.CreateTopic(t, b.addr, "visible", 1)
	raw.CreateTopic(t, b.addr, "hidden", 2)
	raw.Coordinated(t, b.addr, "g")
	c := b.login(t, "alice")
	expect := func(r kmsg.Request, code wire.Code) {
		t.Helper()
		if got := raw.Do[kmsg.Response](c, r); !hasError(got, code) {
			t.Errorf("%s response = %s, want %v", kmsg.NameForKey(r.Key()), toJSON(got), code)
		}
	}
	heartbeat := func(subscription string) kmsg.Request {
		return request(t, kmsg.ConsumerGroupHeartbeat, 1, `{"Group":"g","MemberID":"m","RebalanceTimeoutMillis":60000,"Topics":[],`+subscription+`}`)
	}
	why := func(topic string) kmsg.Request {
		r := kmsg.NewPtrDescribeClusterRequest()
		r.UnknownTags.Set(command.Tag, fmt.Appendf(nil, "%s %q", adminreq.WhyCommand, topic))
		return r
	}
	byRegex, describe := heartbeat(`"SubscribedTopicRegex":".*"`), &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}
	assignedTopics := func() int {
		return len(succeed(t, c, byRegex).(*kmsg.ConsumerGroupHeartbeatResponse).Assignment.Topics)
	}
	real.Until(t, deadline, "denial", func() bool { return hasError(raw.Do[kmsg.Response](c, byRegex), wire.GroupAuthorizationFailed) })
	expect(describe, wire.GroupAuthorizationFailed)
	expect(why("visible"), wire.ClusterAuthorizationFailed)

	b.grant(t, allow("*", acl.Read, acl.Group, "g"), allow("alice", acl.Read, acl.Topic, "visible"), allow("*", acl.Describe, acl.Cluster, acl.ClusterName))
	expect(why("hidden"), wire.TopicAuthorizationFailed)
	expect(why("visible"), wire.None)
	expect(heartbeat(`"SubscribedTopicNames":["visible","hidden"]`), wire.TopicAuthorizationFailed)
	if n := assignedTopics(); n != 1 {
		t.Errorf("the regex matched %d topics, want only the visible one", n)
	}
	expect(describe, wire.None)

	// A fetch that is already waiting delivers nothing after a revocation.
	waiting := b.login(t, "alice")
	fetch := request(t, kmsg.Fetch, 4, `{"ReplicaID":-1,"MaxWaitMillis":600000,"MinBytes":1,"Topics":[{"Topic":"visible","Partitions":[{"PartitionMaxBytes":999}]}]}`)
	id := waiting.Write(fetch)
	b.revoke(t, "alice")
	succeed(t, b.admin, produce(9, "visible", 1))
	if got, err := waiting.Read(fetch, id, deadline); err != nil || !hasError(got, wire.TopicAuthorizationFailed) {
		t.Errorf("waiting fetch: %s, %v", toJSON(got), err)
	}
	expect(describe, wire.TopicAuthorizationFailed)
	real.Until(t, deadline, "the regex to lose the revoked topic", func() bool { return assignedTopics() == 0 })

	unacknowledged := produce(9, "visible", 1)
	unacknowledged.Acks = 0
	if _, err := c.Try(unacknowledged); err != raw.ErrClosed {
		t.Errorf("denied Produce with acks=0: %v, want a closed connection", err)
	}
}

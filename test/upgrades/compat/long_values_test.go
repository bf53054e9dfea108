//go:build interop

package compat

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// sendWithLong sends a flexible request in which a long text, which kmsg does not encode, replaces the string LONG.
func sendWithLong(t *testing.T, addr string, r kmsg.Request, long string) kmsg.Response {
	var short, replacement wire.Writer
	short.String(true, "LONG")
	replacement.String(true, long)
	frame := bytes.Replace(kmsg.NewRequestFormatter().AppendRequest(nil, r, 1), short.B, replacement.B, 1)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))

	conn := raw.Dial(t, addr)
	conn.Send(frame)
	response, err := conn.Read(r, 1, time.Minute)
	fixture.Check(t, err)
	return response
}

// aclPage returns what the web UI shows of the ACLs.
func aclPage(t *testing.T, u fixture.User) string {
	address := "127.0.0.1:" + real.FreePort(t)
	real.Start(t, "ui", u.Command("ui --listen "+address))
	var page []byte
	real.Until(t, time.Minute, "the web UI", func() bool {
		response, err := http.Get("http://" + address + "/api/acls")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		page, err = io.ReadAll(response.Body)
		return err == nil
	})
	return string(page)
}

//problem:causes value-too-long only an earlier release stores such a value
func TestLongValuesOfAnEarlierReleaseStayInForceAndCanBeDeleted(t *testing.T) {
	t.Parallel()
	const key, status, code = "leader.replication.throttled.replicas", "status --output json", "value-too-long"
	const authorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"
	c := fixture.StartOn(t, fixture.Embedded, 1, fixture.OfRelease(real.Release0_13), fixture.WithoutFsync,
		fixture.With(authorizer, "allow.everyone.if.no.acl.found=true", "offsets.topic.num.partitions=1",
			"group.consumer.session.timeout.ms=600000", "group.consumer.max.session.timeout.ms=600000"))
	addr := c.Seeds()[0]
	for _, topic := range []string{"moving", "closed", "usual"} {
		c.CreateTopic(topic, 1, "retention.ms=7777777")
	}
	c.Run("acls add --topic listed --allow-principal User:listed --operation Read")

	sendWithLong(t, addr, &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "moving",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: new("LONG")}},
	}}}, strings.Repeat("10000:1,", 6000)+"0:0")
	sendWithLong(t, addr, &kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "closed", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "LONG", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}, "User:"+strings.Repeat("x", 40_000))

	// The member's record must not keep its partition of __consumer_offsets from loading.
	raw.Coordinated(t, addr, "long")
	c.Commit("usual", "usual", 0, 0)
	join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	join.Group, join.RebalanceTimeoutMillis, join.SubscribedTopicNames = "long", 60_000, []string{"LONG"}
	join.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	joined := sendWithLong(t, addr, join, strings.Repeat("x", 40_000)).(*kmsg.ConsumerGroupHeartbeatResponse)
	fixture.Check(t, wire.ResponseError(joined.ErrorCode, joined.ErrorMessage))

	c.Roll(real.Binary(t))
	raw.Coordinated(t, addr, "long")
	described := raw.Ask[*kmsg.ConsumerGroupDescribeResponse](t, addr, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"long"}}).Groups[0]
	fixture.Contains(t, fmt.Sprint(wire.ResponseError(described.ErrorCode, described.ErrorMessage)), "SubscribedTopics is longer")
	c.AwaitCommitted("usual", "usual", 0)

	// A topic with any ACL is closed to everyone else.
	fixture.Lacks(t, c.Succeeds("topics list", "usual"), "closed")
	c.Await(status, code, key+" of topic moving", "the ACL Deny Read on", "User:xxx")
	c.Succeeds("acls list", "User:listed", "cannot be listed")
	fixture.Contains(t, aclPage(t, c.User), "User:listed", "cannot be listed")
	c.Succeeds("configs describe usual", "retention.ms")
	c.Fails("configs describe moving", key, "longer than")
	java := real.Run(t, 5*time.Minute, real.Java(t, "4.4.0", "testdata/ListTheRest.java", addr))
	fixture.Contains(t, java, "usual: 7777777", "moving: InvalidConfigurationException", "acls: [User:listed]")

	// Whatever copies or compares all ACLs would miss the Deny.
	c.Succeeds("configs alter --topic moving --delete-config " + key)
	c.Succeeds("configs describe moving", "retention.ms")
	file := filepath.Join(t.TempDir(), "acls.yaml")
	const declared = "users:\n- name: app\n  password: app-secret\n  acls:\n  - resource: {type: topic, name: other}\n    operations: [read]\n"
	fixture.Check(t, os.WriteFile(file, []byte(declared), 0o600))
	c.Fails("export", "cannot be listed")
	c.Fails("acls list --output json", "cannot be listed")
	c.Fails("apply --prune "+file, "cannot be listed")
	c.Succeeds("apply --dry-run "+file, "User:app")
	standby := fixture.Single(t, authorizer, "super.users=User:ANONYMOUS")
	standby.Fails("mirror create --name copy --topics usual --acls --source "+addr, "cannot be listed")

	c.Succeeds("acls remove --topic closed --yes")
	c.AwaitGone(status, code)
	c.Await("topics list", "closed")
	c.Succeeds("export", "User:listed")
}

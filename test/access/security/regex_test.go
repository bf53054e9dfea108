//go:build interop

package security

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMetadataOmitsADeniedTopicIDOnlyWhileAnACLNamesAGroup(t *testing.T) {
	t.Parallel()
	b := startGroupBroker(t)
	byID := &kmsg.MetadataRequest{Version: 12}
	for _, topic := range []string{"open", "secret"} {
		b.CreateTopic(topic, 1)
		byID.Topics = append(byID.Topics, kmsg.MetadataRequestTopic{TopicID: raw.TopicID(t, b.Bootstrap, topic)})
	}
	byID.Topics = append(byID.Topics, kmsg.MetadataRequestTopic{TopicID: [16]byte{1}})
	byName := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("secret")}}}
	b.Run("acls add --allow-principal User:alice --operation Describe --topic open")

	c := b.member(t)
	entries := func(in *kmsg.MetadataRequest) (list []string) {
		for _, topic := range raw.Do[*kmsg.MetadataResponse](c, in).Topics {
			name := "no name"
			if topic.Topic != nil {
				name = *topic.Topic
			}
			list = append(list, fmt.Sprint(name, ": ", topic.ErrorCode))
		}
		return slices.Sorted(slices.Values(list))
	}
	denied := fmt.Sprint("no name: ", int16(wire.TopicAuthorizationFailed))
	unknown := fmt.Sprint("no name: ", int16(wire.UnknownTopicID))
	fixture.Equal(t, entries(byID), unknown, denied, "open: 0")

	const grant = " --allow-principal Group:pay --operation Describe --topic secret"
	b.Run("acls add" + grant)
	fixture.Equal(t, entries(byID), unknown, "open: 0")
	fixture.Equal(t, entries(byName), fmt.Sprint("secret: ", int16(wire.TopicAuthorizationFailed)))
	b.logIn(t, c, "pay")
	fixture.Equal(t, entries(byID), unknown, "open: 0", "secret: 0")

	b.Run("acls remove --force" + grant)
	fixture.Equal(t, entries(byID), unknown, denied, "open: 0")
}

func TestJavaConsumersOfARegexFollowTheirRights(t *testing.T) {
	t.Parallel()
	b := startGroupBroker(t, "group.coordinator.rebalance.protocols=classic,consumer", "offsets.topic.num.partitions=1",
		"group.consumer.heartbeat.interval.ms=500", "group.consumer.min.heartbeat.interval.ms=500",
		"group.consumer.regex.refresh.interval.ms=10000", "group.consumer.session.timeout.ms=600000",
		"group.consumer.max.session.timeout.ms=600000") // alice sends no heartbeats while Java starts
	for _, topic := range []string{"t-old", "t-new"} {
		b.CreateTopic(topic, 4)
		for partition := range int32(4) {
			b.Send(b.Client(), topic, partition, "k=v")
		}
	}
	raw.Coordinated(t, b.Bootstrap, "gains")
	b.Run("acls add --allow-principal User:* --operation Read --group * --topic t-old")
	b.Run("acls add --allow-principal Group:new --allow-principal User:blog --operation Read --topic t-new")

	// In one group, alice brings the regex. She has the same groups as blog, but may not see t-new.
	alice := b.member(t)
	heartbeat := func(epoch int32) (next int32) {
		in := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		in.Version, in.Group, in.MemberID, in.MemberEpoch = 1, "left", "alice", epoch
		in.RebalanceTimeoutMillis, in.SubscribedTopicRegex, in.Topics = 60_000, new("t-.*"), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		r := raw.Do[*kmsg.ConsumerGroupHeartbeatResponse](alice, in)
		if r.ErrorCode != 0 {
			t.Fatalf("alice's heartbeat = %+v, want no error", r)
		}
		return r.MemberEpoch
	}
	heartbeat(heartbeat(0)) // the heartbeat after the one that creates a group resolves its regexes again

	// In the other, the connections of one account log in again at different moments.
	b.provider.TokenSeconds.Store(10)
	settings := func(account, group string) string {
		return writeLines(t, "bootstrap.servers="+b.oauth, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER",
			"sasl.oauthbearer.token.endpoint.url="+b.provider.URL+"/token", "sasl.login.callback.handler.class="+oauthHandler,
			"sasl.jaas.config="+oauthEntry(account), "sasl.login.refresh.min.period.seconds=0", "sasl.login.refresh.buffer.seconds=0",
			"sasl.login.refresh.window.factor=0.5", "group.protocol=consumer", "group.id="+group, "auto.offset.reset=earliest")
	}
	shop := settings("shop", "gains")
	allowProvider := "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + b.provider.URL + "/token"
	java := real.Start(t, "consumers", real.Java(t, "4.4.0", "testdata/RegexReaders.java", allowProvider, "--", "t-.*",
		settings("blog", "left"), shop, shop, shop, shop))
	awaitRead := func(group, topic string) {
		t.Helper()
		for partition := range 4 {
			line := fmt.Sprintf("%s read %s-%d", group, topic, partition)
			java.UntilRunning(2*time.Minute, line, func() bool { return strings.Contains(java.Output(), line) })
		}
	}
	awaitRead("gains", "t-old")
	b.Await("consumer-groups describe --members --group left", "consumer-left")

	b.provider.SetGroups("shop", "new")
	heartbeat(-1)
	awaitRead("gains", "t-new")
	awaitRead("left", "t-new")
}

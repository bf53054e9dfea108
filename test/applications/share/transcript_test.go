package share

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transcriptFile holds Kafka's responses. The test in kafka_test.go writes it.
const transcriptFile = "testdata/kafka-4.4.0.txt"

var transcriptProperties = append([]string{"allow.everyone.if.no.acl.found=true", "auto.create.topics.enable=false", "share.coordinator.state.topic.num.partitions=2"}, quickLocks...)

func TestProtocolEqualsKafkas(t *testing.T) {
	t.Parallel()
	b := real.Barnabas(t, 1, append(transcriptProperties, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer")...)
	configure(t, b.Addr, "auditors", longLock-1, noBackoff)
	configure(t, b.Addr, "workers", longLock-1, noBackoff, dropsJobs) // as Kafka does by default

	got := transcribe(t, b.Addr)
	i := slices.Index(got, "describe share.isolation.level: 0 read_committed false STRING")
	if i < 0 {
		t.Fatalf("the default isolation level is not read_committed:\n%s", strings.Join(got, "\n"))
	}
	got[i] = strings.Replace(got[i], "read_committed", "read_uncommitted", 1) // a deliberate difference
	compareTranscript(t, got)
}

func compareTranscript(t *testing.T, got []string) {
	want := strings.Split(strings.TrimSpace(string(must(os.ReadFile(transcriptFile))(t))), "\n")
	if len(got) != len(want) {
		t.Fatalf("%d lines, and Kafka has %d:\n%s", len(got), len(want), strings.Join(got, "\n"))
	}
	for i := range got {
		if got[i] != want[i] {
			t.Errorf("the response differs from Kafka's:\n  got   %s\n  Kafka %s", got[i], want[i])
		}
	}
}

// script sends the same requests to any broker, and notes the responses.
type script struct {
	t     *testing.T
	addr  string
	lines []string
}

func (s *script) note(what string, outcome ...any) {
	s.lines = append(s.lines, strings.TrimSpace(what+": "+fmt.Sprintln(outcome...)))
}

func transcribe(t *testing.T, addr string) []string {
	s := &script{t: t, addr: addr}
	for _, topic := range []string{"jobs", "ledger", "secret"} {
		raw.CreateTopic(t, addr, topic, 1)
	}
	raw.Coordinated(t, addr, "workers")
	for _, part := range []func(){s.configs, s.membership, s.sessions, s.delivery, s.committed, s.offsets, s.states, s.denials} {
		part()
	}
	return s.lines
}

func (s *script) configs() {
	for _, setting := range []string{"nope=1", "share.delivery.count.limit=11", "share.delivery.count.limit=x", "share.isolation.level=x", "consumer.session.timeout.ms=1",
		"share.auto.offset.reset=by_duration:1h", "share.auto.offset.reset=by_duration:PT1H", "errors.deadletterqueue.topic.name=__x", "consumer.session.timeout.ms=50000"} {
		s.note("config "+setting, alterConfig(s.t, s.addr, kmsg.ConfigResourceTypeGroupConfig, "other", setting))
	}
	s.note("config of the empty group id", alterConfig(s.t, s.addr, kmsg.ConfigResourceTypeGroupConfig, "", earliest))
	configure(s.t, s.addr, "workers", longLock, earliest, "share.delivery.count.limit=3")
	for _, key := range []string{"share.delivery.count.limit", "share.partition.max.record.locks", "share.isolation.level"} {
		r := s.describeConfig("workers", key)
		s.note("describe "+key, r.ErrorCode, *r.Configs[0].Value, r.Configs[0].Source == kmsg.ConfigSourceGroupConfig, r.Configs[0].ConfigType)
	}
}

func (s *script) describeConfig(group, key string) kmsg.DescribeConfigsResponseResource {
	return raw.Ask[*kmsg.DescribeConfigsResponse](s.t, s.addr, &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, ConfigNames: []string{key}},
	}}).Resources[0]
}

func (s *script) describe(group string) string {
	g := raw.Ask[*kmsg.ShareGroupDescribeResponse](s.t, s.addr, &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{group}}).Groups[0]
	text := fmt.Sprintln(g.ErrorCode, g.GroupState, g.Assignor)
	for _, m := range g.Members {
		text += fmt.Sprintln(m.MemberID, m.ClientHost, m.SubscribedTopicNames, len(m.Assignment.TopicPartitions))
	}
	return strings.Join(strings.Fields(text), " ")
}

func (s *script) commit(group string) int16 {
	return raw.Ask[*kmsg.OffsetCommitResponse](s.t, s.addr, &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "jobs", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}},
	}}).Topics[0].Partitions[0].ErrorCode
}

func (s *script) membership() {
	m := newMember(s.t, s.addr, "workers", "a", "jobs")
	s.note("heartbeat to a missing group", m.heartbeat(1).ErrorCode)
	s.note("join without topics", m.heartbeat(0).ErrorCode)
	s.note("epoch -2", m.heartbeat(-2).ErrorCode)
	s.note("empty member id", newMember(s.t, s.addr, "workers", "", "jobs").heartbeat(0, "jobs").ErrorCode)
	s.note("empty group id", newMember(s.t, s.addr, "", "a", "jobs").heartbeat(0, "jobs").ErrorCode)
	s.note("describe a missing group", s.describe("workers"))
	m.join()
	s.note("describe", s.describe("workers"))
	s.note("epoch too high", m.heartbeat(m.epoch+9).ErrorCode)
	s.note("unknown member", newMember(s.t, s.addr, "workers", "z", "jobs").heartbeat(1).ErrorCode)
	for _, g := range raw.Ask[*kmsg.ListGroupsResponse](s.t, s.addr, &kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"Share"}}).Groups {
		s.note("listed", g.Group, g.ProtocolType, g.GroupState, g.GroupType)
	}
	s.note("commit to a share group", s.commit("workers"))
	s.note("JoinGroup to a share group", raw.Ask[*kmsg.JoinGroupResponse](s.t, s.addr, &kmsg.JoinGroupRequest{Version: 5, Group: "workers", ProtocolType: "consumer",
		SessionTimeoutMillis: 10000, RebalanceTimeoutMillis: 10000, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}).ErrorCode)
	s.note("consumer heartbeat to a share group", raw.Ask[*kmsg.ConsumerGroupHeartbeatResponse](s.t, s.addr, &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "workers",
		MemberID: "c", RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{"jobs"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}).ErrorCode)
	real.Until(s.t, patience, "a classic group exists", func() bool { return s.commit("classic") == 0 })
	s.note("join a classic group", newMember(s.t, s.addr, "classic", "a", "jobs").heartbeat(0, "jobs").ErrorCode)
	s.note("describe a classic group", s.describe("classic"))
}

func (s *script) sessions() {
	m := newMember(s.t, s.addr, "workers", "s", "jobs")
	with := func(change func(*kmsg.ShareFetchRequest), batches ...ack) string {
		r := m.request(10, 0, batches...)
		change(r)
		return m.send(r)
	}
	s.note("no session", with(func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = 5 }))
	s.note("close no session", with(func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = -1 }))
	s.note("acknowledge without a session", m.acknowledgeAt(1, false, acks(0, 0, accept)))
	s.note("acknowledge at epoch 0", m.acknowledgeAt(0, false, acks(0, 0, accept)))
	s.note("open with acknowledgements", m.send(m.request(10, 0, acks(0, 0, accept))))
	s.note("null group", with(func(r *kmsg.ShareFetchRequest) { r.GroupID = nil }))
	s.note("empty member", with(func(r *kmsg.ShareFetchRequest) { r.MemberID = new("") }))
	s.note("unknown partition", with(func(r *kmsg.ShareFetchRequest) { r.Topics[0].Partitions[0].Partition = 7 }))
	m.sessionEpoch = 0
	s.note("open", m.poll())
	s.note("wrong epoch", with(func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = 9 }))
	s.note("renewing fetch with limits", with(func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true }))
	s.note("close", with(func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = -1 }))
}

func (s *script) delivery() {
	a, b := newMember(s.t, s.addr, "workers", "a", "jobs").join(), newMember(s.t, s.addr, "workers", "b", "jobs").join()
	produce(s.t, s.addr, "jobs", 0, 0, 10)
	produce(s.t, s.addr, "jobs", 0, 10, 20)
	whole := a.request(3, 5*time.Second)
	whole.Version, whole.ShareAcquireMode = 1, 0
	s.note("version 1 finishes the batch", a.send(whole))
	s.note("record limit", b.fetch(4))
	s.note("another member's record", b.acknowledge(acks(0, 0, accept)))
	s.note("partly another member's", a.acknowledge(acks(0, 0, accept), acks(10, 10, accept)))
	s.note("not delivered", a.acknowledge(acks(500, 501, accept)))
	s.note("reversed", a.acknowledge(acks(3, 2, accept)))
	s.note("overlapping", a.acknowledge(acks(0, 3, accept), acks(2, 4, accept)))
	s.note("no types", a.acknowledge(acks(0, 3)))
	s.note("too few types", a.acknowledge(acks(0, 3, accept, accept)))
	s.note("unknown type", a.acknowledge(acks(0, 0, 9)))
	s.note("renew without the flag", a.acknowledge(acks(0, 0, renew)))
	s.note("renew", a.acknowledgeAt(a.sessionEpoch, true, acks(0, 9, renew)))
	renewing := a.request(0, 0, acks(0, 9, renew))
	renewing.IsRenewAck, renewing.MinBytes, renewing.MaxBytes = true, 0, 0
	s.note("renewing fetch", a.send(renewing))
	s.note("mixed types", a.acknowledge(acks(0, 3, accept, 0, release, reject), acks(4, 9, accept)))
	s.note("below the start", a.acknowledge(acks(0, 0, accept)))
	s.note("accepted twice", a.acknowledge(acks(5, 5, accept)))
	s.note("released", a.fetch(1))
	s.note("release in a fetch", a.acknowledge(acks(2, 2, release)), a.fetch(1))
	s.note("delivery limit", a.acknowledge(acks(2, 2, release)), a.fetch(6))
	s.note("lag", s.offsetsOf("workers", "jobs", false))
	s.note("close releases", b.acknowledgeAt(-1, false, acks(10, 11, accept)), a.fetch(2))
	s.note("accept in a fetch", a.send(a.request(4, 0, acks(12, 15, accept))))
	a.conn.Close()
	s.note("disconnecting releases", b.fetch(4))
	impatient := b.request(4, time.Hour)
	impatient.MinBytes = 0
	s.note("a minimum of 0 bytes does not wait", b.send(impatient))
	s.note("finish", b.acknowledgeAt(-1, false, acks(16, 19, accept)), s.offsetsOf("workers", "jobs", false))
}

func (s *script) committed() {
	producer := connect(s.t, s.addr, kgo.TransactionalID("ledger"), kgo.ManualFlushing())
	for i, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		if err := producer.BeginTransaction(); err != nil {
			s.t.Fatal(err)
		}
		write(s.t, producer, "ledger", 0, 3*i, 3*i+3)
		if err := producer.EndTransaction(bounded(s.t), end); err != nil {
			s.t.Fatal(err)
		}
	}
	configure(s.t, s.addr, "auditors", longLock, earliest, "share.isolation.level=read_committed", "share.renew.acknowledge.enable=false")
	m := newMember(s.t, s.addr, "auditors", "a", "ledger").join()
	first, _, _ := strings.Cut(m.fetch(500), "-") // Kafka also locks the markers
	s.note("aborted records are skipped", first == "3" || first == "4")
	s.note("renewal is disabled", m.acknowledgeAt(m.sessionEpoch, true, acks(4, 4, renew)))
}

// offsetsOf describes one topic, or all for "". Kafka's start offset trails the
// acknowledgements, so it is shown only on request.
func (s *script) offsetsOf(group, topic string, withStart bool) string {
	asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
	if topic != "" {
		asked.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: []int32{0}}}
	}
	r := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{asked}}
	g := raw.Ask[*kmsg.DescribeShareGroupOffsetsResponse](s.t, s.addr, r).Groups[0]
	text := fmt.Sprint("error ", g.ErrorCode)
	for _, t := range g.Topics {
		p := t.Partitions[0]
		if text += fmt.Sprintf(", %s error %d lag %d", t.Topic, p.ErrorCode, p.Lag); withStart {
			text += fmt.Sprint(" start ", p.StartOffset)
		}
	}
	return text
}

func (s *script) alter(group, topic string, partition int32, offset int64) string {
	r := raw.Ask[*kmsg.AlterShareGroupOffsetsResponse](s.t, s.addr, &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}}},
	}})
	if r.ErrorCode != 0 {
		return fmt.Sprint("error ", r.ErrorCode)
	}
	return fmt.Sprint("partition error ", r.Topics[0].Partitions[0].ErrorCode)
}

func (s *script) deleteOffsets(group, topic string) string {
	r := raw.Ask[*kmsg.DeleteShareGroupOffsetsResponse](s.t, s.addr, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}})
	if r.ErrorCode != 0 {
		return fmt.Sprint("error ", r.ErrorCode)
	}
	return fmt.Sprint("topic error ", r.Topics[0].ErrorCode)
}

func (s *script) deleteGroup(group string) int16 {
	return raw.Ask[*kmsg.DeleteGroupsResponse](s.t, s.addr, &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{group}}).Groups[0].ErrorCode
}

func (s *script) offsets() {
	s.note("not empty", s.alter("workers", "jobs", 0, 5), s.deleteOffsets("workers", "jobs"), s.deleteGroup("workers"))
	for _, id := range []string{"a", "b"} {
		r := newMember(s.t, s.addr, "workers", id, "jobs").heartbeat(-1)
		s.note("leave", r.ErrorCode, r.MemberEpoch)
	}
	s.note("describe", s.describe("workers"))
	s.note("offsets of a missing group", s.offsetsOf("nobody", "", true), s.offsetsOf("nobody", "jobs", true))
	s.note("offsets of a missing topic", s.offsetsOf("workers", "nope", true))
	s.note("alter what is missing", s.alter("workers", "nope", 0, 5), s.alter("workers", "jobs", 7, 5))
	s.note("alter a classic group", s.alter("classic", "jobs", 0, 5))
	s.note("alter creates a group", s.alter("fresh", "jobs", 0, 2), s.describe("fresh"), s.offsetsOf("fresh", "jobs", true))
	s.note("alter", s.alter("workers", "jobs", 0, 17), s.offsetsOf("workers", "", true))
	m := newMember(s.t, s.addr, "fresh", "c", "jobs").join()
	s.note("after the reset", m.fetch(3), m.acknowledgeAt(-1, false, acks(2, 4, accept)), m.heartbeat(-1).ErrorCode)
	s.note("delete offsets of what is missing", s.deleteOffsets("nobody", "jobs"), s.deleteOffsets("workers", "nope"), s.deleteOffsets("workers", "ledger"))
	s.note("delete offsets", s.deleteOffsets("workers", "jobs"), s.offsetsOf("workers", "", true))
	s.note("delete", s.deleteGroup("fresh"), s.describe("fresh"), s.offsetsOf("fresh", "jobs", true), s.deleteGroup("fresh"))
}

func (s *script) states() {
	const group = "direct"
	id := newMember(s.t, s.addr, group, "a", "jobs").topicID
	initialize := func(epoch int32) int16 {
		return raw.Ask[*kmsg.InitializeShareGroupStateResponse](s.t, s.addr, &kmsg.InitializeShareGroupStateRequest{GroupID: group, Topics: []kmsg.InitializeShareGroupStateRequestTopic{
			{TopicID: id, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{StateEpoch: epoch, StartOffset: 3}}}}}).Topics[0].Partitions[0].ErrorCode
	}
	read := func(leader int32) string {
		p := raw.Ask[*kmsg.ReadShareGroupStateResponse](s.t, s.addr, &kmsg.ReadShareGroupStateRequest{GroupID: group, Topics: []kmsg.ReadShareGroupStateRequestTopic{
			{TopicID: id, Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{LeaderEpoch: leader}}}}}).Topics[0].Partitions[0]
		text := fmt.Sprint(p.ErrorCode, p.StateEpoch, p.StartOffset)
		for _, b := range p.StateBatches {
			text += fmt.Sprintf(" %d-%d:%d×%d", b.FirstOffset, b.LastOffset, b.DeliveryState, b.DeliveryCount)
		}
		return text
	}
	write := func(state, leader int32) int16 {
		return raw.Ask[*kmsg.WriteShareGroupStateResponse](s.t, s.addr, &kmsg.WriteShareGroupStateRequest{Version: 1, GroupID: group, Topics: []kmsg.WriteShareGroupStateRequestTopic{
			{TopicID: id, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{StateEpoch: state, LeaderEpoch: leader, StartOffset: 4, DeliveryCompleteCount: 2,
				StateBatches: []kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{{FirstOffset: 6, LastOffset: 7, DeliveryState: 2, DeliveryCount: 1}}}}}}}).Topics[0].Partitions[0].ErrorCode
	}
	s.note("state before initialization", read(0), write(2, 0))
	s.note("initialize", initialize(2), initialize(1), read(5))
	s.note("fenced", read(4), write(2, 4), write(1, 5))
	s.note("write", write(2, 5), read(5))
	p := raw.Ask[*kmsg.ReadShareGroupStateSummaryResponse](s.t, s.addr, &kmsg.ReadShareGroupStateSummaryRequest{Version: 1, GroupID: group, Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{
		{TopicID: id, Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{}}}}}).Topics[0].Partitions[0]
	s.note("summary", p.ErrorCode, p.StateEpoch, p.LeaderEpoch, p.StartOffset, p.DeliveryCompleteCount)
	s.note("delete state", raw.Ask[*kmsg.DeleteShareGroupStateResponse](s.t, s.addr, &kmsg.DeleteShareGroupStateRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupStateRequestTopic{
		{TopicID: id, Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{}}}}}).Topics[0].Partitions[0].ErrorCode, read(5))
	for _, key := range []string{"g:AAAAAAAAAAAAAAAAAAAACQ:0", "g"} {
		r := &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorType: 2, CoordinatorKeys: []string{key}}
		s.note("coordinator of "+key, raw.Ask[*kmsg.FindCoordinatorResponse](s.t, s.addr, r).Coordinators[0].ErrorCode)
	}
}

func (s *script) denials() {
	spy, outsider := newMember(s.t, s.addr, "spies", "a", "secret").join(), newMember(s.t, s.addr, "closed", "a", "jobs")
	deny := func(kind kmsg.ACLResourceType, name string) kmsg.CreateACLsRequestCreation {
		return kmsg.CreateACLsRequestCreation{ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:ANONYMOUS", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeDeny}
	}
	raw.Ask[*kmsg.CreateACLsResponse](s.t, s.addr, &kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{
		deny(kmsg.ACLResourceTypeGroup, "closed"), deny(kmsg.ACLResourceTypeTopic, "secret"),
	}})
	real.Until(s.t, patience, "the ACLs apply", func() bool {
		return s.describeConfig("closed", "share.isolation.level").ErrorCode != 0 && spy.heartbeat(spy.epoch, "secret").ErrorCode != 0
	})
	s.note("denied group: heartbeat, describe", outsider.heartbeat(0, "jobs").ErrorCode, s.describe("closed"))
	s.note("denied group: fetch, acknowledge", outsider.poll(), outsider.acknowledgeAt(1, false, acks(0, 0, accept)))
	s.note("denied group: offsets", s.offsetsOf("closed", "jobs", true), s.alter("closed", "jobs", 0, 0), s.deleteOffsets("closed", "jobs"), s.deleteGroup("closed"))
	s.note("denied group: configs", s.describeConfig("closed", "share.isolation.level").ErrorCode, alterConfig(s.t, s.addr, kmsg.ConfigResourceTypeGroupConfig, "closed", earliest))
	s.note("denied topic: heartbeat, describe", spy.heartbeat(spy.epoch, "secret").ErrorCode, s.describe("spies"))
	s.note("denied topic: fetch, acknowledge", spy.poll(), spy.acknowledge(acks(0, 0, accept)))
	s.note("denied topic: describe offsets", s.offsetsOf("spies", "secret", true), s.offsetsOf("spies", "", true))
	s.note("denied topic: change offsets", s.alter("workers", "secret", 0, 0), s.deleteOffsets("workers", "secret"))

	cluster := deny(kmsg.ACLResourceTypeCluster, "kafka-cluster")
	raw.Ask[*kmsg.CreateACLsResponse](s.t, s.addr, &kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{cluster}})
	id := outsider.topicID
	summarize := func() int16 {
		return raw.Do[*kmsg.ReadShareGroupStateSummaryResponse](spy.conn, &kmsg.ReadShareGroupStateSummaryRequest{Version: 1, GroupID: "g", Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{
			{TopicID: id, Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{}}}}}).Topics[0].Partitions[0].ErrorCode
	}
	real.Until(s.t, patience, "the cluster's ACL applies", func() bool { return summarize() != 0 })
	s.note("denied cluster: summarize, write, initialize, read, delete", summarize(), outsider.writeState(1, 0, 0),
		raw.Do[*kmsg.InitializeShareGroupStateResponse](spy.conn, &kmsg.InitializeShareGroupStateRequest{GroupID: "g", Topics: []kmsg.InitializeShareGroupStateRequestTopic{
			{TopicID: id, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{}}}}}).Topics[0].Partitions[0].ErrorCode,
		raw.Do[*kmsg.ReadShareGroupStateResponse](spy.conn, &kmsg.ReadShareGroupStateRequest{GroupID: "g", Topics: []kmsg.ReadShareGroupStateRequestTopic{
			{TopicID: id, Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{}}}}}).Topics[0].Partitions[0].ErrorCode,
		raw.Do[*kmsg.DeleteShareGroupStateResponse](spy.conn, &kmsg.DeleteShareGroupStateRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupStateRequestTopic{
			{TopicID: id, Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{}}}}}).Topics[0].Partitions[0].ErrorCode)
}

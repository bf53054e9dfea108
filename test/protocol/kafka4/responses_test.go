package kafka4

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	definitionsFile = "testdata/definitions.txt"
	responsesFile   = "testdata/responses.txt"
	patience        = 2 * time.Minute
)

var properties = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"group.initial.rebalance.delay.ms=0", "group.share.delivery.count.limit=4", "group.share.max.size=1",
	"group.share.max.record.lock.duration.ms=120000", "group.share.record.lock.duration.ms=90000",
	"group.consumer.max.session.timeout.ms=600000", "group.consumer.session.timeout.ms=600000",
	"group.share.max.session.timeout.ms=600000", "group.share.session.timeout.ms=600000",
}

func recording(t *testing.T, file string) []string {
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
}

func compare(t *testing.T, got, want []string) {
	if len(got) != len(want) {
		t.Fatalf("%d lines, and the recording has %d", len(got), len(want))
	}
	for i := range got {
		if got[i] != want[i] {
			t.Errorf("the response differs from Kafka's:\n  got   %s\n  Kafka %s", got[i], want[i])
		}
	}
}

// differences are the responses that deliberately are not Kafka's.
var differences = map[string]string{
	"OffsetFetch v9 to consumer from an epoch without a member": "UNKNOWN_MEMBER_ID", // Kafka has an internal error
	"ShareGroupHeartbeat to share from an unknown member":       "UNKNOWN_MEMBER_ID", // Kafka first checks whether the group is full

	// Our defaults skip no job, and run no aborted one.
	"group config share.auto.offset.reset": "earliest DEFAULT_CONFIG STRING false DEFAULT_CONFIG:share.auto.offset.reset=earliest",
	"group config share.isolation.level": "read_committed GROUP_CONFIG STRING false GROUP_CONFIG:share.isolation.level=read_committed " +
		"DEFAULT_CONFIG:share.isolation.level=read_committed",
}

func TestResponsesEqualKafkas(t *testing.T) {
	t.Parallel()
	want := recording(t, responsesFile)
	for i, line := range want {
		if request, _, _ := strings.Cut(line, ": "); differences[request] != "" {
			want[i] = request + ": " + differences[request]
		}
	}
	compare(t, transcribe(t, real.Barnabas(t, 1, properties...).Addr), want)
}

// script sends the same requests to any broker, and notes the responses.
type script struct {
	*testing.T
	*raw.Conn
	topicID  [16]byte
	members  map[string]sender // the only member of each group
	producer *kmsg.InitProducerIDResponse
	lines    []string
}

type sender struct {
	id    string
	epoch int32
}

// kinds are the names of the groups, one of each kind.
var kinds = []string{"missing", "empty", "classic", "consumer", "share"}

func transcribe(t *testing.T, addr string) []string {
	raw.CreateTopic(t, addr, "t", 1)
	raw.Coordinated(t, addr, "missing")
	raw.TransactionsCoordinated(t, addr, "txn")
	s := &script{T: t, Conn: raw.Dial(t, addr), topicID: raw.TopicID(t, addr, "t"), members: map[string]sender{}}
	for _, part := range []func(){s.features, s.createGroups, s.describe, s.commits, s.heartbeats, s.acls, s.configs, s.deletions} {
		part()
	}
	return s.lines
}

// note adds a line. It names error codes, which are the values of type int16.
func (s *script) note(what string, outcome ...any) {
	for i, v := range outcome {
		if code, ok := v.(int16); ok {
			outcome[i] = wire.Code(code).String()
		}
	}
	s.lines = append(s.lines, strings.TrimSpace(what+": "+fmt.Sprintln(outcome...)))
}

func (s *script) features() {
	for version := int16(3); version <= 4; version++ {
		r := raw.Do[*kmsg.ApiVersionsResponse](s.Conn, &kmsg.ApiVersionsRequest{Version: version, ClientSoftwareName: "test", ClientSoftwareVersion: "1"})
		for _, name := range []string{"group.version", "share.version", "transaction.version"} {
			var text []string
			for _, f := range r.SupportedFeatures {
				if f.Name == name {
					text = append(text, fmt.Sprintf("supported %d-%d", f.MinVersion, f.MaxVersion))
				}
			}
			for _, f := range r.FinalizedFeatures {
				if f.Name == name {
					text = append(text, fmt.Sprintf("finalized %d-%d", f.MinVersionLevel, f.MaxVersionLevel))
				}
			}
			s.note(fmt.Sprintf("ApiVersions v%d %s", version, name), text)
		}
	}
}

func (s *script) join(group, member string) *kmsg.JoinGroupResponse {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}
	return raw.Do[*kmsg.JoinGroupResponse](s.Conn, &kmsg.JoinGroupRequest{
		Version: 9, Group: group, MemberID: member, ProtocolType: "consumer", SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 10_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	})
}

func (s *script) consumerHeartbeat(group string, from sender) *kmsg.ConsumerGroupHeartbeatResponse {
	r := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: group, MemberID: from.id, MemberEpoch: from.epoch, RebalanceTimeoutMillis: -1}
	if from.epoch == 0 {
		r.RebalanceTimeoutMillis, r.SubscribedTopicNames, r.Topics = 60_000, []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	return raw.Do[*kmsg.ConsumerGroupHeartbeatResponse](s.Conn, r)
}

func (s *script) shareHeartbeat(group string, from sender) *kmsg.ShareGroupHeartbeatResponse {
	r := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: from.id, MemberEpoch: from.epoch}
	if from.epoch == 0 {
		r.SubscribedTopicNames = []string{"absent"} // so that the epoch does not depend on the share coordinator's timing
	}
	return raw.Do[*kmsg.ShareGroupHeartbeatResponse](s.Conn, r)
}

func (s *script) createGroups() {
	s.note("create the empty group", s.commit(9, "empty", sender{epoch: -1}))
	joined := s.join("classic", s.join("classic", "").MemberID)
	s.members["classic"] = sender{joined.MemberID, joined.Generation}
	s.note("first generation", joined.ErrorCode, joined.Generation, s.sync("classic", s.members["classic"]))
	consumer := s.consumerHeartbeat("consumer", sender{id: "c"})
	s.members["consumer"] = sender{"c", consumer.MemberEpoch}
	s.note("first epoch of a consumer group", consumer.ErrorCode, consumer.MemberEpoch)
	share := s.shareHeartbeat("share", sender{id: "s"})
	s.members["share"] = sender{"s", share.MemberEpoch}
	s.note("first epoch of a share group", share.ErrorCode, share.MemberEpoch)
	s.note("a second member beyond group.share.max.size", s.shareHeartbeat("share", sender{id: "second"}).ErrorCode)
}

func (s *script) describe() {
	for _, group := range kinds {
		names := []string{group}
		g := raw.Do[*kmsg.DescribeGroupsResponse](s.Conn, &kmsg.DescribeGroupsRequest{Version: 6, Groups: names, IncludeAuthorizedOperations: true}).Groups[0]
		s.note("DescribeGroups v6 "+group, g.ErrorCode, g.State, g.AuthorizedOperations)
		c := raw.Do[*kmsg.ConsumerGroupDescribeResponse](s.Conn, &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: names, IncludeAuthorizedOperations: true}).Groups[0]
		s.note("ConsumerGroupDescribe "+group, c.ErrorCode, c.State, c.Epoch, c.AssignmentEpoch, c.AuthorizedOperations)
		d := raw.Do[*kmsg.ShareGroupDescribeResponse](s.Conn, &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: names, IncludeAuthorizedOperations: true}).Groups[0]
		s.note("ShareGroupDescribe "+group, d.ErrorCode, d.GroupState, d.GroupEpoch, d.AssignmentEpoch, d.AuthorizedOperations)
		o := raw.Do[*kmsg.DescribeShareGroupOffsetsResponse](s.Conn, &kmsg.DescribeShareGroupOffsetsRequest{
			Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}).Groups[0]
		s.note("DescribeShareGroupOffsets "+group, o.ErrorCode, len(o.Topics))
	}
}

// eachSender notes the codes that f gets for each kind of group, from strangers and from its member.
func (s *script) eachSender(api string, f func(group string, from sender) int16) {
	for _, group := range kinds {
		try := func(who string, from sender) {
			s.note(fmt.Sprintf("%s to %s from %s", api, group, who), f(group, from))
		}
		try("an unknown member", sender{"stranger", 2})
		try("an epoch without a member", sender{"", 2})
		if m, ok := s.members[group]; ok {
			try("its member", m)
			try("its member, ahead", sender{m.id, m.epoch + 5})
		}
		if group != "missing" || !strings.Contains(api, "Commit") { // which would create it
			try("an outsider", sender{"", -1})
		}
	}
}

func (s *script) commit(version int16, group string, from sender) int16 {
	return raw.Do[*kmsg.OffsetCommitResponse](s.Conn, &kmsg.OffsetCommitRequest{
		Version: version, Group: group, MemberID: from.id, Generation: from.epoch, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", TopicID: s.topicID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}},
	}).Topics[0].Partitions[0].ErrorCode
}

func (s *script) commitInTransaction(version int16, group string, from sender) int16 {
	return raw.Do[*kmsg.TxnOffsetCommitResponse](s.Conn, &kmsg.TxnOffsetCommitRequest{
		Version: version, TransactionalID: "txn", ProducerID: s.producer.ProducerID, ProducerEpoch: s.producer.ProducerEpoch,
		Group: group, MemberID: from.id, Generation: from.epoch, Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: "t", TopicID: s.topicID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}},
	}).Topics[0].Partitions[0].ErrorCode
}

func (s *script) commits() {
	for _, version := range []int16{8, 9, 10} {
		s.eachSender(fmt.Sprint("OffsetCommit v", version), func(group string, from sender) int16 { return s.commit(version, group, from) })
	}
	real.Until(s.T, patience, "a transaction has begun", func() bool {
		s.producer = raw.Do[*kmsg.InitProducerIDResponse](s.Conn, &kmsg.InitProducerIDRequest{
			Version: 5, TransactionalID: new("txn"), TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1})
		return s.producer.ErrorCode == 0 && s.commitInTransaction(5, "empty", sender{epoch: -1}) == 0
	})
	for _, version := range []int16{4, 5, 6} {
		s.eachSender(fmt.Sprint("TxnOffsetCommit v", version), func(group string, from sender) int16 {
			return s.commitInTransaction(version, group, from)
		})
	}
	s.eachSender("OffsetFetch v9", func(group string, from sender) int16 {
		g := kmsg.OffsetFetchRequestGroup{Group: group, MemberEpoch: from.epoch}
		if from.id != "" {
			g.MemberID = &from.id
		}
		return raw.Do[*kmsg.OffsetFetchResponse](s.Conn, &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{g}}).Groups[0].ErrorCode
	})
}

func (s *script) sync(group string, from sender) int16 {
	return raw.Do[*kmsg.SyncGroupResponse](s.Conn, &kmsg.SyncGroupRequest{
		Version: 5, Group: group, MemberID: from.id, Generation: from.epoch, ProtocolType: new("consumer"), Protocol: new("range")}).ErrorCode
}

func (s *script) heartbeats() {
	s.eachSender("Heartbeat", func(group string, from sender) int16 {
		r := &kmsg.HeartbeatRequest{Version: 4, Group: group, MemberID: from.id, Generation: from.epoch}
		return raw.Do[*kmsg.HeartbeatResponse](s.Conn, r).ErrorCode
	})
	s.eachSender("SyncGroup", s.sync)
	s.eachSender("ConsumerGroupHeartbeat", func(group string, from sender) int16 { return s.consumerHeartbeat(group, from).ErrorCode })
	s.eachSender("ShareGroupHeartbeat", func(group string, from sender) int16 { return s.shareHeartbeat(group, from).ErrorCode })
	for _, group := range kinds {
		s.note("JoinGroup to "+group+" from an unknown member", s.join(group, "stranger").ErrorCode)
		left := raw.Do[*kmsg.LeaveGroupResponse](s.Conn, &kmsg.LeaveGroupRequest{
			Version: 5, Group: group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: "stranger"}}})
		codes := []any{left.ErrorCode}
		for _, m := range left.Members {
			codes = append(codes, m.ErrorCode)
		}
		s.note("LeaveGroup of "+group+" by an unknown member", codes...)
		s.note("an unknown consumer leaves "+group, s.consumerHeartbeat(group, sender{"stranger", -1}).ErrorCode)
		s.note("an unknown share consumer leaves "+group, s.shareHeartbeat(group, sender{"stranger", -1}).ErrorCode)
	}
}

// acls creates, finds and deletes an ACL of every operation on every type of resource.
func (s *script) acls() {
	const literal, allow = kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLPermissionTypeAllow
	for resource := kmsg.ACLResourceTypeTopic; resource <= kmsg.ACLResourceTypeUser; resource++ {
		for operation := kmsg.ACLOperationAll; operation <= 15; operation++ {
			name, version := "kafka-cluster", int16(1)
			if resource == kmsg.ACLResourceTypeUser {
				version = 3
			}
			created := raw.Do[*kmsg.CreateACLsResponse](s.Conn, &kmsg.CreateACLsRequest{Version: version, Creations: []kmsg.CreateACLsRequestCreation{{
				ResourceType: resource, ResourceName: name, ResourcePatternType: literal, Principal: "User:a", Host: "*", Operation: operation, PermissionType: allow,
			}}}).Results[0]
			var found *kmsg.DescribeACLsResponse
			real.Until(s.T, patience, "the ACL is listed", func() bool {
				found = raw.Do[*kmsg.DescribeACLsResponse](s.Conn, &kmsg.DescribeACLsRequest{
					Version: version, ResourceType: resource, ResourcePatternType: literal, Operation: operation, PermissionType: allow})
				return created.ErrorCode != 0 || len(found.Resources) > 0
			})
			deleted := raw.Do[*kmsg.DeleteACLsResponse](s.Conn, &kmsg.DeleteACLsRequest{Version: version, Filters: []kmsg.DeleteACLsRequestFilter{{
				ResourceType: resource, ResourcePatternType: literal, Operation: operation, PermissionType: allow}}}).Results[0]
			s.note(fmt.Sprintf("ACL of operation %d on %v", operation, resource), created.ErrorCode, found.ErrorCode, deleted.ErrorCode, len(deleted.MatchingACLs))
		}
	}
}

func (s *script) configs() {
	const group = kmsg.ConfigResourceTypeGroupConfig
	raw.Do[*kmsg.IncrementalAlterConfigsResponse](s.Conn, &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: group, ResourceName: "share", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.delivery.count.limit", Value: new("3")}, {Name: "share.isolation.level", Value: new("read_committed")}},
	}}})
	var configs []kmsg.DescribeConfigsResponseResourceConfig
	real.Until(s.T, patience, "the config applies", func() bool {
		configs = raw.Do[*kmsg.DescribeConfigsResponse](s.Conn, &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true,
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: group, ResourceName: "share"}}}).Resources[0].Configs
		return slices.ContainsFunc(configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
			return c.Source == kmsg.ConfigSourceGroupConfig
		})
	})
	slices.SortFunc(configs, func(a, b kmsg.DescribeConfigsResponseResourceConfig) int { return strings.Compare(a.Name, b.Name) })
	for _, c := range configs {
		isOurs := strings.HasPrefix(c.Name, "share.redelivery.") || c.Name == "share.delivery.delay.ms"
		if strings.HasPrefix(c.Name, "streams.") || isOurs { // only one of the two has these
			continue
		}
		outcome := []any{*c.Value, c.Source, c.ConfigType, c.ReadOnly}
		for _, synonym := range c.ConfigSynonyms {
			outcome = append(outcome, fmt.Sprintf("%v:%s=%s", synonym.Source, synonym.Name, *synonym.Value))
		}
		s.note("group config "+c.Name, outcome...)
	}
}

func (s *script) deletions() {
	for _, group := range kinds {
		offsets := raw.Do[*kmsg.OffsetDeleteResponse](s.Conn, &kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}})
		codes := []any{offsets.ErrorCode}
		for _, t := range offsets.Topics {
			codes = append(codes, t.Partitions[0].ErrorCode)
		}
		s.note("OffsetDelete of "+group, codes...)
		s.note("DeleteShareGroupOffsets of "+group, raw.Do[*kmsg.DeleteShareGroupOffsetsResponse](s.Conn, &kmsg.DeleteShareGroupOffsetsRequest{
			GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}}).ErrorCode)
		if group != "missing" { // which would create it
			s.note("AlterShareGroupOffsets of "+group, raw.Do[*kmsg.AlterShareGroupOffsetsResponse](s.Conn, &kmsg.AlterShareGroupOffsetsRequest{
				GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}}).ErrorCode)
		}
		if group != "empty" { // which has an open transaction
			r := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{group}}
			s.note("DeleteGroups of "+group, raw.Do[*kmsg.DeleteGroupsResponse](s.Conn, r).Groups[0].ErrorCode)
		}
	}
}

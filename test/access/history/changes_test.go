//go:build interop

package history

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/protocol/eventreq"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// generators make random changes through the audited APIs that their keys name, and write them into the ledger.
var generators = map[string]func(*world, *party){
	"CreateTopics":            func(w *world, p *party) { w.createTopic(p) },
	"DeleteTopics":            (*world).deleteTopic,
	"CreatePartitions":        (*world).growTopic,
	"DeleteRecords":           (*world).deleteRecords,
	"IncrementalAlterConfigs": (*world).changeConfigs,
	"AlterConfigs":            (*world).replaceConfigs,
	"AlterPartitionReassignments ElectLeaders": (*world).moveLeader,
	"AlterReplicaLogDirs":                      (*world).moveReplica,
	"OffsetCommit OffsetDelete DeleteGroups":   (*world).rewindAndDeleteGroup,
	"LeaveGroup":                               (*world).removeMemberAndSkip,
	"AlterClientQuotas":                        (*world).changeQuota,
	"CreateAcls DeleteAcls":                    (*world).addAndRemoveACL,
	"AlterUserScramCredentials":                (*world).addAndRemoveUser,
	"InitProducerId":                           (*world).fenceProducer,

	"AlterShareGroupOffsets DeleteShareGroupOffsets":                   (*world).resetShareGroup,
	"CreateDelegationToken RenewDelegationToken ExpireDelegationToken": (*world).useToken,
	"UpdateFeatures UnregisterBroker AddRaftVoter RemoveRaftVoter":     (*world).overreach,
}

// describe is a line of the ledger. Each value is "NAME: OLD -> NEW", or "NAME: NEW".
func describe(principal, action, resource string, values []string) string {
	return fmt.Sprintf("%s %s %s {%s}", principal, action, resource, strings.Join(slices.Sorted(slices.Values(values)), "; "))
}

func describeEvent(e eventreq.Event) string {
	var values []string
	for _, v := range e.Values {
		values = append(values, strings.Replace(replaces(v.Name, v.Old, v.New), ":  -> ", ": ", 1))
	}
	return strings.TrimSpace(describe(e.User, e.Text, e.Resource.String(), values) + " " + e.Outcome)
}

func replaces(name string, old, value any) string {
	return fmt.Sprintf("%s: %v -> %v", name, old, value)
}

func (w *world) expect(p *party, action, resource string, values ...string) {
	w.ledger = append(w.ledger, describe("User:"+p.name, action, resource, values))
}

// set changes a setting in the test's own copy, and returns the value that the history must have. "" removes it.
func set(settings map[string]string, name, value string) string {
	old, wasSet := settings[name]
	if !wasSet {
		old = eventreq.ValueDefault
	}
	if settings[name] = value; value == "" {
		delete(settings, name)
		value = eventreq.ValueDefault
	}
	return replaces(name, old, value)
}

var configNames = []string{"retention.ms", "retention.bytes", "delete.retention.ms"}

// configValue returns a number that nothing else in the history has.
func (w *world) configValue(p *party) string {
	p.configs = append(p.configs, fmt.Sprint(1e14+w.random.Int64N(1e14)))
	return p.configs[len(p.configs)-1]
}

func (w *world) createTopic(p *party) *topic {
	t := &topic{name: p.prefix + w.word("topic"), partitions: 1, configs: map[string]string{"retention.ms": w.configValue(p)}}
	p.topics, p.named = append(p.topics, t), append(p.named, t.name)
	send[kmsg.Response](w, w.anyBroker(p), &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: t.name, NumPartitions: 1, ReplicationFactor: 3,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new(t.configs["retention.ms"])}},
	}}})
	w.expect(p, "CreateTopics", "topic "+t.name, "partitions: 1", "replication_factor: 3", "retention.ms: "+t.configs["retention.ms"])
	return t
}

func (w *world) deleteTopic(p *party) {
	if len(p.topics) == 1 {
		w.createTopic(p)
	}
	t := pick(w, p.topics[1:])
	p.topics = slices.DeleteFunc(p.topics, func(other *topic) bool { return other == t })
	send[kmsg.Response](w, w.anyBroker(p), &kmsg.DeleteTopicsRequest{
		TimeoutMillis: 60_000, TopicNames: []string{t.name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &t.name}},
	})
	w.expect(p, "DeleteTopics", "topic "+t.name)
}

func (w *world) growTopic(p *party) {
	t := pick(w, p.topics)
	t.partitions++
	send[kmsg.Response](w, w.anyBroker(p), &kmsg.CreatePartitionsRequest{
		TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: t.name, Count: t.partitions}},
	})
	w.expect(p, "CreatePartitions", "topic "+t.name, replaces("partitions", t.partitions-1, t.partitions))
}

func (w *world) deleteRecords(p *party) {
	t := pick(w, p.topics)
	p.Send(p.client, t.name, 0, "key=value")
	send[kmsg.Response](w, p.client, &kmsg.DeleteRecordsRequest{TimeoutMillis: 60_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: t.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}},
	}}})
	w.expect(p, "DeleteRecords", "topic "+t.name, "offset.0: -1")
}

// changeConfigs changes all of a team's topics in one request, which a broker serves concurrently.
func (w *world) changeConfigs(p *party) {
	request := new(kmsg.IncrementalAlterConfigsRequest)
	for _, t := range p.topics {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pick(w, configNames), Op: kmsg.IncrementalAlterConfigOpDelete}
		value := ""
		if t.configs[change.Name] == "" || w.random.IntN(2) == 0 {
			value = w.configValue(p)
			change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, &value
		}
		request.Resources = append(request.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
		})
		w.expect(p, "IncrementalAlterConfigs", "topic "+t.name, set(t.configs, change.Name, value))
	}

	// A tool that reconciles repeats its request, which is no change.
	for range 2 {
		send[kmsg.Response](w, w.anyBroker(p), request)
	}
}

func (w *world) replaceConfigs(p *party) {
	t, name, value := pick(w, p.topics), pick(w, configNames), w.configValue(p)
	send[kmsg.Response](w, w.anyBroker(p), &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name,
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}})

	values := []string{set(t.configs, name, value)}
	for _, other := range slices.Sorted(maps.Keys(t.configs)) {
		if other != name {
			values = append(values, set(t.configs, other, ""))
		}
	}
	w.expect(p, "AlterConfigs", "topic "+t.name, values...)
}

// moveLeader takes a new topic, whose first replica leads.
func (w *world) moveLeader(p *party) {
	t, broker := w.createTopic(p), w.anyBroker(w.admin)
	described := send[*kmsg.MetadataResponse](w, broker, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.name}}})
	partition := described.Topics[0].Partitions[0]
	old := partition.Replicas
	replicas := append(slices.DeleteFunc(slices.Clone(old), func(id int32) bool { return id == partition.Leader }), partition.Leader)

	send[kmsg.Response](w, broker, &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 60_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: t.name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
	}}})
	w.expect(w.admin, "AlterPartitionReassignments", "topic "+t.name, replaces("replicas.0", old, replicas))

	send[kmsg.Response](w, w.anyBroker(w.admin), &kmsg.ElectLeadersRequest{
		TimeoutMillis: 60_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: t.name, Partitions: []int32{0}}},
	})
	w.expect(w.admin, "ElectLeaders", "topic "+t.name, "election.0: preferred")
}

func (w *world) moveReplica(p *party) {
	t, broker := p.topics[0], w.anyBroker(w.admin)
	dir := send[*kmsg.DescribeLogDirsResponse](w, broker, new(kmsg.DescribeLogDirsRequest)).Dirs[0].Dir
	send[kmsg.Response](w, broker, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
		Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: t.name, Partitions: []int32{0}}},
	}}})
	w.expect(w.admin, "AlterReplicaLogDirs", "topic "+t.name, "dir.0: "+dir)
}

// commit is that of a tool, or of a consumer that assigns its own partitions.
func (w *world) commit(p *party, group, topic string, offset int64) {
	described := send[*kmsg.MetadataResponse](w, p.client, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
	send[kmsg.Response](w, p.client, &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: topic, TopicID: described.Topics[0].TopicID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}},
	}}})
}

func (w *world) rewindAndDeleteGroup(p *party) {
	group, topic := p.prefix+w.word("group"), p.topics[0].name
	name, reached, rewound := "offset."+topic+"-0", 100+w.random.Int64N(100), w.random.Int64N(100)
	for offset := reached - 10; offset <= reached; offset++ { // more than the audit log samples, and none is a change
		w.commit(p, group, topic, offset)
	}
	w.commit(p, group, topic, rewound)
	w.expect(p, "OffsetCommit", "group "+group, replaces(name, reached, rewound))

	send[kmsg.Response](w, p.client, &kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{{
		Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}},
	}}})
	w.expect(p, "OffsetDelete", "group "+group, replaces(name, rewound, eventreq.ValueDeleted))

	w.commit(p, group, topic, reached)
	send[kmsg.Response](w, p.client, &kmsg.DeleteGroupsRequest{Groups: []string{group}})
	w.expect(p, "DeleteGroups", "group "+group, replaces(name, reached, eventreq.ValueDeleted))
}

// removeMemberAndSkip shows that a commit forwards is a change too, once the group has had a member.
func (w *world) removeMemberAndSkip(p *party) {
	group, topic, instance := p.prefix+w.word("group"), p.topics[0].name, w.word("instance")
	w.commit(p, group, topic, 1)
	send[kmsg.Response](w, p.client, &kmsg.JoinGroupRequest{
		Group: group, InstanceID: &instance, SessionTimeoutMillis: 300_000, RebalanceTimeoutMillis: 300_000,
		ProtocolType: "connect", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any"}},
	})
	send[kmsg.Response](w, p.client, &kmsg.LeaveGroupRequest{Group: group, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: &instance}}})
	w.expect(p, "LeaveGroup", "group "+group, "member."+instance+": remove")

	w.commit(p, group, topic, 7)
	w.expect(p, "OffsetCommit", "group "+group, replaces("offset."+topic+"-0", 1, 7))
}

func (w *world) resetShareGroup(p *party) {
	group, topic := p.prefix+w.word("queue"), p.topics[0].name
	send[kmsg.Response](w, p.client, &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}},
	}}})
	w.expect(p, "AlterShareGroupOffsets", "group "+group, "offset."+topic+"-0: 0")

	send[kmsg.Response](w, p.client, &kmsg.DeleteShareGroupOffsetsRequest{
		GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}},
	})
	w.expect(p, "DeleteShareGroupOffsets", "group "+group, "offsets."+topic+": "+eventreq.ValueDeleted)
}

// changeQuota changes the znode that also has the user's credentials.
func (w *world) changeQuota(p *party) {
	op := kmsg.AlterClientQuotasRequestEntryOp{Key: "producer_byte_rate", Remove: true}
	stored, value := map[string]string{}, ""
	if old, isSet := w.quotas[p.name]; isSet {
		stored[op.Key] = old
	}
	if len(stored) == 0 || w.random.IntN(3) > 0 {
		rate := 1e8 + w.random.Int64N(1e9)
		op.Remove, op.Value, value = false, float64(rate), fmt.Sprint(rate)
	}
	send[kmsg.Response](w, w.anyBroker(w.admin), &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &p.name}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{op},
	}}})

	w.expect(w.admin, "AlterClientQuotas", "quota user="+p.name, set(stored, op.Key, value))
	if w.quotas[p.name] = value; op.Remove {
		delete(w.quotas, p.name)
	}
}

func (w *world) addAndRemoveACL(p *party) {
	topic, principal := pick(w, p.topics).name, "User:"+w.word("guest")
	values := []string{"resource_type: Topic", "pattern_type: LITERAL", "principal: " + principal, "host: *", "operation: Read", "permission: ALLOW"}

	broker := w.anyBroker(w.admin) // another may not know the ACL yet
	send[kmsg.Response](w, broker, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: principal, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}})
	w.expect(w.admin, "CreateAcls", "acl "+topic, values...)

	send[kmsg.Response](w, broker, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Principal: &principal, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}})
	w.expect(w.admin, "DeleteAcls", "acl "+topic, values...)
}

func (w *world) addAndRemoveUser(*party) {
	name, salted := w.word("guest"), fmt.Appendf(nil, "%-32s", secretMark)
	w.secrets = append(w.secrets, base64.StdEncoding.EncodeToString(salted))
	send[kmsg.Response](w, w.anyBroker(w.admin), &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
		Name: name, Mechanism: 1, Iterations: 4096, Salt: []byte(secretMark), SaltedPassword: salted,
	}}})
	w.expect(w.admin, "AlterUserScramCredentials", "user "+name, "SCRAM-SHA-256: iterations=4096")

	send[kmsg.Response](w, w.anyBroker(w.admin), &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: name, Mechanism: 1}},
	})
	w.expect(w.admin, "AlterUserScramCredentials", "user "+name, "SCRAM-SHA-256: "+eventreq.ValueDeleted)
}

func (w *world) fenceProducer(p *party) {
	id := p.prefix + w.word("transaction")
	send[kmsg.Response](w, w.admin.client, &kmsg.InitProducerIDRequest{
		TransactionalID: &id, TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1,
	})
	w.expect(w.admin, "InitProducerId", "transactional-id "+id)
}

func (w *world) useToken(p *party) {
	broker := w.anyBroker(p)
	token := send[*kmsg.CreateDelegationTokenResponse](w, broker, &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1})
	resource := "delegation-token " + token.TokenID
	w.secrets = append(w.secrets, base64.StdEncoding.EncodeToString(token.HMAC))
	w.expect(p, "CreateDelegationToken", resource, "owner: User:"+p.name, "max_lifetime_ms: -1")

	send[kmsg.Response](w, broker, &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC, RenewTimeMillis: 3_600_000})
	w.expect(p, "RenewDelegationToken", resource, "period_ms: 3600000")
	send[kmsg.Response](w, broker, &kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: -1})
	w.expect(p, "ExpireDelegationToken", resource, "period_ms: -1")
}

// overreach asks for what only an operator may do, and what would break the test's cluster.
func (w *world) overreach(p *party) {
	const absentNode = 99
	for action, request := range map[string]kmsg.Request{
		"UpdateFeatures":   &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "share.version"}}},
		"UnregisterBroker": &kmsg.UnregisterBrokerRequest{BrokerID: absentNode},
		"AddRaftVoter":     &kmsg.AddRaftVoterRequest{VoterID: absentNode},
		"RemoveRaftVoter":  &kmsg.RemoveRaftVoterRequest{VoterID: absentNode},
	} {
		broker := p.Client().Broker(1) // of a new client, which no restart has disconnected
		_, err := broker.Request(w.Context(), request)
		fixture.Check(w.t, err)
		w.rejected = append(w.rejected, "User:"+p.name+" "+action)
	}
}

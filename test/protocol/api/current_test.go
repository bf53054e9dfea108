package api

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// current sends requests of the versions that Kafka added after 3.9.
type current struct {
	*testing.T
	*raw.Conn
	addr string
	id   [16]byte // of topic a
}

func (c current) want(what string, got, want any) {
	c.Helper()
	if code, ok := got.(int16); ok {
		got = wire.Code(code)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.Errorf("%s: %v, want %v", what, got, want)
	}
}

var unknownID = [16]byte{1, 2, 3}

func TestVersionsOfKafka4(t *testing.T) {
	raw.CurrentCase(t, func(t *testing.T, addr string) {
		for _, topic := range []string{"a", "b", "secret"} {
			raw.CreateTopic(t, addr, topic, 3)
		}
		raw.Coordinated(t, addr, "g")
		raw.TransactionsCoordinated(t, addr, "pay-1")
		c := current{t, raw.Dial(t, addr), addr, raw.TopicID(t, addr, "a")}
		c.records()
		c.offsets()
		c.pages()
		c.administration()
		c.features()
		c.denials()
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
}

func (c current) produce(id [16]byte, partition int32) int16 {
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	b.Append(time.Now().UnixMilli(), nil, []byte("v"))
	set, _ := b.Build()
	r := &kmsg.ProduceRequest{Version: 13, Acks: -1, TimeoutMillis: 30000,
		Topics: []kmsg.ProduceRequestTopic{{TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: set}}}}}
	got := raw.Do[*kmsg.ProduceResponse](c.Conn, r).Topics[0]
	c.want("topic of the Produce response", got.TopicID, id)
	return got.Partitions[0].ErrorCode
}

func (c current) records() {
	c.want("Produce", c.produce(c.id, 0), wire.None)
	c.want("Produce to an unknown id", c.produce(unknownID, 0), wire.UnknownTopicID)
	c.want("Produce to an unknown partition", c.produce(c.id, 9), wire.UnknownTopicOrPartition)

	fetch, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes, p.HighWatermark = 1<<20, 0
	fetch.Version, fetch.Topics = 18, []kmsg.FetchRequestTopic{{TopicID: c.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	c.want("Fetch", raw.Do[*kmsg.FetchResponse](c.Conn, fetch).Topics[0].Partitions[0].HighWatermark, 1)

	list := func(version int16, timestamp int64) string {
		r := &kmsg.ListOffsetsRequest{Version: version, ReplicaID: -1, TimeoutMillis: 30000, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "a", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}}}}
		got := raw.Do[*kmsg.ListOffsetsResponse](c.Conn, r).Topics[0].Partitions[0]
		return fmt.Sprint(wire.Code(got.ErrorCode), got.Offset)
	}
	c.want("latest offset", list(10, -1), "NONE 1")
	c.want("pending upload", list(11, -6), "NONE -1")
	c.want("pending upload in v10", list(10, -6), "UNSUPPORTED_VERSION -1")
}

func (c current) commit(group string, generation int32, id [16]byte) int16 {
	r := &kmsg.OffsetCommitRequest{Version: 10, Group: group, Generation: generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}}
	got := raw.Do[*kmsg.OffsetCommitResponse](c.Conn, r).Topics[0]
	c.want("topic of the OffsetCommit response", got.TopicID, id)
	return got.Partitions[0].ErrorCode
}

func (c current) committed(id [16]byte) string {
	r := &kmsg.OffsetFetchRequest{Version: 10, Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: "g", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: id, Partitions: []int32{0}}}}}}
	got := raw.Do[*kmsg.OffsetFetchResponse](c.Conn, r).Groups[0].Topics[0]
	c.want("topic of the OffsetFetch response", got.TopicID, id)
	return fmt.Sprint(wire.Code(got.Partitions[0].ErrorCode), got.Partitions[0].Offset)
}

func (c current) offsets() {
	c.want("OffsetCommit", c.commit("g", -1, c.id), wire.None)
	c.want("OffsetCommit of an unknown id", c.commit("g", -1, unknownID), wire.UnknownTopicID)
	c.want("OffsetCommit to an unknown group", c.commit("none", 1, c.id), wire.GroupIDNotFound)
	c.want("OffsetFetch", c.committed(c.id), "NONE 1")
	c.want("OffsetFetch of an unknown id", c.committed(unknownID), "UNKNOWN_TOPIC_ID -1")
	for version, want := range map[int16]wire.Code{5: wire.None, 6: wire.GroupIDNotFound} {
		got := raw.Do[*kmsg.DescribeGroupsResponse](c.Conn, &kmsg.DescribeGroupsRequest{Version: version, Groups: []string{"none"}}).Groups[0]
		c.want("DescribeGroups of an unknown group", got.ErrorCode, want)
		c.want("its state", got.State, "Dead")
	}
	deleted := raw.Do[*kmsg.DeleteGroupsResponse](c.Conn, &kmsg.DeleteGroupsRequest{Version: 3, Groups: []string{"none"}})
	c.want("DeleteGroups", deleted.Groups[0].ErrorCode, wire.GroupIDNotFound)
}

func (c current) page(limit int32, from *kmsg.DescribeTopicPartitionsRequestCursor, topics ...string) (page []string) {
	r := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: limit, Cursor: from}
	for _, topic := range topics {
		r.Topics = append(r.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: topic})
	}
	got := raw.Do[*kmsg.DescribeTopicPartitionsResponse](c.Conn, r)
	for _, t := range got.Topics {
		if t.ErrorCode != 0 {
			page = append(page, *t.Topic+":"+wire.Code(t.ErrorCode).String())
		}
		for _, p := range t.Partitions {
			page = append(page, fmt.Sprintf("%s-%d@%d", *t.Topic, p.Partition, p.LeaderID))
		}
	}
	if got.NextCursor != nil {
		page = append(page, fmt.Sprintf("next=%s-%d", got.NextCursor.Topic, got.NextCursor.Partition))
	}
	return page
}

func (c current) pages() {
	type cursor = kmsg.DescribeTopicPartitionsRequestCursor
	c.want("first page", c.page(4, nil, "b", "a"), "[a-0@1 a-1@1 a-2@1 b-0@1 next=b-1]")
	c.want("last page", c.page(4, &cursor{Topic: "b", Partition: 1}, "b", "a"), "[b-1@1 b-2@1]")
	c.want("page that ends with a topic", c.page(3, nil, "a", "b"), "[a-0@1 a-1@1 a-2@1 next=b-0]")
	c.want("all topics", c.page(2, &cursor{Topic: "b", Partition: 2}), "[b-2@1 secret-0@1 next=secret-1]")
	c.want("unknown topics", c.page(9, nil, "none", "not valid"), "[none:UNKNOWN_TOPIC_OR_PARTITION not valid:INVALID_TOPIC_EXCEPTION]")
	c.want("cursor outside the request", c.page(9, &cursor{Topic: "b"}, "a"), "[a:INVALID_REQUEST]")
}

func (c current) resources(types ...int8) string {
	got := raw.Do[*kmsg.ListConfigResourcesResponse](c.Conn, &kmsg.ListConfigResourcesRequest{Version: 1, ResourceTypes: types})
	var names []string
	for _, r := range got.ConfigResources {
		names = append(names, fmt.Sprintf("%d:%s", r.Type, r.Name))
	}
	slices.Sort(names)
	return fmt.Sprint(wire.Code(got.ErrorCode), names)
}

func (c current) administration() {
	c.want("config resources", c.resources(), "NONE [2:__consumer_offsets 2:__transaction_state 2:a 2:b 2:secret 4:1 8:1]")
	c.want("broker resources", c.resources(4, 16), "NONE [4:1]")
	c.want("unknown resource type", c.resources(99), "UNSUPPORTED_VERSION []")

	cluster := raw.Do[*kmsg.MetadataResponse](c.Conn, &kmsg.MetadataRequest{Version: 13})
	c.want("Metadata", cluster.ErrorCode, wire.None)
	destination := func(cluster *string, node int32) int16 {
		r := &kmsg.ApiVersionsRequest{Version: 5, ClientSoftwareName: "test", ClientSoftwareVersion: "1", ClusterID: cluster, NodeID: node}
		return raw.Ask[*kmsg.ApiVersionsResponse](c.T, c.addr, r).ErrorCode
	}
	c.want("expected broker", destination(cluster.ClusterID, 1), wire.None)
	c.want("other broker", destination(cluster.ClusterID, 2), wire.RebootstrapRequired)
	c.want("other cluster", destination(new("other"), 1), wire.RebootstrapRequired)
	c.want("broker without cluster", destination(nil, 1), wire.InvalidRequest)

	described := raw.Do[*kmsg.DescribeClusterResponse](c.Conn, &kmsg.DescribeClusterRequest{Version: 2, EndpointType: 1, IncludeFencedBrokers: true})
	c.want("fenced", described.Brokers[0].IsFenced, false)
	c.want("cordoned", raw.Do[*kmsg.DescribeLogDirsResponse](c.Conn, &kmsg.DescribeLogDirsRequest{Version: 5}).Dirs[0].IsCordoned, false)

	reassign := func(replicas ...int32) int16 {
		r := &kmsg.AlterPartitionAssignmentsRequest{Version: 1, TimeoutMillis: 30000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: "a", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}}
		return raw.Do[*kmsg.AlterPartitionAssignmentsResponse](c.Conn, r).Topics[0].Partitions[0].ErrorCode
	}
	c.want("same replication factor", reassign(1), wire.None)
	c.want("unknown broker", reassign(1, 2), wire.InvalidReplicaAssignment)

	real.Until(c.T, time.Minute, "a producer id", func() bool {
		r := &kmsg.InitProducerIDRequest{Version: 5, TransactionalID: new("pay-1"), TransactionTimeoutMillis: 60000, ProducerID: -1, ProducerEpoch: -1}
		return raw.Do[*kmsg.InitProducerIDResponse](c.Conn, r).ErrorCode == 0
	})
	for pattern, want := range map[string]string{"pay-.": "NONE 1", "pay": "NONE 0", "(": "INVALID_REGULAR_EXPRESSION 0"} {
		got := raw.Do[*kmsg.ListTransactionsResponse](c.Conn, &kmsg.ListTransactionsRequest{Version: 2, DurationFilterMillis: -1, TransactionalIDPattern: &pattern})
		c.want("transactions that match "+pattern, fmt.Sprint(wire.Code(got.ErrorCode), len(got.TransactionStates)), want)
	}
}

func (c current) update(feature string, level int16, kind int8, validate bool) int16 {
	r := &kmsg.UpdateFeaturesRequest{Version: 2, TimeoutMillis: 30000, ValidateOnly: validate,
		FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: feature, MaxVersionLevel: level, UpgradeType: kind}}}
	return raw.Do[*kmsg.UpdateFeaturesResponse](c.Conn, r).ErrorCode
}

func finalized(t *testing.T, addr, feature string) int16 {
	r := &kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
	for _, f := range raw.Ask[*kmsg.ApiVersionsResponse](t, addr, r).FinalizedFeatures {
		if f.Name == feature {
			return f.MaxVersionLevel
		}
	}
	return 0
}

func (c current) features() {
	const transactions = "transaction.version"
	level := func(feature string) int { return int(finalized(c.T, c.addr, feature)) }
	c.want("group.version", level("group.version"), 1)
	c.want("unknown feature", c.update("other", 1, 1, false), wire.InvalidUpdateVersion)
	c.want("unsupported level", c.update(transactions, 9, 1, false), wire.InvalidUpdateVersion)
	c.want("downgrade as an upgrade", c.update(transactions, 1, 1, false), wire.InvalidUpdateVersion)
	c.want("dry run", c.update(transactions, 1, 2, true), wire.None)
	c.want(transactions, level(transactions), 2)
	c.want("downgrade", c.update(transactions, 1, 2, false), wire.None)
	real.Until(c.T, time.Minute, "level 1", func() bool { return level(transactions) == 1 })
	c.want("upgrade as a downgrade", c.update(transactions, 2, 2, false), wire.InvalidUpdateVersion)
}

// denials restricts a topic, a group, a transactional id, and then the cluster, to the brokers' own needs.
func (c current) denials() {
	secret := raw.TopicID(c.T, c.addr, "secret")
	restrict := func(resource kmsg.ACLResourceType, name, principal string, operation kmsg.ACLOperation) {
		r := &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: resource, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: principal, Host: "*", Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow}}}
		c.want("CreateAcls", raw.Do[*kmsg.CreateACLsResponse](c.Conn, r).Results[0].ErrorCode, wire.None)
	}
	restrict(kmsg.ACLResourceTypeTopic, "secret", "User:other", kmsg.ACLOperationAll)
	restrict(kmsg.ACLResourceTypeGroup, "secret", "User:other", kmsg.ACLOperationAll)
	restrict(kmsg.ACLResourceTypeTransactionalId, "pay-1", "User:other", kmsg.ACLOperationAll)
	restrict(kmsg.ACLResourceTypeCluster, "kafka-cluster", "User:*", kmsg.ACLOperationClusterAction)
	real.Until(c.T, time.Minute, "the ACLs", func() bool { return c.resources() == "CLUSTER_AUTHORIZATION_FAILED []" })
	c.want("denied Produce", c.produce(secret, 0), wire.TopicAuthorizationFailed)
	c.want("denied OffsetCommit", c.commit("g", -1, secret), wire.TopicAuthorizationFailed)
	c.want("denied OffsetFetch", c.committed(secret), "TOPIC_AUTHORIZATION_FAILED -1")
	c.want("denied topic", c.page(9, nil, "secret"), "[secret:TOPIC_AUTHORIZATION_FAILED]")
	c.want("hidden topic", c.page(9, &kmsg.DescribeTopicPartitionsRequestCursor{Topic: "b", Partition: 2}), "[b-2@1]")
	c.want("denied UpdateFeatures", c.update("transaction.version", 2, 1, false), wire.ClusterAuthorizationFailed)

	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.Topics = 18, []kmsg.FetchRequestTopic{{TopicID: secret, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	c.want("denied Fetch", raw.Do[*kmsg.FetchResponse](c.Conn, fetch).Topics[0].Partitions[0].ErrorCode, wire.TopicAuthorizationFailed)
	list := &kmsg.ListOffsetsRequest{Version: 11, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "secret", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -6}}}}}
	c.want("denied ListOffsets", raw.Do[*kmsg.ListOffsetsResponse](c.Conn, list).Topics[0].Partitions[0].ErrorCode, wire.TopicAuthorizationFailed)
	metadata := &kmsg.MetadataRequest{Version: 13, Topics: []kmsg.MetadataRequestTopic{{TopicID: secret}}}
	c.want("denied Metadata", raw.Do[*kmsg.MetadataResponse](c.Conn, metadata).Topics[0].ErrorCode, wire.TopicAuthorizationFailed)
	groups := []string{"secret"}
	c.want("denied DescribeGroups", raw.Do[*kmsg.DescribeGroupsResponse](c.Conn, &kmsg.DescribeGroupsRequest{Version: 6, Groups: groups}).Groups[0].ErrorCode, wire.GroupAuthorizationFailed)
	c.want("denied DeleteGroups", raw.Do[*kmsg.DeleteGroupsResponse](c.Conn, &kmsg.DeleteGroupsRequest{Version: 3, Groups: groups}).Groups[0].ErrorCode, wire.GroupAuthorizationFailed)
	c.want("denied DescribeLogDirs", raw.Do[*kmsg.DescribeLogDirsResponse](c.Conn, &kmsg.DescribeLogDirsRequest{Version: 5}).ErrorCode, wire.ClusterAuthorizationFailed)
	c.want("denied reassignment", raw.Do[*kmsg.AlterPartitionAssignmentsResponse](c.Conn, &kmsg.AlterPartitionAssignmentsRequest{Version: 1, TimeoutMillis: 30000}).ErrorCode, wire.ClusterAuthorizationFailed)
	c.want("denied UnregisterBroker", raw.Do[*kmsg.UnregisterBrokerResponse](c.Conn, &kmsg.UnregisterBrokerRequest{BrokerID: 9}).ErrorCode, wire.ClusterAuthorizationFailed)
	c.want("hidden transaction", len(raw.Do[*kmsg.ListTransactionsResponse](c.Conn, &kmsg.ListTransactionsRequest{Version: 2, DurationFilterMillis: -1}).TransactionStates), 0)
	c.want("denied EndTxn", raw.Do[*kmsg.EndTxnResponse](c.Conn, &kmsg.EndTxnRequest{Version: 5, TransactionalID: "pay-1"}).ErrorCode, wire.TransactionalIDAuthorizationFailed)
	commit := func(id, group string, topic [16]byte) int16 {
		r := &kmsg.TxnOffsetCommitRequest{Version: 6, TransactionalID: id, Group: group, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{TopicID: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}}}
		return raw.Do[*kmsg.TxnOffsetCommitResponse](c.Conn, r).Topics[0].Partitions[0].ErrorCode
	}
	c.want("TxnOffsetCommit of a denied id", commit("pay-1", "g", c.id), wire.TransactionalIDAuthorizationFailed)
	c.want("TxnOffsetCommit to a denied group", commit("other", "secret", c.id), wire.GroupAuthorizationFailed)
	c.want("TxnOffsetCommit of a denied topic", commit("other", "g", secret), wire.TopicAuthorizationFailed)
}

//go:build interop

package acl

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A probe is a request that is sent at its oldest and its newest version.
//
// In the body, $N is the name of the situation's topic, group and transactional
// id, $V the version, $PID the producer of the open transaction, $BATCH and
// $TXNBATCH records, and ID(name) a topic id.
type probe struct {
	key   kmsg.Key
	since int16 // the oldest version that can express the body
	body  string
}

// each repeats a list element for the situation's resource, an absent one with
// the same ACLs, and an existing one without ACLs. @ is the name.
func each(element string) string {
	var elements []string
	for _, name := range []string{"$N", "$N-absent", "other"} {
		elements = append(elements, strings.ReplaceAll(element, "@", name))
	}
	return "[" + strings.Join(elements, ",") + "]"
}

var (
	names      = each(`"@"`)
	partitions = each(`{"Topic":"@","Partitions":[0]}`)
	offsets    = each(`{"Topic":"@","Partitions":[{"Offset":1$V,"LeaderEpoch":-1}]}`)
	fetches    = each(`{"Topic":"@","TopicID":ID(@),"Partitions":[{"CurrentLeaderEpoch":-1,"LastFetchedEpoch":-1,"PartitionMaxBytes":9999}]}`)
	retention  = each(`{"ResourceType":"TOPIC","ResourceName":"@","Configs":[{"Name":"retention.bytes","Value":"99999999$V"}]}`)
)

const (
	inTransaction = `"TransactionalID":"$N","ProducerID":$PID`
	ownPartition  = `[{"Topic":"$N","Partitions":[0]}]`
	brokerConfig  = `{"ValidateOnly":true,"Resources":[{"ResourceType":"BROKER","ResourceName":"1","Configs":[{"Name":"log.retention.bytes","Value":"-1"}]}]}`
	guestACL      = `"ResourceType":"TOPIC","ResourcePatternType":"LITERAL","Principal":"User:$N-guest","Host":"*","Operation":"READ","PermissionType":"ALLOW"`
	allOperations = `"IncludeTopicAuthorizedOperations":true,"IncludeClusterAuthorizedOperations":true`
)

// probes are sent in this order: destructive requests come last. Controller
// requests carry stale epochs, so they are harmless when they are allowed.
var probes = []probe{
	{kmsg.ApiVersions, 0, `{"ClientSoftwareName":"test","ClientSoftwareVersion":"1"}`},
	{kmsg.Metadata, 0, `{` + allOperations + `}`},
	{kmsg.Metadata, 8, `{` + allOperations + `,"Topics":` + each(`{"Topic":"@"}`) + `}`},
	{kmsg.Metadata, 1, `{"Topics":[{"Topic":"__consumer_offsets"},{"Topic":"$N illegal"}]}`},
	{kmsg.Metadata, 12, `{` + allOperations + `,"Topics":` + each(`{"TopicID":ID(@)}`) + `}`},
	{kmsg.DescribeCluster, 0, `{"IncludeClusterAuthorizedOperations":true}`},
	{kmsg.Fetch, 0, `{"ReplicaID":-1,"Topics":` + fetches + `}`},
	{kmsg.Fetch, 0, `{"ReplicaID":7,"ReplicaState":{"ID":7},"Topics":` + fetches + `}`},
	{kmsg.ListOffsets, 0, `{"ReplicaID":-1,"Topics":` + each(`{"Topic":"@","Partitions":[{"CurrentLeaderEpoch":-1,"Timestamp":-1,"MaxNumOffsets":1}]}`) + `}`},
	{kmsg.OffsetForLeaderEpoch, 0, `{"Topics":` + each(`{"Topic":"@","Partitions":[{"CurrentLeaderEpoch":-1}]}`) + `}`},
	{kmsg.Produce, 0, `{"Acks":-1,"Topics":` + each(`{"Topic":"@","Partitions":[{"Records":$BATCH}]}`) + `}`},
	{kmsg.Produce, 3, `{"Acks":-1,"TransactionID":"$N","Topics":[{"Topic":"$N","Partitions":[{"Records":$TXNBATCH}]}]}`},
	{kmsg.DescribeProducers, 0, `{"Topics":` + partitions + `}`},

	{kmsg.FindCoordinator, 0, `{"CoordinatorKey":"$N","CoordinatorKeys":` + names + `}`},
	{kmsg.FindCoordinator, 1, `{"CoordinatorType":1,"CoordinatorKey":"$N","CoordinatorKeys":` + names + `}`},
	{kmsg.JoinGroup, 0, `{"Group":"$N","MemberID":"m","SessionTimeoutMillis":30000,"ProtocolType":"p","Protocols":[{"Name":"p"}]}`},
	{kmsg.SyncGroup, 0, `{"Group":"$N","MemberID":"m","ProtocolType":"p","Protocol":"p"}`},
	{kmsg.Heartbeat, 0, `{"Group":"$N","MemberID":"m"}`},
	{kmsg.LeaveGroup, 0, `{"Group":"$N","MemberID":"m","Members":[{"MemberID":"m"}]}`},
	{kmsg.OffsetCommit, 0, `{"Group":"$N","Topics":` + offsets + `}`},
	{kmsg.OffsetFetch, 0, `{"Group":"$N","Topics":` + partitions + `,"Groups":` + each(`{"Group":"@","MemberEpoch":-1,"Topics":`+partitions+`}`) + `}`},
	{kmsg.OffsetFetch, 1, `{"Group":"$N","Topics":` + partitions + `,"Groups":[{"Group":"$N","MemberEpoch":-1}]}`},
	{kmsg.DescribeGroups, 0, `{"IncludeAuthorizedOperations":true,"Groups":` + names + `}`},
	{kmsg.ListGroups, 0, `{}`},
	{kmsg.ConsumerGroupHeartbeat, 0, `{"Group":"$N"}`},
	{kmsg.ConsumerGroupDescribe, 0, `{"Groups":["$N"]}`},

	{kmsg.InitProducerID, 0, `{}`},
	{kmsg.InitProducerID, 0, `{"TransactionalID":"$N-new","TransactionTimeoutMillis":900000}`},
	{kmsg.AddPartitionsToTxn, 0, `{` + inTransaction + `,"Topics":` + partitions + `,"Transactions":[{` + inTransaction + `,"Topics":` + partitions + `}]}`},
	{kmsg.AddPartitionsToTxn, 3, `{` + inTransaction + `,"Topics":[{"Topic":"__consumer_offsets","Partitions":[0]}],"Transactions":[{` + inTransaction + `,"VerifyOnly":true,"Topics":` + ownPartition + `}]}`},
	{kmsg.AddOffsetsToTxn, 0, `{` + inTransaction + `,"Group":"$N"}`},
	{kmsg.TxnOffsetCommit, 0, `{` + inTransaction + `,"Group":"$N","Topics":` + offsets + `}`},
	{kmsg.DescribeTransactions, 0, `{"TransactionalIDs":` + names + `}`},
	{kmsg.ListTransactions, 0, `{}`},
	{kmsg.EndTxn, 0, `{` + inTransaction + `,"Commit":true}`},
	{kmsg.WriteTxnMarkers, 0, `{"Markers":[{"ProducerID":999999,"Topics":` + ownPartition + `}]}`},

	{kmsg.LeaderAndISR, 0, `{"BrokerEpoch":1,"PartitionStates":[{"Topic":"$N"}],"TopicStates":[{"Topic":"$N","TopicID":ID($N),"PartitionStates":[{}]}]}`},
	{kmsg.StopReplica, 0, `{"BrokerEpoch":1,"Topics":[{"Topic":"$N","PartitionStates":[{}]}]}`},
	{kmsg.UpdateMetadata, 0, `{"BrokerEpoch":1}`},
	{kmsg.ControlledShutdown, 0, `{"BrokerID":99}`},
	{kmsg.AlterPartition, 0, `{"BrokerID":1,"BrokerEpoch":1}`},
	{kmsg.AllocateProducerIDs, 0, `{"BrokerID":1,"BrokerEpoch":1}`},
	{kmsg.Envelope, 0, `{}`},
	{kmsg.SASLAuthenticate, 0, `{}`},
	{kmsg.SASLHandshake, 1, `{"Mechanism":"PLAIN"}`},

	{kmsg.DescribeConfigs, 0, `{"Resources":` + each(`{"ResourceType":"TOPIC","ResourceName":"@","ConfigNames":["retention.bytes"]}`) + `}`},
	{kmsg.DescribeConfigs, 0, `{"Resources":[{"ResourceType":"BROKER","ResourceName":"1","ConfigNames":["broker.id"]},{"ResourceType":"BROKER_LOGGER","ResourceName":"1","ConfigNames":["none"]}]}`},
	{kmsg.AlterConfigs, 0, `{"Resources":` + retention + `}`},
	{kmsg.AlterConfigs, 0, brokerConfig},
	{kmsg.IncrementalAlterConfigs, 0, `{"Resources":` + retention + `}`},
	{kmsg.IncrementalAlterConfigs, 0, brokerConfig},
	{kmsg.IncrementalAlterConfigs, 0, `{"Resources":[{"ResourceType":"BROKER_LOGGER","ResourceName":"1","Configs":[{"Name":"root","Value":"INFO"}]}]}`},
	{kmsg.DescribeLogDirs, 0, `{"Topics":` + ownPartition + `}`},
	{kmsg.AlterReplicaLogDirs, 0, `{"Dirs":[{"Dir":"/absent","Topics":` + ownPartition + `}]}`},
	{kmsg.ElectLeaders, 0, `{"Topics":` + ownPartition + `}`},
	{kmsg.AlterPartitionAssignments, 0, `{"Topics":[{"Topic":"$N","Partitions":[{}]}]}`},
	{kmsg.ListPartitionReassignments, 0, `{"Topics":` + ownPartition + `}`},
	{kmsg.UpdateFeatures, 0, `{"FeatureUpdates":[{"Feature":"f","MaxVersionLevel":1,"UpgradeType":1}]}`},
	{kmsg.AlterClientQuotas, 0, `{"Entries":[{"Entity":[{"Type":"client-id","Name":"$N"}],"Ops":[{"Key":"producer_byte_rate","Value":100$V}]}]}`},
	{kmsg.DescribeClientQuotas, 0, `{}`},
	{kmsg.AlterUserSCRAMCredentials, 0, `{"Upsertions":[{"Name":"$N","Mechanism":1,"Iterations":4096,"Salt":"c2FsdA==","SaltedPassword":"c2FsdA=="}]}`},
	{kmsg.DescribeUserSCRAMCredentials, 0, `{"Users":[{"Name":"$N"}]}`},
	{kmsg.CreateDelegationToken, 0, `{"OwnerPrincipalType":"User","OwnerPrincipalName":"$N-guest"}`},
	{kmsg.RenewDelegationToken, 0, `{}`},
	{kmsg.ExpireDelegationToken, 0, `{}`},
	{kmsg.DescribeDelegationToken, 0, `{}`},
	{kmsg.CreateACLs, 0, `{"Creations":[{` + guestACL + `,"ResourceName":"guest$V"},{` + guestACL + `,"ResourceName":"guest","ResourcePatternType":"PREFIXED"},` +
		`{` + guestACL + `},{` + guestACL + `,"ResourceName":"x","ResourceType":"CLUSTER"},{` + guestACL + `,"ResourceName":"x","Principal":"untyped"}]}`},
	{kmsg.DescribeACLs, 0, `{` + anyACL + `,"Principal":"User:$N-guest"}`},
	{kmsg.DeleteACLs, 0, `{"Filters":[{` + guestACL + `,"ResourceName":"guest$V","ResourcePatternType":"MATCH"},{` + guestACL + `,"ResourceName":"guest$V"}]}`},

	{kmsg.CreateTopics, 0, `{"Topics":[{"Topic":"$N-new","NumPartitions":1,"ReplicationFactor":1},{"Topic":"other","NumPartitions":1,"ReplicationFactor":1}]}`},
	{kmsg.CreateTopics, 7, `{"Topics":[{"Topic":"$N-newer","NumPartitions":1,"ReplicationFactor":1}]}`},
	{kmsg.Metadata, 12, `{"AllowAutoTopicCreation":true,` + allOperations + `,"Topics":[{"Topic":"$N-auto"}]}`},
	{kmsg.CreatePartitions, 0, `{"Topics":` + each(`{"Topic":"@","Count":2}`) + `}`},
	{kmsg.DeleteRecords, 0, `{"Topics":[{"Topic":"$N","Partitions":[{"Offset":1}]},{"Topic":"$N-absent","Partitions":[{}]},{"Topic":"other","Partitions":[{}]}]}`},
	{kmsg.OffsetDelete, 0, `{"Group":"$N","Topics":` + each(`{"Topic":"@","Partitions":[{}]}`) + `}`},
	{kmsg.DeleteGroups, 0, `{"Groups":["$N","$N-absent"]}`},
	{kmsg.DeleteTopics, 0, `{"TopicNames":["$N-new","$N-absent"],"Topics":[{"TopicID":ID($N)},{"TopicID":ID($N-absent)}]}`},
}

// inspections show a super user everything that the probes can change.
var inspections = []probe{
	{kmsg.Metadata, 12, `{}`},
	{kmsg.ListOffsets, 7, `{"ReplicaID":-1,"Topics":` + each(`{"Topic":"@","Partitions":[{"CurrentLeaderEpoch":-1,"Timestamp":-1}]}`) + `}`},
	{kmsg.ListOffsets, 1, `{"ReplicaID":-1,"Topics":` + each(`{"Topic":"@","Partitions":[{"Timestamp":-2}]}`) + `}`},
	{kmsg.OffsetFetch, 0, `{"Group":"$N","Topics":` + partitions + `}`},
	{kmsg.OffsetFetch, 7, `{"Group":"$N","RequireStable":true,"Topics":` + partitions + `}`},
	{kmsg.DescribeTransactions, 0, `{"TransactionalIDs":["$N","$N-new"]}`},
	{kmsg.DescribeConfigs, 4, `{"Resources":` + each(`{"ResourceType":"TOPIC","ResourceName":"@","ConfigNames":["retention.bytes"]}`) + `}`},
	{kmsg.DescribeClientQuotas, 1, `{}`},
	{kmsg.DescribeUserSCRAMCredentials, 0, `{}`},
	{kmsg.DescribeACLs, 3, `{` + anyACL + `}`},
}

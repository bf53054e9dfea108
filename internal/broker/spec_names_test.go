//go:build interop

package broker_test

import (
	"reflect"
	"strings"

	"barnabas/internal/protocol/wire"
)

// This file copies between messages and kmsg's structs, by name and never by position.

// kmsgNames has kmsg's names for those of Kafka's that it does not use everywhere. Case does not count.
var kmsgNames = map[string]string{
	"Assignment":                  "MemberAssignment",
	"Assignments":                 "Assignment GroupAssignment ReplicaAssignment",
	"AssignorName":                "Assignor",
	"AuthBytes":                   "SASLAuthBytes",
	"BatchIndex":                  "RelativeOffset",
	"BatchIndexErrorMessage":      "ErrorMessage",
	"BrokerId":                    "NodeID",
	"BrokerIds":                   "Replicas",
	"ClientMetricsResources":      "ConfigResources",
	"ClusterAuthorizedOperations": "AuthorizedOperations",
	"CommitTimestamp":             "Timestamp",
	"Committed":                   "Commit",
	"CommittedLeaderEpoch":        "LeaderEpoch",
	"CommittedMetadata":           "Metadata",
	"CommittedOffset":             "Offset",
	"ConfigOperation":             "Op",
	"ConfigSource":                "Source",
	"ConfigurationKeys":           "ConfigNames",
	"DeletePartition":             "Delete",
	"DurationFilter":              "DurationFilterMillis",
	"EntityName":                  "Name",
	"EntityType":                  "Type",
	"ExpiryTimePeriodMs":          "ExpiryPeriodMillis",
	"ExpiryTimestampMs":           "ExpiryTimestamp",
	"FilterResults":               "Results",
	"ForgottenTopicsData":         "ForgottenTopics",
	"GenerationId":                "Generation",
	"GenerationIdOrMemberEpoch":   "Generation",
	"GroupEpoch":                  "Epoch",
	"GroupId":                     "Group",
	"GroupIds":                    "Groups",
	"GroupInstanceId":             "InstanceID",
	"GroupState":                  "State",
	"GroupsNames":                 "Groups",
	"HostFilter":                  "Host",
	"HostName":                    "Host",
	"Index":                       "Partition",
	"IsFutureKey":                 "IsFuture",
	"IsrNodes":                    "ISR",
	"IssueTimestampMs":            "IssueTimestamp",
	"Key":                         "CoordinatorKey",
	"KeyType":                     "CoordinatorType",
	"Leader":                      "LeaderID",
	"LeaderId":                    "Leader",
	"Listener":                    "ListenerName",
	"LogAppendTimeMs":             "LogAppendTime",
	"LogDir":                      "Dir",
	"MaxTimestampMs":              "MaxTimestamp",
	"Mechanisms":                  "SupportedMechanisms",
	"MemberMetadata":              "ProtocolMetadata",
	"Metadata":                    "ProtocolMetadata",
	"Name":                        "Topic",
	"NewIsrWithEpochs":            "NewEpochISR",
	"NodeEndpoints":               "Brokers",
	"PartitionData":               "Partitions",
	"PartitionEpoch":              "ZKVersion",
	"PartitionErrorCode":          "ErrorCode",
	"PartitionErrors":             "Partitions",
	"PartitionId":                 "Partition",
	"PartitionIndex":              "Partition",
	"PartitionIndexes":            "Partitions",
	"PartitionResponses":          "Partitions",
	"PartitionResult":             "Partitions",
	"PartitionSize":               "Size",
	"Partitions":                  "NumPartitions",
	"Path":                        "Dir",
	"PatternType":                 "ResourcePatternType",
	"PatternTypeFilter":           "ResourcePatternType",
	"PrincipalFilter":             "Principal",
	"ProtocolData":                "Protocol",
	"ProtocolName":                "Protocol",
	"RackId":                      "Rack",
	"RecordErrors":                "ErrorRecords",
	"Records":                     "RecordBatches",
	"RemainingPartitions":         "PartitionsRemaining",
	"RenewPeriodMs":               "RenewTimeMillis",
	"ReplicaElectionResults":      "Topics",
	"ReplicaEpoch":                "Epoch",
	"ReplicaId":                   "ID",
	"ReplicaNodes":                "Replicas",
	"ResourceName":                "Name",
	"ResourceNameFilter":          "ResourceName",
	"ResourceType":                "Type",
	"ResourceTypeFilter":          "ResourceType",
	"Responses":                   "Resources Topics",
	"Results":                     "Dirs Groups Resources Topics",
	"ResultsByPartition":          "Partitions",
	"ResultsByTopicV3AndBelow":    "Topics",
	"ResultsByTransaction":        "Transactions",
	"SubscribedTopicNames":        "SubscribedTopics",
	"Synonyms":                    "ConfigSynonyms",
	"ThrottleTimeMs":              "ThrottleMillis",
	"Tokens":                      "TokenDetails",
	"TopicAuthorizedOperations":   "AuthorizedOperations",
	"TopicConfigErrorCode":        "ConfigErrorCode",
	"TopicConfigs":                "Configs",
	"TopicData":                   "Topics",
	"TopicId":                     "TopidID",
	"TopicName":                   "Topic",
	"TopicPartitions":             "Topics",
	"TopicResults":                "Topics",
	"TopicStates":                 "Topics",
	"TransactionResult":           "Committed",
	"TransactionStartTimeMs":      "StartTimestamp",
	"TransactionState":            "State",
	"TransactionTimeoutMs":        "TimeoutMillis",
	"TransactionalId":             "TransactionID",
	"UngroupedPartitionStates":    "PartitionStates",
	"UngroupedPartitions":         "Topics",
	"V0Host":                      "Host",
	"V0Port":                      "Port",
	"V3AndBelowProducerEpoch":     "ProducerEpoch",
	"V3AndBelowProducerId":        "ProducerID",
	"V3AndBelowTopics":            "Topics",
	"V3AndBelowTransactionalId":   "TransactionalID",
}

// findField returns the field of a kmsg struct that has the name of f. It is invalid if there is none.
func findField(of reflect.Value, f *field) reflect.Value {
	names := []string{f.Name}
	if stem, isMillis := strings.CutSuffix(f.Name, "Ms"); isMillis {
		names = append(names, stem+"Millis")
	}

	for _, name := range append(names, strings.Fields(kmsgNames[f.Name])...) {
		if found := of.FieldByNameFunc(func(has string) bool { return strings.EqualFold(has, name) }); found.IsValid() {
			return found
		}
	}
	return reflect.Value{}
}

// fill sets a kmsg request or response to a message.
func (l layout) fill(target interface{ SetVersion(int16) }, m message) {
	l.setValue(reflect.ValueOf(target).Elem(), &field{Fields: l.Fields}, m)
	target.SetVersion(l.version)
}

func (l layout) setValue(target reflect.Value, f *field, value any) {
	if value == nil {
		target.SetZero()
		return
	}
	if target.Kind() == reflect.Pointer {
		target.Set(reflect.New(target.Type().Elem()))
		target = target.Elem()
	}

	switch value := value.(type) {
	case list:
		target.Set(reflect.MakeSlice(target.Type(), len(value), len(value)))
		for i, element := range value {
			l.setValue(target.Index(i), f, element)
		}
	case message:
		target.Addr().Interface().(interface{ Default() }).Default()
		for _, inner := range l.present(f.Fields) {
			if found := findField(target, inner); found.IsValid() {
				l.setValue(found, inner, value[inner.Name])
			}
		}
	default:
		target.Set(reflect.ValueOf(value).Convert(target.Type()))
	}
}

// extract returns the message in a kmsg request or response. It lacks the fields that kmsg lacks.
func (l layout) extract(source any) message {
	return l.getValue(reflect.ValueOf(source), &field{Fields: l.Fields}).(message)
}

func (l layout) getValue(source reflect.Value, f *field) any {
	if source.Kind() == reflect.Pointer {
		if source.IsNil() {
			return nil
		}
		source = source.Elem()
	}

	element, isArray := f.element()
	switch kind := source.Kind(); {
	case kind == reflect.Slice && source.IsNil() && f.NullableVersions.has(l.version):
		return nil
	case kind == reflect.Slice && isArray:
		all := list{}
		for i := range source.Len() {
			all = append(all, l.getValue(source.Index(i), element))
		}
		return all
	case kind == reflect.Slice:
		return string(source.Bytes())
	case kind == reflect.Struct:
		m := message{}
		for _, inner := range l.present(f.Fields) {
			if found := findField(source, inner); found.IsValid() {
				m[inner.Name] = l.getValue(found, inner)
			}
		}
		return m
	case kind == reflect.Array:
		return wire.UUID(source.Interface().([16]byte))
	case source.CanInt():
		return source.Int()
	case source.CanUint():
		return int64(source.Uint())
	}
	return source.Interface()
}

package coordinatorlog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Formatter returns what console-consumer prints for a record, "" for nothing.
type Formatter func(key, value []byte) (string, error)

// Formatters are Kafka's message formatters by class name. Those of 3.9 print JSON
// without a newline; the older ones print a line of Scala's toString.
var Formatters = map[string]Formatter{
	"org.apache.kafka.tools.consumer.OffsetsMessageFormatter":                     jsonFormatter(offsetKeyJSON, offsetJSON, 2),
	"org.apache.kafka.tools.consumer.GroupMetadataMessageFormatter":               jsonFormatter(groupKeyJSON, opaqueGroupJSON, 0, 1),
	"org.apache.kafka.tools.consumer.TransactionLogMessageFormatter":              jsonFormatter(transactionKeyJSON, transactionJSON),
	"kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter":        offsetLine,
	"kafka.coordinator.group.GroupMetadataManager$GroupMetadataMessageFormatter":  groupLine,
	"kafka.coordinator.transaction.TransactionLog$TransactionLogMessageFormatter": transactionLine,
	"kafka.coordinator.GroupMetadataManager$OffsetsMessageFormatter":              offsetLine,
	"kafka.coordinator.GroupMetadataManager$GroupMetadataMessageFormatter":        groupLine,
	"kafka.server.OffsetManager$OffsetsMessageFormatter":                          offsetLine,
}

const unknownJSON = `"unknown"`

// jsonFormatter prints all records but those with a skipped key version.
func jsonFormatter(keyJSON, valueJSON func([]byte) (string, error), skipped ...int16) Formatter {
	return func(key, value []byte) (string, error) {
		if slices.Contains(skipped, versionOf(key)) {
			return "", nil
		}
		parts, data := []string{"null", "null"}, ""
		for i, decode := range []func([]byte) (string, error){keyJSON, valueJSON} {
			b := [][]byte{key, value}[i]
			if b == nil {
				continue
			}
			if data != unknownJSON { // the value of an unknown key is unknown too
				var err error
				if data, err = decode(b); err != nil {
					return "", err
				}
			}
			parts[i] = fmt.Sprintf(`{"version":%d,"data":%s}`, versionOf(b), data)
		}
		return `{"key":` + parts[0] + `,"value":` + parts[1] + "}", nil
	}
}

func isOffsetKey(b []byte) bool { return versionOf(b) == 0 || versionOf(b) == 1 }

func offsetKeyJSON(b []byte) (string, error) {
	if !isOffsetKey(b) {
		return unknownJSON, nil
	}
	var k kmsg.OffsetCommitKey
	err := k.ReadFrom(b)
	return fmt.Sprintf(`{"group":%s,"topic":%s,"partition":%d}`, quoted(k.Group), quoted(k.Topic), k.Partition), err
}

func groupKeyJSON(b []byte) (string, error) {
	if versionOf(b) != 2 {
		return unknownJSON, nil
	}
	var k kmsg.GroupMetadataKey
	err := k.ReadFrom(b)
	return `{"group":` + quoted(k.Group) + "}", err
}

func opaqueGroupJSON(b []byte) (string, error) { return groupJSON(b, bytesText, bytesText) }

func transactionKeyJSON(b []byte) (string, error) {
	if versionOf(b) != 0 {
		return unknownJSON, nil
	}
	var k kmsg.TxnMetadataKey
	err := k.ReadFrom(b)
	return `{"transactionalId":` + quoted(k.TransactionalID) + "}", err
}

func transactionJSON(b []byte) (string, error) {
	var v kmsg.TxnMetadataValue
	if err := v.ReadFrom(b); err != nil {
		return "", err
	}
	o := object{}
	o.number("producerId", v.ProducerID)
	o.number("producerEpoch", int64(v.ProducerEpoch))
	o.number("transactionTimeoutMs", int64(v.TimeoutMillis))
	o.number("transactionStatus", int64(v.State))
	if v.State == kmsg.TransactionStateEmpty && len(v.Topics) == 0 {
		o.raw("transactionPartitions", "null")
	} else {
		o.list("transactionPartitions", len(v.Topics), func(i int) string {
			return fmt.Sprintf(`{"topic":%s,"partitionIds":[%s]}`, quoted(v.Topics[i].Topic), strings.ReplaceAll(strings.Trim(fmt.Sprint(v.Topics[i].Partitions), "[]"), " ", ","))
		})
	}
	o.number("transactionLastUpdateTimestampMs", v.LastUpdateTimestamp)
	o.number("transactionStartTimestampMs", v.StartTimestamp)
	return o.String(), nil
}

// option formats a Scala Option.
func option(present bool, value any) string {
	if !present {
		return "None"
	}
	return fmt.Sprintf("Some(%v)", value)
}

func offsetLine(key, value []byte) (string, error) {
	if !isOffsetKey(key) {
		return "", nil
	}
	var k kmsg.OffsetCommitKey
	err := k.ReadFrom(key)
	name := fmt.Sprintf("[%s,%s,%d]", k.Group, k.Topic, k.Partition)
	if err != nil || value == nil {
		return name + "::NULL\n", err
	}
	var v kmsg.OffsetCommitValue
	err = v.ReadFrom(value)
	epoch := "Optional.empty"
	if v.Version >= 3 && v.LeaderEpoch != -1 {
		epoch = fmt.Sprintf("Optional[%d]", v.LeaderEpoch)
	}
	return fmt.Sprintf("%s::OffsetAndMetadata(offset=%d, leaderEpoch=%s, metadata=%s, commitTimestamp=%d, expireTimestamp=%s)\n",
		name, v.Offset, epoch, v.Metadata, v.CommitTimestamp, option(v.Version == 1 && v.ExpireTimestamp != -1, v.ExpireTimestamp)), err
}

func groupLine(key, value []byte) (string, error) {
	if versionOf(key) != 2 {
		return "", nil
	}
	var k kmsg.GroupMetadataKey
	if err := k.ReadFrom(key); err != nil || value == nil {
		return k.Group + "::NULL\n", err
	}
	var v kmsg.GroupMetadataValue
	if err := v.ReadFrom(value); err != nil {
		return "", err
	}
	state, protocol := "Empty", *cmp.Or(v.Protocol, new("null"))
	var members []string
	for _, m := range v.Members {
		state = "Stable"
		if v.Version == 0 {
			m.RebalanceTimeoutMillis = m.SessionTimeoutMillis
		}
		members = append(members, fmt.Sprintf("%s -> MemberMetadata(memberId=%[1]s, groupInstanceId=%s, clientId=%s, clientHost=%s, sessionTimeoutMs=%d, rebalanceTimeoutMs=%d, supportedProtocols=List(%s))",
			m.MemberID, option(m.InstanceID != nil, *cmp.Or(m.InstanceID, new(""))), m.ClientID, m.ClientHost, m.SessionTimeoutMillis, m.RebalanceTimeoutMillis, protocol))
	}
	return fmt.Sprintf("%s::GroupMetadata(groupId=%[1]s, generation=%d, protocolType=%s, currentState=%s, members=HashMap(%s))\n",
		k.Group, v.Generation, option(v.ProtocolType != "", v.ProtocolType), state, strings.Join(members, ", ")), nil
}

func transactionLine(key, value []byte) (string, error) {
	if key == nil {
		return "", nil
	} else if versionOf(key) != 0 {
		return fmt.Sprintf("unknown::version=%d\n", versionOf(key)), nil
	}
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(key); err != nil || value == nil {
		return k.TransactionalID + "::NULL\n", err
	}
	v, state, partitions, err := readTransaction(value)
	return fmt.Sprintf("%s::TransactionMetadata(transactionalId=%[1]s, producerId=%d, producerEpoch=%d, txnTimeoutMs=%d, state=%s, pendingState=None, topicPartitions=HashSet(%s), txnStartTimestamp=%d, txnLastUpdateTimestamp=%d)\n",
		k.TransactionalID, v.ProducerID, v.ProducerEpoch, v.TimeoutMillis, state, strings.Join(partitions, ", "), v.StartTimestamp, v.LastUpdateTimestamp), err
}

// Package coordinatorlog prints the records of __consumer_offsets and
// __transaction_state as Kafka's tools do, for dump-log and console-consumer.
package coordinatorlog

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/topicname"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const deletedRecord = "<DELETE>"

// DumpOffsets is for __consumer_offsets (DumpLogSegments.OffsetsMessageParser).
func DumpOffsets(r *record.Record) (*string, *string, error) {
	if r.Key == nil {
		return nil, nil, fmt.Errorf("offset %d: a record of __consumer_offsets has no key", r.Offset)
	}
	key, value, err := offsetsTexts(r)
	if err != nil {
		key = fmt.Sprintf("Error at offset %d, skipping. %v", r.Offset, err)
		return &key, nil, nil
	}
	if key == "" {
		key = fmt.Sprintf("Unknown record type %d at offset %d, skipping.", versionOf(r.Key), r.Offset)
		return &key, nil, nil
	}
	return &key, &value, nil
}

func versionOf(b []byte) int16 {
	if len(b) < 2 {
		return -1
	}
	return int16(binary.BigEndian.Uint16(b))
}

func offsetsTexts(r *record.Record) (key, value string, err error) {
	keyJSON, valueJSON := offsetKeyJSON, offsetJSON
	if !isOffsetKey(r.Key) {
		keyJSON, valueJSON = groupKeyJSON, func(b []byte) (string, error) { return groupJSON(b, subscriptionText, assignmentText) }
	}
	if key, err = keyJSON(r.Key); err != nil || key == unknownJSON {
		return "", "", err
	}
	key = fmt.Sprintf(`{"type":"%d","data":%s}`, versionOf(r.Key), key)
	if r.Value == nil {
		return key, deletedRecord, nil
	}
	value, err = valueJSON(r.Value)
	return key, fmt.Sprintf(`{"version":"%d","data":%s}`, versionOf(r.Value), value), err
}

func offsetJSON(b []byte) (string, error) {
	var v kmsg.OffsetCommitValue
	if err := v.ReadFrom(b); err != nil {
		return "", err
	}
	o := object{}
	o.number("offset", v.Offset)
	if v.Version >= 3 {
		o.number("leaderEpoch", int64(v.LeaderEpoch))
	}
	o.text("metadata", &v.Metadata)
	o.number("commitTimestamp", v.CommitTimestamp)
	if v.Version == 1 {
		o.number("expireTimestamp", v.ExpireTimestamp)
	}
	return o.String(), nil
}

func groupJSON(b []byte, subscription, assignment func([]byte) string) (string, error) {
	var v kmsg.GroupMetadataValue
	if err := v.ReadFrom(b); err != nil {
		return "", err
	}
	o := object{}
	o.text("protocolType", &v.ProtocolType)
	o.number("generation", int64(v.Generation))
	o.text("protocol", v.Protocol)
	o.text("leader", v.Leader)
	if v.Version >= 2 {
		o.number("currentStateTimestamp", v.CurrentStateTimestamp)
	}
	o.list("members", len(v.Members), func(i int) string { return memberText(v.Version, &v.Members[i], subscription, assignment) })
	return o.String(), nil
}

func memberText(version int16, m *kmsg.GroupMetadataValueMember, subscription, assignment func([]byte) string) string {
	o := object{}
	o.text("memberId", &m.MemberID)
	if version >= 3 {
		o.text("groupInstanceId", m.InstanceID)
	}
	o.text("clientId", &m.ClientID)
	o.text("clientHost", &m.ClientHost)
	if version >= 1 {
		o.number("rebalanceTimeout", int64(m.RebalanceTimeoutMillis))
	}
	o.number("sessionTimeout", int64(m.SessionTimeoutMillis))
	o.raw("subscription", subscription(m.Subscription))
	o.raw("assignment", assignment(m.Assignment))
	return o.String()
}

// subscriptionText shows what consumers put there; base64 where it is something else.
func subscriptionText(b []byte) string {
	var v kmsg.ConsumerMemberMetadata
	if err := v.ReadFrom(b); err != nil {
		return bytesText(b)
	}
	o := object{}
	o.list("topics", len(v.Topics), func(i int) string { return quoted(v.Topics[i]) })
	o.bytes("userData", v.UserData)
	if v.Version >= 1 {
		o.list("ownedPartitions", len(v.OwnedPartitions), func(i int) string {
			return partitionsText(v.OwnedPartitions[i].Topic, v.OwnedPartitions[i].Partitions)
		})
	}
	if v.Version >= 2 {
		o.number("generationId", int64(v.Generation))
	}
	if v.Version >= 3 {
		o.text("rackId", v.Rack)
	}
	return o.String()
}

func assignmentText(b []byte) string {
	var v kmsg.ConsumerMemberAssignment
	if err := v.ReadFrom(b); err != nil {
		return bytesText(b)
	}
	o := object{}
	o.list("assignedPartitions", len(v.Topics), func(i int) string { return partitionsText(v.Topics[i].Topic, v.Topics[i].Partitions) })
	o.bytes("userData", v.UserData)
	return o.String()
}

func partitionsText(topic string, partitions []int32) string {
	o := object{}
	o.text("topic", &topic)
	o.list("partitions", len(partitions), func(i int) string { return strconv.Itoa(int(partitions[i])) })
	return o.String()
}

// transactionStates are the names of Kafka's TransactionState, by id.
var transactionStates = []string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"}

// DumpTransactions is for __transaction_state
// (TransactionLog.formatRecordKeyAndValue).
func DumpTransactions(r *record.Record) (*string, *string, error) {
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(r.Key); err != nil || k.Version != 0 {
		text := fmt.Sprintf("unknown::version=%d", versionOf(r.Key))
		return &text, nil, nil
	}
	key, value := "transaction_metadata::transactionalId="+k.TransactionalID, deletedRecord
	if r.Value == nil {
		return &key, &value, nil
	}
	v, state, partitions, err := readTransaction(r.Value)
	if err != nil {
		return nil, nil, fmt.Errorf("offset %d: %w", r.Offset, err)
	}
	value = fmt.Sprintf("producerId:%d,producerEpoch:%d,state=%s,partitions=[%s],txnLastUpdateTimestamp=%d,txnTimeoutMs=%d",
		v.ProducerID, v.ProducerEpoch, state, strings.Join(partitions, ","), v.LastUpdateTimestamp, v.TimeoutMillis)
	return &key, &value, nil
}

func readTransaction(b []byte) (v kmsg.TxnMetadataValue, state string, partitions []string, err error) {
	if err := v.ReadFrom(b); err != nil {
		return v, "", nil, err
	}
	for _, t := range v.Topics {
		if len(t.Topic) > topicname.MaxLength { // it is no name, and would be written for each partition
			return v, "", nil, fmt.Errorf("invalid topic name of %d bytes", len(t.Topic))
		}
		for _, p := range t.Partitions {
			partitions = append(partitions, t.Topic+"-"+strconv.Itoa(int(p)))
		}
	}
	slices.Sort(partitions) // Kafka has a set's order
	state = strconv.Itoa(int(v.State))
	if int(v.State) < len(transactionStates) && v.State >= 0 {
		state = transactionStates[v.State]
	}
	return v, state, partitions, nil
}

package znode

import "barnabas/internal/protocol/wire"

// EncodeLineage writes version 1 of the data of PartitionPath. Kafka leaves that null and
// never reads it.
func EncodeLineage(topicID wire.UUID, l wire.Lineage) []byte {
	dst := appendString([]byte(`{"version":1,"topic_id":`), topicID.String())
	dst = appendInt(append(dst, `,"leader_epoch":`...), int64(l.LeaderEpoch))
	dst = appendInt32s(append(dst, `,"log_epochs":`...), l.Epochs)
	dst = appendInt(append(dst, `,"log_end_offset":`...), l.EndOffset)
	return append(dst, '}')
}

// DecodeLineage reads the data of PartitionPath. It returns zero for null data, and for the
// lineage of another topic of the same name.
func DecodeLineage(data []byte, topicID wire.UUID) (wire.Lineage, error) {
	if len(data) == 0 {
		return wire.Lineage{}, nil
	}

	p := parse("lineage", data)
	var l wire.Lineage
	foreign := false
	for key := range p.fields() {
		switch string(key) {
		case "topic_id":
			id, err := wire.ParseUUID(p.string())
			if err != nil {
				p.fail(err.Error())
			}
			foreign = id != topicID && !id.IsZero() && !topicID.IsZero()
		case "leader_epoch":
			l.LeaderEpoch = p.int32()
		case "log_epochs":
			l.Epochs = p.int32s()
		case "log_end_offset":
			l.EndOffset = p.int64()
		default:
			p.skip()
		}
	}

	if p.err != nil || foreign {
		return wire.Lineage{}, p.err
	}
	return l, nil
}

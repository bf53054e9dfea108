package group

import (
	"testing"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// stage adds an offset of partition 0 of a topic to a producer's transaction.
func (b *bench) stage(producer coordinator.Producer, topic string) {
	b.write(coordinator.Record{Key: offsetKey("g", topic, 0), Value: offsetValue(&offset{offset: 9, expireTime: -1})})
	e := &b.log[len(b.log)-1]
	e.Transactional = true
	e.Producer = producer
	b.expect("replay", b.m.Replay(*e), nil)
}

func TestADeletionAlsoRemovesTheOffsetsOfOpenTransactions(t *testing.T) {
	producer := coordinator.Producer{ID: 5}
	for name, c := range map[string]struct {
		remove func(*Machine, *coordinator.Effects)
		other  int64 // the offset of the other topic in the end
	}{
		"topic": {other: 9, remove: func(m *Machine, out *coordinator.Effects) {
			m.PartitionsDeleted([]wire.TopicPartition{{Topic: "in"}}, client("c"), out)
		}},
		"offset": {other: 9, remove: func(m *Machine, out *coordinator.Effects) {
			topic := kmsg.OffsetDeleteRequestTopic{Topic: "in", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}
			r := &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{topic}}
			m.DeleteOffsets(r, func(string, int32) wire.Code { return wire.None }, client("c"), out)
		}},
		"group": {other: -1, remove: func(m *Machine, out *coordinator.Effects) { m.Delete("g", client("c"), out) }},
	} {
		for _, reload := range []bool{false, true} {
			b := newBench(t, nil)
			b.stage(producer, "in")
			b.stage(producer, "other")
			b.do(func(out *coordinator.Effects) { c.remove(b.m, out) })
			if reload {
				b.load()
			}
			b.expect(name+": error before the commit", b.m.groups["g"].fetch("in", 0, true).ErrorCode, 0)
			b.m.End(coordinator.Marker{Producer: producer, Commit: true}, int64(len(b.log)))
			b.expect(name+": deleted offset", b.m.groups["g"].fetch("in", 0, true).Offset, -1)
			b.expect(name+": other offset", b.m.groups["g"].fetch("other", 0, true).Offset, c.other)
		}
	}
}

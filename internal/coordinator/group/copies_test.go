package group

import (
	"bytes"
	"testing"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnOriginFollowsKafkasValue(t *testing.T) {
	o := offset{offset: 7, leaderEpoch: -1, metadata: "note", commitTime: 9, expireTime: -1}
	plain := (&kmsg.OffsetCommitValue{Version: 3, Offset: 7, LeaderEpoch: -1, Metadata: "note", CommitTimestamp: 9}).AppendTo(nil)
	for _, origin := range []Origin{Own, Copied, Provisional, Replaceable} {
		o.origin = origin
		value := offsetValue(&o)
		got, err := decodeOffset(value)
		if got != o || err != nil {
			t.Errorf("origin %d: decoded offset = %+v, %v; want %+v", origin, got, err, o)
		}
		if !bytes.HasPrefix(value, plain) || (len(value) == len(plain)) != (origin == Own) {
			t.Errorf("origin %d: got %x, and Kafka writes %x", origin, value, plain)
		}
	}
}

func TestACopyAgesFromItsOwnCommit(t *testing.T) {
	b := newBench(t, map[string]int32{"t": 2})
	copied := StoredOffset{Topic: "t", Offset: 7, Origin: Copied}
	own := StoredOffset{Topic: "t", Partition: 1, Offset: 7}
	// edit returns what the group had before.
	edit := func(changes ...StoredOffset) (before map[wire.TopicPartition]StoredOffset) {
		editor := func(committed map[wire.TopicPartition]StoredOffset, _ bool) []StoredOffset {
			before = committed
			return changes
		}
		b.do(func(out *coordinator.Effects) { b.m.EditOffsets("g", editor, client("c"), b.now, out) })
		return before
	}
	edit(copied, own)
	b.m.groups["g"].protocolType = consumerType // it had members, as during a drill
	b.m.groups["g"].stateTime = b.now.UnixMilli()
	b.expect("a new copy is aging", edit()[copied.TopicPartition].Aging, false)

	b.now = b.now.Add(b.m.c.Retention * 3 / 4)
	before := edit(copied)
	b.expect("an old copy is aging", before[copied.TopicPartition].Aging, true)
	b.expect("a consumer's commit is aging", before[own.TopicPartition].Aging, false)

	b.now = b.now.Add(b.m.c.Retention / 3)
	b.do(func(out *coordinator.Effects) { b.m.removeExpired(b.now, out) })
	b.expect("offsets", edit(), map[wire.TopicPartition]StoredOffset{copied.TopicPartition: copied})
}

package group

import (
	"bytes"
	"slices"
	"testing"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestATopicIDFollowsKafkasValueAndTheOrigin(t *testing.T) {
	id := topicID("first")
	for version, expireTime := range map[int16]int64{1: 11, 3: -1} {
		o := offset{offset: 7, leaderEpoch: -1, metadata: "note", commitTime: 9, expireTime: expireTime, topicID: id}
		kafkas := kmsg.OffsetCommitValue{Version: version, Offset: 7, LeaderEpoch: -1, Metadata: "note", CommitTimestamp: 9, ExpireTimestamp: 11}
		want := slices.Concat(kafkas.AppendTo(nil), []byte{'b', 'n', 0}, id[:])
		if got := offsetValue(&o); !bytes.Equal(got, want) {
			t.Errorf("version %d: value = %x, want %x", version, got, want)
		}
		if got, err := decodeOffset(want); got != o || err != nil {
			t.Errorf("version %d: decoded %+v, %v, want %+v", version, got, err, o)
		}
	}
}

func TestKafka4sTopicIDIsRead(t *testing.T) {
	id := topicID("first")
	value := (&kmsg.OffsetCommitValue{Version: 4, Offset: 7}).AppendTo(nil)
	value = slices.Concat(value[:len(value)-1], []byte{1, topicIDTag, 16}, id[:]) // in place of no tags
	if got, err := decodeOffset(value); got.topicID != id || err != nil {
		t.Errorf("topic id = %v, %v, want %v", got.topicID, err, id)
	}
}

// readers returns the offsets of the topic "in" that each kind of reader gets.
func (b *bench) readers() map[string][]int64 {
	got := map[string][]int64{"by name": nil, "of all topics": nil, "metrics": nil, "link": nil}
	byName := []kmsg.OffsetFetchRequestGroupTopic{{Topic: "in", Partitions: []int32{0}}}
	for reader, topics := range map[string][]kmsg.OffsetFetchRequestGroupTopic{"by name": byName, "of all topics": nil} {
		ask := &kmsg.OffsetFetchRequestGroup{Group: "g", MemberEpoch: -1, Topics: topics}
		r := b.do(func(out *coordinator.Effects) { b.m.Fetch(ask, true, client("c"), out) })
		for _, topic := range r.(*kmsg.OffsetFetchResponseGroup).Topics {
			if offset := topic.Partitions[0].Offset; offset != -1 || topics == nil {
				got[reader] = append(got[reader], offset)
			}
		}
	}

	for _, committed := range b.m.Stats(b.now)[0].Offsets {
		got["metrics"] = append(got["metrics"], committed[0].Offset)
	}

	read := func(committed map[wire.TopicPartition]StoredOffset, _ bool) []StoredOffset {
		for _, o := range committed {
			got["link"] = append(got["link"], o.Offset)
		}
		return nil
	}
	b.do(func(out *coordinator.Effects) { b.m.EditOffsets("g", read, client("c"), b.now, out) })
	return got
}

func TestNobodyReadsTheOffsetOfAnEarlierTopic(t *testing.T) {
	first, second, unknown := topicID("first"), topicID("second"), wire.UUID{}
	commit := func(b *bench, producer *coordinator.Producer, id wire.UUID, expire int64) {
		c := &Commit{Group: "g", Generation: -1, Producer: producer,
			Offsets: []CommitOffset{{Topic: "in", CheckedID: id, Offset: 100, Expire: expire}}}
		var out coordinator.Effects
		b.m.Commit(c, client("c"), b.now, &out)

		b.write(out.Records[0])
		if producer != nil {
			e := &b.log[len(b.log)-1]
			e.Transactional, e.Producer = true, *producer
		}
	}
	producer := coordinator.Producer{ID: 5}

	for name, c := range map[string]struct {
		store   func(b *bench)
		current wire.UUID
		want    []int64
	}{
		"the same topic":   {func(b *bench) { commit(b, nil, first, -1) }, first, []int64{100}},
		"another topic":    {func(b *bench) { commit(b, nil, first, -1) }, second, nil},
		"a retention time": {func(b *bench) { commit(b, nil, first, 1<<50) }, second, nil},
		"a transaction":    {func(b *bench) { commit(b, &producer, first, -1) }, second, nil},
		"no topic":         {func(b *bench) { commit(b, nil, first, -1) }, unknown, []int64{100}},
		"no id at first":   {func(b *bench) { commit(b, nil, unknown, -1) }, second, []int64{100}},
		"beside Kafka": {func(b *bench) {
			b.m.c.StoresTopicIDs = func() bool { return false }
			commit(b, nil, first, -1)
		}, second, []int64{100}},
		"a link's copy": {func(b *bench) {
			edit := func(map[wire.TopicPartition]StoredOffset, bool) []StoredOffset {
				return []StoredOffset{{Topic: "in", Offset: 100, Origin: Copied}}
			}
			b.do(func(out *coordinator.Effects) { b.m.EditOffsets("g", edit, client("c"), b.now, out) })
		}, second, []int64{100}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, nil)
			b.m.c.StoresTopicIDs = func() bool { return true }
			c.store(b)

			b.load()
			b.m.End(coordinator.Marker{Producer: producer, Commit: true}, int64(len(b.log)))
			b.m.c.Topic = func(string) (wire.UUID, int32) { return c.current, 1 }
			for reader, got := range b.readers() {
				b.expect(reader, got, c.want)
			}
		})
	}
}

func TestAHiddenOffsetIsLoggedOnce(t *testing.T) {
	b := newBench(t, nil)
	b.m.c.StoresTopicIDs = func() bool { return true }
	commit := &Commit{Group: "g", Generation: -1, Offsets: []CommitOffset{{Topic: "in", CheckedID: topicID("first"), Offset: 170, Expire: -1}}}
	b.do(func(out *coordinator.Effects) { b.m.Commit(commit, client("c"), b.now, out) })

	var lines []int
	ask := &kmsg.OffsetFetchRequestGroup{Group: "g", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "in", Partitions: []int32{0}}}}
	for _, current := range []string{"first", "second", "second"} {
		b.m.c.Topic = func(string) (wire.UUID, int32) { return topicID(current), 1 }
		var out coordinator.Effects
		b.m.Fetch(ask, true, client("c"), &out)
		lines = append(lines, len(out.Lines))
	}
	if want := []int{0, 1, 0}; !slices.Equal(lines, want) {
		t.Errorf("log lines of each fetch = %v, want %v", lines, want)
	}
}

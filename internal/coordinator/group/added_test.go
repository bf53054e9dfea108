package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// commitOffsets commits an offset in some partitions of the topic "in", with its id as it is now.
func (b *bench) commitOffsets(group string, offset int64, partitions ...int32) {
	c := &Commit{Group: group, Generation: -1}
	for _, p := range partitions {
		c.Offsets = append(c.Offsets, CommitOffset{
			Topic: "in", CheckedID: b.m.currentID("in"), Partition: p, Offset: offset, Time: b.now.UnixMilli(), Expire: -1,
		})
	}
	b.do(func(out *coordinator.Effects) { b.m.Commit(c, client("c"), b.now, out) })
}

// fetchOffsets returns a group's offsets in these partitions of the topic "in", or else in a listing.
func (b *bench) fetchOffsets(group string, partitions ...int32) map[int32]int64 {
	ask := &kmsg.OffsetFetchRequestGroup{Group: group, MemberEpoch: -1}
	if partitions != nil {
		ask.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "in", Partitions: partitions}}
	}

	offsets := map[int32]int64{}
	r := b.do(func(out *coordinator.Effects) { b.m.Fetch(ask, true, client("c"), out) })
	for _, topic := range r.(*kmsg.OffsetFetchResponseGroup).Topics {
		for _, p := range topic.Partitions {
			if p.Offset >= 0 {
				offsets[p.Partition] = p.Offset
			}
		}
	}
	return offsets
}

// deleteOffsets returns the error of an OffsetDelete request for some partitions of the topic "in".
func (b *bench) deleteOffsets(group string, partitions ...int32) wire.Code {
	topic := kmsg.OffsetDeleteRequestTopic{Topic: "in"}
	for _, p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: p})
	}

	request := &kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{topic}}
	skipNone := func(string, int32) wire.Code { return wire.None }
	r := b.do(func(out *coordinator.Effects) { b.m.DeleteOffsets(request, skipNone, client("c"), out) })
	return wire.Code(r.(*kmsg.OffsetDeleteResponse).ErrorCode)
}

// identify makes the machine store counts, and topic ids too if all brokers have identified themselves.
func (b *bench) identify(all bool) {
	b.m.c.StoresTopicIDs = func() bool { return all }
	b.m.c.CountsPartitions = func() bool { return true }
}

func TestEveryReaderFindsAnAddedPartitionAtOffsetZero(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 200 {
		b := newBench(t, map[string]int32{"in": 1 + rng.Int32N(3)})
		replay := NewOffsetReplay(b.m.c.Topic)
		replayed, ofReplay := 0, map[int32]int64{}
		want, hasCommitted := map[int32]int64{}, false

		for step := range int64(30) {
			switch count := b.topics["in"]; rng.IntN(6) {
			case 0:
				b.topics["in"]++
				if hasCommitted {
					want[count] = 0
				}
			case 1:
				b.load()
			case 2:
				deleted := rng.Int32N(count)
				b.deleteOffsets("g", deleted)
				delete(want, deleted)

				// The added partitions lose their offset 0 with the last offset that is stored.
				if g := b.m.groups["g"]; g == nil || len(g.offsets["in"]) == 0 {
					maps.DeleteFunc(want, func(_ int32, offset int64) bool { return offset == 0 })
					hasCommitted = false
				}
			default:
				b.identify(rng.IntN(4) > 0)
				partitions := []int32{rng.Int32N(count), rng.Int32N(count)}[:1+rng.IntN(2)]
				b.commitOffsets("g", step+1, partitions...)
				for _, p := range partitions {
					want[p] = step + 1
				}
				hasCommitted = true
			}

			var all []int32
			for p := range b.topics["in"] {
				all = append(all, p)
			}
			b.expect("offsets by name", b.fetchOffsets("g", all...), want)
			b.expect("listing", b.fetchOffsets("g"), want)

			ofMetrics := map[int32]int64{}
			for _, s := range b.m.Stats(b.now) {
				for _, c := range s.Offsets["in"] {
					ofMetrics[c.Partition] = c.Offset
				}
			}
			b.expect("metrics", ofMetrics, want)

			for ; replayed < len(b.log); replayed++ {
				b.expect("error of the replay", replay.Replay(b.log[replayed]), nil)
			}
			for _, id := range replay.TakeChanged(false) {
				clear(ofReplay)
				replay.Each(id, func(_ string, p int32, offset int64, _ string) { ofReplay[p] = offset })
			}
			b.expect("replay", ofReplay, want)
		}
	}
}

func TestWhatComesBeforeTheStartOfAnAddedPartition(t *testing.T) {
	for name, c := range map[string]struct {
		then func(b *bench)
		want map[int32]int64
	}{
		"nothing":                  {func(*bench) {}, map[int32]int64{0: 5, 1: 0}},
		"a coordinator that lags":  {func(b *bench) { b.topics["in"] = 1 }, map[int32]int64{0: 5, 1: 0}},
		"a commit without a place": {func(b *bench) { b.commitOffsets("g", -1, 1) }, map[int32]int64{0: 5}},
		"an open transaction": {func(b *bench) {
			key, value := offsetKey("g", "in", 1), offsetValue(&offset{offset: 9, expireTime: -1})
			b.expect("error", b.m.Replay(coordinator.Entry{Key: key, Value: value, Transactional: true}), nil)
		}, map[int32]int64{0: 5}},
		"the deletion of an offset that the count has passed": {func(b *bench) {
			b.commitOffsets("g", 6, 1)
			b.commitOffsets("g", 6, 0)
			b.do(func(out *coordinator.Effects) { out.Append(offsetKey("g", "in", 1), nil) })
		}, map[int32]int64{0: 6}},
		"its deletion": {func(b *bench) { b.deleteOffsets("g", 1) }, map[int32]int64{0: 5}},
		"the deletion of the only offset with the higher count": {func(b *bench) {
			b.commitOffsets("g", 6, 1)
			b.deleteOffsets("g", 1)
		}, map[int32]int64{0: 5}},
		"another topic of the name": {func(b *bench) {
			b.m.c.Topic = func(string) (wire.UUID, int32) { return topicID("second"), 3 }
			b.commitOffsets("g", 6, 2)
		}, map[int32]int64{}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, map[string]int32{"in": 1})
			b.identify(true)
			b.commitOffsets("g", 5, 0)
			b.topics["in"] = 2
			c.then(b)
			if got := b.fetchOffsets("g", 0, 1); !maps.Equal(got, c.want) {
				t.Errorf("offsets = %v, want %v", got, c.want)
			}
		})
	}
}

func TestBesideKafkaNoCountIsStored(t *testing.T) {
	b := newBench(t, map[string]int32{"in": 1})
	b.m.c.CountsPartitions = func() bool { return false }
	b.commitOffsets("g", 5, 0)
	kafkas := kmsg.OffsetCommitValue{Version: 3, Offset: 5, CommitTimestamp: b.now.UnixMilli()}
	b.expect("value", fmt.Sprintf("%x", b.log[0].Value), fmt.Sprintf("%x", kafkas.AppendTo(nil)))
}

func TestADeletionInAnAddedPartitionSupersedesNoTransaction(t *testing.T) {
	b := newBench(t, map[string]int32{"in": 1})
	b.identify(true)
	b.commitOffsets("g", 5, 0)
	b.topics["in"] = 2

	key, value := offsetKey("g", "in", 0), offsetValue(&offset{offset: 9, known: 1, expireTime: -1})
	pending := coordinator.Entry{Key: key, Value: value, Transactional: true, Position: 1 << 20}
	b.expect("error", b.m.Replay(pending), nil)
	b.expect("code during the transaction", b.deleteOffsets("g", 1), wire.CoordinatorLoadInProgress)

	b.m.End(coordinator.Marker{Commit: true}, 0)
	b.expect("code after it", b.deleteOffsets("g", 1), wire.None)
	b.expect("offsets", b.fetchOffsets("g", 0, 1), map[int32]int64{0: 9})
}

func TestOnlyTheStartOfAPartitionThatTheBrokerLacksIsPresumed(t *testing.T) {
	b := newBench(t, map[string]int32{"in": 1})
	b.identify(true)
	b.commitOffsets("g", 0, 0, 3)
	b.topics["in"] = 2

	topics := []kmsg.OffsetFetchRequestGroupTopic{{Topic: "in", Partitions: []int32{0, 1, 2, 3}}}
	var presumed []int32
	b.do(func(out *coordinator.Effects) {
		for _, p := range b.m.Fetch(&kmsg.OffsetFetchRequestGroup{Group: "g", MemberEpoch: -1, Topics: topics}, true, client("c"), out) {
			presumed = append(presumed, p.Result.Partition)
		}
	})
	b.expect("presumed partitions", presumed, []int32{2})
}

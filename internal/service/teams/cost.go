package teams

import (
	"math"

	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
)

// Shape is what the limits need to know of a topic. The zero value is a topic that does not exist.
type Shape struct {
	Partitions int
	Replicas   int // of all partitions together
	Config     *config.Topic
}

// Total is what counts against max.total.partitions and max.total.bytes.
type Total struct {
	Partitions    int64
	ReservedBytes int64
}

// unlimited is a retention without a limit, and a number of bytes too large to count.
const unlimited = math.MaxInt64

// AddBytes returns the sum of two sizes, which stays at math.MaxInt64 rather than overflow.
func AddBytes(a, b int64) int64 { return min(a, unlimited-b) + b }

func (t Total) plus(part Total) Total {
	return Total{t.Partitions + part.Partitions, AddBytes(t.ReservedBytes, part.ReservedBytes)}
}

func (t Total) minus(part Total) Total {
	if t.ReservedBytes == unlimited { // how much more it was is unknown
		part.ReservedBytes = 0
	}
	return Total{t.Partitions - part.Partitions, t.ReservedBytes - part.ReservedBytes}
}

// cost is a Shape in the terms of the limits. In the zero value, no measure could be better.
type cost struct {
	Total
	retentionMs int64
	// unbounded is set if the topic needs a retention.bytes and has none. It then reserves nothing.
	unbounded bool
	// segmentShortfall is by how many bytes segment.bytes is below leastSegmentBytes.
	segmentShortfall int32
}

func costOf(topic string, s Shape) cost {
	if s.Partitions == 0 {
		return cost{}
	}
	k := cost{Partitions: int64(s.Partitions), segmentShortfall: max(0, leastSegmentBytes-s.Config.SegmentBytes)}
	if keepsState(topic, s.Config) {
		return k
	}

	k.retentionMs = s.Config.RetentionMs
	if s.Config.RetentionMs < 0 || !s.Config.Delete {
		k.retentionMs = unlimited
	}

	each := ReservedBytes(topic, s.Config)
	k.unbounded = each == 0
	k.ReservedBytes = unlimited
	if each <= unlimited/int64(max(1, s.Replicas)) {
		k.ReservedBytes = each * int64(s.Replicas)
	}
	return k
}

// keepsState reports whether a topic holds state or unfinished work, which retention would destroy.
func keepsState(topic string, c *config.Topic) bool {
	return c.Compact || c.DeadLetters || isOfStreams(topic, c)
}

// isOfStreams reports whether Kafka Streams has made a topic. Streams chooses its retention: none for a repartition
// topic, which it empties itself, and the window for the changelog of a join, which is not compacted.
func isOfStreams(topic string, c *config.Topic) bool {
	// A team's own "shop.orders-changelog" must not escape. Nobody but Streams has a reason to set the default
	// timestamp type, which it does on each of its topics.
	kind, ambiguous := topicname.OfStreams(topic)
	return kind != topicname.NotStreams && (!ambiguous || c.SetsCreateTime)
}

// ReservedBytes returns how much disk one replica of a topic may come to use. It is 0 if retention does not bound that.
func ReservedBytes(topic string, c *config.Topic) int64 {
	kept := c.RetentionBytes
	if c.RemoteStorage {
		kept = c.LocalRetentionBytes
	}
	if keepsState(topic, c) || !c.Delete || kept < 0 {
		return 0
	}

	// Retention deletes whole segments, so a replica holds up to one more.
	segment := int64(c.SegmentBytes)
	if c.RollByRetention {
		segment = min(segment, c.EarlyRollBytes())
	}
	return AddBytes(kept, segment)
}

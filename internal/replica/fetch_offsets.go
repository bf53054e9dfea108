package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// truncate asks the leader for the end offset of the latest epoch of each partition in
// toTruncate, and truncates to it. From inter-broker protocol version 2.7-IV1 on,
// Fetch responses report divergence instead.
func (f *fetcher) truncate(ctx context.Context) {
	for len(f.toTruncate) > 0 && ctx.Err() == nil {
		ends, err := f.epochEnds(ctx, f.toTruncate)
		if err != nil {
			f.failed(err)
			for _, c := range f.takeToTruncate() {
				f.backOff(c)
			}
			return
		}
		for i, c := range f.takeToTruncate() {
			switch e := ends[i]; e.code {
			case wire.None:
				if c.awaitsLeader {
					c.leaderResponded, c.attempts = true, 0
					f.backOff(c) // briefly, to prepare it again
				} else if !f.diverged(c, e.end) {
					f.toTruncate = append(f.toTruncate, c)
				}
			case wire.FencedLeaderEpoch:
				f.park(c)
			default:
				f.retry(c, e.code)
			}
		}
	}
}

func (f *fetcher) takeToTruncate() []*followed {
	list := f.toTruncate
	f.toTruncate = nil
	return list
}

type epochEnd struct {
	code       wire.Code
	end        storage.EpochEnd
	compaction wire.Compaction // zero from Kafka
}

// flexibleEpochVersion is the first version of OffsetForLeaderEpoch with tagged fields.
const flexibleEpochVersion = 4

// epochEnds asks the leader, in one OffsetForLeaderEpoch request, where the latest epoch of each local log
// ends in the leader's log. It returns one result for each element of list, in the same order.
//
// The caller truncates each log by its result, so that the follower keeps no records that diverge from the leader's.
func (f *fetcher) epochEnds(ctx context.Context, list []*followed) ([]epochEnd, error) {
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	request.ReplicaID = f.m.o.BrokerID
	topics := map[string]int{}
	for _, c := range list {
		i, ok := topics[c.p.Topic]
		if !ok {
			i = len(request.Topics)
			topics[c.p.Topic] = i
			t := kmsg.NewOffsetForLeaderEpochRequestTopic()
			t.Topic = c.p.Topic
			request.Topics = append(request.Topics, t)
		}

		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = c.p.Index, c.epoch, c.at.epoch
		// The first tag asks for the leader's compaction state. The second reports this log's end offset, so
		// that a restarted leader can adopt the records that it lacks before they are truncated (invariant 17).
		p.UnknownTags.Set(wire.ExtensionTag, nil)
		p.UnknownTags.Set(wire.UncommittedTag, binary.BigEndian.AppendUint64(nil, uint64(c.at.end)))
		request.Topics[i].Partitions = append(request.Topics[i].Partitions, p)
	}

	resp, err := f.conn.RequestFor(ctx, func(leader *peer.Versions) (kmsg.Request, error) {
		request.SetVersion(f.m.cluster.IBP.OffsetsForLeaderEpoch())
		// An older version would drop the tags, so a Barnabas leader gets this one under any inter-broker protocol.
		if leader != nil && leader.ExtensionLevel() > 0 {
			request.SetVersion(flexibleEpochVersion)
		}
		return request, nil
	})
	if err != nil {
		return nil, err
	}

	found := map[wire.TopicPartition]epochEnd{}
	for _, t := range resp.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, p := range t.Partitions {
			e := epochEnd{code: wire.Code(p.ErrorCode), end: storage.EpochEnd{Epoch: p.LeaderEpoch, EndOffset: p.EndOffset}}
			p.UnknownTags.Each(func(tag uint32, value []byte) {
				switch tag {
				case wire.ExtensionTag:
					e.compaction = wire.DecodeCompaction(value)
				}
			})
			found[wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = e
		}
	}

	// A partition that the response omits must get an error. Its zero value would be a success with
	// end offset 0, to which the caller would truncate the log.
	ends := make([]epochEnd, len(list))
	for i, c := range list {
		e, ok := found[c.p.TopicPartition]
		if !ok {
			e.code = wire.UnknownServerError
		}
		ends[i] = e
	}
	return ends, nil
}

// resetOffsets finds a new fetch offset for partitions that got OFFSET_OUT_OF_RANGE
// (AbstractFetcherThread.fetchOffsetAndTruncate).
func (f *fetcher) resetOffsets(ctx context.Context) {
	list := f.outOfRange
	f.outOfRange = nil
	for _, c := range list {
		if err := f.resetOffset(ctx, c); err != nil {
			f.handleOffsetError(c, err)
		}
	}
}

func (f *fetcher) handleOffsetError(c *followed, err error) {
	switch {
	case errors.Is(err, errNotFollowing), errors.Is(err, storage.ErrOffline), errors.Is(err, storage.ErrClosed), errors.Is(err, wire.FencedLeaderEpoch):
		f.park(c)
	default:
		f.retry(c, err)
	}
}

const (
	latestOffset   = -1
	earliestOffset = -2
)

func (f *fetcher) resetOffset(ctx context.Context, c *followed) error {
	end, err := f.listOffset(ctx, c, latestOffset)
	if err != nil {
		return err
	}
	if end.Offset < c.at.end {
		f.truncateTo(c, end.Offset, "leader's log is shorter")
		return nil
	}

	start, err := f.listOffset(ctx, c, earliestOffset)
	if err != nil {
		return err
	}
	if start.Offset <= c.at.end {
		return f.checkLeaderKeepsEpochs(ctx, c)
	}

	if kept := max(sharedStart(start), c.p.log.StartOffset()); kept < c.at.end { // this sets them aside
		f.truncateTo(c, kept, "leader has lost its oldest segments")
		return nil
	}

	// Restarting the log deletes its records. A tiered replica may do that only once it has seen them in the store.
	if c.p.log.StartOffset() < c.at.end && c.p.deletable(c.at.end) < c.at.end {
		return errNotUploaded
	}

	at, err := c.p.restartAt(c.epoch, start.Offset, sharedStart(start), producersIn(start))
	if err != nil {
		return err
	}
	c.at = at
	c.fetchOnce = true // to report the new log start offset
	f.ready(c)
	return nil
}

// checkLeaderKeepsEpochs handles OFFSET_OUT_OF_RANGE for an offset that the leader has.
// Kafka responds so to any epoch while the topic's message format is below 0.11. Then
// the follower does what Kafka's do: it truncates to its high watermark and sends no
// epoch. Any other case is an error, to be retried.
func (f *fetcher) checkLeaderKeepsEpochs(ctx context.Context, c *followed) error {
	if !f.onFetch || c.lastFetchedEpoch() < 0 {
		return wire.OffsetOutOfRange
	}
	if c.at.epoch > c.epoch && c.at.start == c.at.end { // no record has that epoch
		f.truncateTo(c, c.at.end, "empty log has a leader epoch beyond the partition's")
		if c.at.epoch <= c.epoch {
			return nil
		}
	}
	if c.at.epoch > c.epoch {
		return fmt.Errorf("the log has leader epoch %d, but the partition is at epoch %d: %s", c.at.epoch, c.epoch, olderZooKeeper)
	}
	ends, err := f.epochEnds(ctx, []*followed{c})
	switch {
	case err != nil:
		return err
	case ends[0].code != wire.None:
		return ends[0].code
	case ends[0].end.EndOffset >= 0:
		return wire.OffsetOutOfRange
	}
	f.truncateTo(c, c.p.hw.Load(), "leader keeps no epochs; truncated to the high watermark")
	if c.epochless = c.state == fetching; c.epochless {
		f.m.events.Count("leader keeps no leader epochs; replicating without them", []any{"leader", f.key.leader}, "partition", c.p.TopicPartition.String())
	}
	return nil
}

func (f *fetcher) listOffset(ctx context.Context, c *followed, timestamp int64) (listedOffset, error) {
	found, err := f.listOffsets(ctx, []*followed{c}, timestamp)
	p, ok := found[c.p.TopicPartition]
	switch code := wire.Code(p.ErrorCode); {
	case err != nil:
		return p, err
	case !ok:
		return p, errors.New("ListOffsets: response lacks the partition")
	case code != wire.None:
		return p, code
	}
	return p, nil
}

// sharedStart returns how far a follower may delete, given the leader's earliest offset.
func sharedStart(earliest listedOffset) int64 {
	start := earliest.Offset
	earliest.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == wire.SharedStartTag && len(value) == 8 {
			start = min(start, max(int64(binary.BigEndian.Uint64(value)), 0))
		}
	})
	return start
}

type (
	listedOffset  = kmsg.ListOffsetsResponseTopicPartition
	listedOffsets map[wire.TopicPartition]listedOffset
)

func (f *fetcher) listOffsets(ctx context.Context, list []*followed, timestamp int64) (listedOffsets, error) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.SetVersion(f.m.cluster.IBP.ListOffsets())
	request.ReplicaID = f.m.o.BrokerID
	topics := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, c := range list {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.Timestamp = c.p.Index, c.epoch, timestamp
		if timestamp == earliestOffset && c.p.tiered() != nil && !c.p.log.DiskFull() {
			p.UnknownTags.Set(wire.ProducersTag, nil)
		}
		topics[c.p.Topic] = append(topics[c.p.Topic], p)
	}
	for name, partitions := range topics {
		request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: name, Partitions: partitions})
	}
	response, err := f.conn.Request(ctx, request)
	if err != nil {
		return nil, err
	}
	found := listedOffsets{}
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			found[wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p
		}
	}
	return found, nil
}

package groups

import (
	"context"
	"errors"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Progress is the offsets of a group of any type.
type Progress struct {
	Group string
	// Offsets are the commits, or the start offsets of a share group.
	Offsets kadm.OffsetResponses
	// IsShare is set for a share group that has offsets.
	IsShare bool
	// Err says why the offsets are unknown. A group that does not exist has none, and no error.
	Err error

	// shareLags has the lag of each partition as the coordinator counts it, or Unknown.
	shareLags map[wire.TopicPartition]int64
}

// FetchProgress returns the offsets of each named group, with at most two requests to each
// coordinator. Brokers leave out the topics that the caller may not describe.
func FetchProgress(ctx context.Context, k *kgo.Client, names ...string) map[string]Progress {
	all := map[string]Progress{}
	fetched := kadm.NewClient(k).FetchManyOffsets(ctx, names...)

	var withoutCommits []string
	for _, name := range names {
		f, responded := fetched[name]
		switch {
		case !responded:
			f.Err = errOmitted
		case errors.Is(f.Err, kerr.GroupIDNotFound):
			f.Err = nil
		case f.Err == nil:
			f.Err = checkCommitted(name, f.Fetched)
		}

		if f.Err != nil {
			all[name] = Progress{Group: name, Err: f.Err}
			continue
		}
		all[name] = Progress{Group: name, Offsets: f.Fetched}
		if len(CommittedPartitions(f.Fetched)) == 0 {
			withoutCommits = append(withoutCommits, name)
		}
	}

	// OffsetFetch reports a share group as one without offsets.
	if len(withoutCommits) > 0 {
		fetchShareProgress(ctx, k, withoutCommits, all)
	}
	return all
}

// fetchShareProgress replaces the entries of those of the names that are share groups. It does not use
// kadm, which drops a coordinator's whole response if one group in it is denied.
func fetchShareProgress(ctx context.Context, k *kgo.Client, names []string, all map[string]Progress) {
	request := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range names {
		request.Groups = append(request.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}

	fail := func(name string, err error) {
		if !operation.LacksAPI(err) && !errors.Is(err, kerr.GroupIDNotFound) {
			all[name] = Progress{Group: name, Err: err}
		}
	}
	for _, shard := range k.RequestSharded(ctx, request) {
		if shard.Err != nil {
			for _, g := range shard.Req.(*kmsg.DescribeShareGroupOffsetsRequest).Groups {
				fail(g.GroupID, shard.Err)
			}
			continue
		}

		for _, g := range shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
			if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
				fail(g.GroupID, err)
			} else if len(g.Topics) > 0 {
				all[g.GroupID] = shareProgress(g)
			}
		}
	}
}

func shareProgress(g kmsg.DescribeShareGroupOffsetsResponseGroup) Progress {
	progress := Progress{Group: g.GroupID, Offsets: kadm.OffsetResponses{}, IsShare: true, shareLags: map[wire.TopicPartition]int64{}}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			err := kerr.ErrorForCode(p.ErrorCode)
			if err != nil && p.StartOffset < 0 && !errors.Is(err, kerr.UnknownTopicOrPartition) {
				return Progress{Group: g.GroupID, IsShare: true, Err: unknownOffset(g.GroupID, t.Topic, p.Partition, err)}
			}
			progress.Offsets.Add(kadm.OffsetResponse{Topic: t.Topic, Partition: p.Partition, At: p.StartOffset})

			lag := max(0, p.Lag)
			if err != nil || p.StartOffset >= 0 && p.Lag < 0 {
				lag = Unknown
			}
			progress.shareLags[wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = lag
		}
	}
	return progress
}

// offset returns the group's offset in a partition, and whether it has one.
func (p Progress) offset(topic string, partition int32) (int64, bool) {
	o, listed := p.Offsets.Lookup(topic, partition)
	return o.At, listed && o.At >= 0
}

// Topics returns the topics in which the group has an offset.
func (p Progress) Topics() []string { return CommittedPartitions(p.Offsets).Topics() }

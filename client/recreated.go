package client

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// byTopicName keeps a client to the request versions without topic ids. Once kgo knows an
// id, it fails a topic that is deleted and recreated for good; Kafka's clients go on.
func byTopicName() kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Metadata.Int16(), 9)
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 9)
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9)
	return kgo.MaxVersions(versions)
}

// shrinkCheck notices a topic that was recreated with fewer partitions, since kgo goes on
// assigning records to those that are gone, until it is made to forget the topic.
//
// At most one goroutine runs a check; Producer.Close waits for it.
type shrinkCheck struct {
	busy    atomic.Bool
	running sync.WaitGroup

	// spare is a second idempotent sender. The goroutine of a check creates it when a topic first needs it.
	spare    atomic.Pointer[sender]
	newSpare func() (*sender, error)
}

// checkShrunk checks whether the partition of a record that has failed still exists.
func (p *Producer) checkShrunk(from *sender, topic string, partition int32) {
	// A command's watchdog leaves an idempotent sender by itself, and a sole one cannot be left.
	canLeave := !from.idempotent || len(p.senders) > 1 && p.config.command == nil
	if !canLeave || partition <= 0 || p.ctx.Err() != nil || !p.shrunk.busy.CompareAndSwap(false, true) {
		return
	}

	p.shrunk.running.Go(func() {
		defer p.shrunk.busy.Store(false)
		switch {
		case !isGone(p.ctx, from.batches, topic, partition):
		case from.idempotent:
			p.changeSender(from, topic)
		default:
			from.forget(topic)
		}
	})
}

func isGone(ctx context.Context, kafka *kgo.Client, topic string, partition int32) bool {
	ctx, cancel := context.WithTimeout(ctx, topicWait)
	defer cancel()

	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, kafka)
	if err != nil || len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 {
		return false
	}
	return int(partition) >= len(resp.Topics[0].Partitions)
}

// changeSender gives a topic to the other idempotent sender, whose producer id is new to the recreated
// topic. The one that forgets it would restart its sequence numbers, and the broker could then take new
// records for duplicates.
func (p *Producer) changeSender(from *sender, topic string) {
	to := p.senders[0]
	if from == to {
		if to = p.shrunk.spare.Load(); to == nil {
			var err error
			if to, err = p.shrunk.newSpare(); err != nil {
				return // the next record that fails tries again
			}
			p.shrunk.spare.Store(to)
		}
	}
	p.topics.move(topic, from, to)
}

// forget makes kgo forget a topic. Records that are still buffered after a moment fail.
func (o *sender) forget(topic string) {
	ctx, cancel := context.WithTimeout(o.ctx, leaderWait)
	defer cancel()
	o.flush(ctx)

	for _, kafka := range o.clients() {
		kafka.PurgeTopicsFromProducing(topic)
	}
}

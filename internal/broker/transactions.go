package broker

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/markers"
	"barnabas/internal/coordinator/producers"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/interbroker"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
)

// newTransactions creates the transaction coordinator and its marker writer.
// roleChanged gives it its partitions.
func (b *Broker) newTransactions(c *config.Broker) {
	conf := txn.Config{
		MaxTimeout:   c.Duration("transaction.max.timeout.ms"),
		IDExpiration: c.Duration("transactional.id.expiration.ms"),
		IDCheck:      c.Duration("transaction.remove.expired.transaction.cleanup.interval.ms"),
		TrustsClock:  b.clock.TrustsStamp,
		TakenOver:    b.mirrors.TakenOver,
		V2:           func() bool { return b.features.Load().Transactions >= 2 },
	}

	b.open = new(producers.OpenTransactions)
	b.markers = markers.New(markers.Options{
		BrokerID: b.info.ID, Leader: b.leaderOf, Write: b.writeMarkers, Done: b.markersWritten,
		Pause: interbroker.MarkerBackoff, Logger: b.log.With("part", "transactions"),
	})

	b.transactions = coordinator.New(coordinator.Options[*txn.Machine]{
		Topic:         topicname.Transactions,
		FencedByEpoch: true,
		Resumes:       (*txn.Machine).HasDecided,
		New: func(partition, epoch int32) *txn.Machine {
			conf := conf
			conf.LostBelow = func() int64 { return b.reconciler.LostBelow(partition) }
			conf.LostAt = b.reconciler.LostAt
			return txn.New(conf, epoch)
		},
		Perform: func(partition int32, command any) {
			switch c := command.(type) {
			case txn.Send:
				b.markers.Send(partition, c)
			case txn.AbortedAfterLoss:
				b.reconciler.AbortedByCoordinator(c)
			default:
				b.open.Perform(partition, command)
			}
		},
		Unloaded: func(partition int32) {
			b.open.Unloaded(partition)
			b.markers.Forget(partition)
		},
		Stamp:         b.clock.Stamp,
		AwaitStamp:    b.clock.Await,
		CommitTimeout: func() time.Duration { return 10 * time.Second },
		LoadBuffer:    c.Int("transaction.state.log.load.buffer.size"),
		Codec:         record.None,
		Logger:        b.log.With("part", "transactions"),
	})
}

func (b *Broker) closeTransactions() error {
	b.markers.Close()
	b.transactions.Close()
	return nil
}

func (b *Broker) leaderOf(p wire.TopicPartition) (int32, bool) {
	if known := b.metadata.Partition(p.Topic, p.Partition); known != nil {
		return known.Leader, true
	}
	return -1, false
}

// markersWritten tells a transaction's coordinator that it may be completed.
func (b *Broker) markersWritten(partition int32, id string, p coordinator.Producer) {
	c := new(discardReply)
	b.transactions.Do(partition, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) { m.Complete(id, p, c, now, out) })
}

var errNotServing = errors.New("the broker is still starting")

// writeMarkers has a broker, perhaps this one, append markers.
func (b *Broker) writeMarkers(ctx context.Context, broker int32, ends []markers.End) ([][]wire.Code, error) {
	if broker != b.info.ID {
		return b.peers.WriteMarkers(ctx, broker, ends)
	}
	handlers := b.handlers.Load()
	if handlers == nil {
		return nil, errNotServing
	}
	written := make(chan [][]wire.Code, 1)
	handlers.Markers.WriteMarkers(ends, func(codes [][]wire.Code) { written <- codes })
	select {
	case codes := <-written:
		return codes, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// newProducerIDs returns the allocator of producer ids. From inter-broker protocol
// 3.0 on, its blocks come from the controller (KIP-730).
func (b *Broker) newProducerIDs(c *config.Broker, tasks *service.Tasks, log *slog.Logger) *producers.IDs {
	o := producers.IDOptions{BrokerID: b.info.ID, ZooKeeper: dynconfig.NewStore(b.zk), Allocated: b.member.SaveProducerID, Go: tasks.Go, Logger: log}
	if c.IBP() >= config.V3_0IV0 {
		o.Allocate = b.peers.AllocateProducerIDs
	}
	return producers.NewIDs(o)
}

package broker

import (
	"context"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/recordage"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/service/deadletter"
	"barnabas/internal/service/shares"
)

// newShareStates creates the share coordinator. roleChanged gives it its partitions.
func (b *Broker) newShareStates(c *config.Broker) *coordinator.Runtime[*share.Machine] {
	return coordinator.New(coordinator.Options[*share.Machine]{
		Topic: topicname.ShareState,
		New: func(_, _ int32) *share.Machine {
			return share.New(c.Duration("share.coordinator.state.topic.prune.interval.ms"))
		},
		Perform: func(partition int32, command any) {
			if h := b.handlers.Load(); h != nil {
				h.Shares.PruneState(partition, command.(share.Prune).Below)
			}
		},
		Stamp:         b.clock.Stamp,
		AwaitStamp:    b.clock.Await,
		CommitTimeout: func() time.Duration { return c.Duration("share.coordinator.write.timeout.ms") },
		Logger:        b.log.With("part", "shares"),
	})
}

// performShareWork executes the group coordinator's commands. Work that is dropped
// during startup is planned again after a heartbeat.
func (b *Broker) performShareWork(_ int32, command any) {
	h := b.handlers.Load()
	if h == nil {
		return
	}
	switch command := command.(type) {
	case *group.ShareWork:
		h.Shares.Perform(command, new(discardReply))
	case *group.ShareCheck:
		h.Shares.CheckOffsets(command, new(discardReply))
	}
}

// newDelivery creates the manager of the share partitions that this broker leads.
func (b *Broker) newDelivery(c *config.Broker, memoryLimit int64, states *shares.Service, letters *deadletter.Writer) *delivery.Manager {
	m := delivery.NewManager(delivery.Options{
		Config: b.groupConfigs.Of, Read: states.ReadState, Write: states.WriteState, DeadLetters: letters.Write,
		CheckConfig: b.groupConfigs.Check, ConfirmConfig: b.groupConfigs.Confirm, Now: b.now, Stamp: b.clock.Stamp,
		Memory: b.admission.Memory("share_memory", memoryLimit/8), MaxSessions: c.Int("group.share.max.share.sessions"),
		Logger: b.log.With("part", "shares"),
	})
	b.onClose("share partitions", func() error { m.Close(); return nil })
	return m
}

// clusterTime is the time by which a share group's records become due.
func (b *Broker) clusterTime() time.Time { return b.clock.Stamp(b.now()) }

// findFirstWaiting moves a share group's position past the records that are in flight.
func (b *Broker) findFirstWaiting(at recordage.Position) int64 {
	topic := b.metadata.Topic(at.Topic)
	if topic == nil {
		return at.Offset
	}
	return b.api.Delivery.FirstWaiting(delivery.Key{Group: at.ShareGroup, Topic: topic.ID, Partition: at.Partition}, at.Offset)
}

// attachShares registers the commands and the problems of share groups.
func (b *Broker) attachShares() {
	deliveries := b.api.Delivery
	command.HandleWithCaller(b.api.Commands, adminreq.ShareActivityCommand, deliveries.ServeActivity)
	b.api.Shares.Handle(b.api.Commands, deliveries)
	b.ReportProblems("its share groups", func(context.Context) ([]problem.Problem, error) {
		return deliveries.Problems(b.info.ID), nil
	})

	delays := shares.DelaySources{
		Delays: b.groupConfigs.Delays, BrokersBelow: b.peers.BrokersBelow,
		TopicConfig: func(ctx context.Context, name string) *config.Topic {
			return b.lookUpTopicConfig(ctx, b.api.Configs, name)
		},
	}
	b.ReportProblems("the delays of its share groups", func(ctx context.Context) ([]problem.Problem, error) {
		return b.api.Shares.DelayProblems(ctx, delays), nil
	})
}

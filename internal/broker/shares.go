package broker

import (
	"time"

	"barnabas/internal/api"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/replica/delivery"
)

// newShareStates creates the share coordinator. roleChanged gives it its partitions.
func (b *Broker) newShareStates(c *config.Broker) *api.ShareStates {
	return coordinator.New(coordinator.Options[*share.Machine]{
		Topic: api.ShareStateTopic,
		New: func(_, _ int32) *share.Machine {
			return share.New(c.Duration("share.coordinator.state.topic.prune.interval.ms"))
		},
		Perform: func(partition int32, command any) {
			if h := b.handlers.Load(); h != nil {
				h.PruneShareState(partition, command.(share.Prune).Below)
			}
		},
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
		h.PerformShareWork(command, new(discardReply))
	case *group.ShareCheck:
		h.CheckShareOffsets(command, new(discardReply))
	}
}

// serveShares completes b.api for share groups.
func (b *Broker) serveShares(c *config.Broker, memoryLimit int64) {
	state, letters := b.peers.NewPool("share-state"), b.peers.NewPool("dead-letters")
	b.api.Shares = api.Shares{States: b.shareStates, Config: b.groupConfigs.Of, Send: state.Request, Produce: letters.Request}
	b.api.Shares.Delivery = delivery.NewManager(delivery.Options{
		Config: b.groupConfigs.Of, Read: b.api.ReadShareState, Write: b.api.WriteShareState, DeadLetters: b.api.WriteDeadLetters,
		CheckConfig: b.groupConfigs.Check, ConfirmConfig: b.groupConfigs.Confirm,
		Memory: b.admission.Memory("share_memory", memoryLimit/8), MaxSessions: c.Int("group.share.max.share.sessions"),
		Logger: b.log.With("part", "shares"),
	})
	b.onClose("share partitions", func() error {
		b.api.Shares.Delivery.Close()
		state.Close()
		letters.Close()
		return nil
	})
}

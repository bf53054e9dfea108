package core

import (
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// allocateProducerIDs hands out the next block (KIP-730).
func (m *Machine) allocateProducerIDs(r AllocateProducerIDs) ProducerIDs {
	b := m.brokers[r.Broker]
	switch {
	case b == nil:
		return ProducerIDs{Rejection: Rejection{wire.BrokerIDNotRegistered, "The broker is not registered."}}
	case b.epoch != r.Epoch:
		return ProducerIDs{Rejection: Rejection{wire.StaleBrokerEpoch, wire.StaleBrokerEpoch.Error()}}
	}

	for round := 0; ; round++ {
		last := m.readOne(Read{Kind: ReadData, Path: znode.ProducerIDBlock})
		next, claim, why := nextBlock(r.Broker, last)
		if why != "" {
			if m.noIDs != why { // log once: brokers keep retrying
				m.warn("producer id allocation failed", "path", znode.ProducerIDBlock, "reason", why)
			}
			m.noIDs = why
			return ProducerIDs{Rejection: Rejection{wire.UnknownServerError, why}}
		}

		result := m.writeOne(claim)
		if result.Err == jute.OK {
			m.noIDs = ""
			return ProducerIDs{Start: next.Start, Count: int32(next.End - next.Start + 1)}
		}
		// Brokers with an older inter-broker protocol claim their blocks themselves.
		conflict := result.Err == jute.ErrBadVersion || result.Err == jute.ErrNodeExists
		if !conflict || round == maxRounds {
			return ProducerIDs{Rejection: Rejection{wire.UnknownServerError, result.Err.Error()}}
		}
	}
}

// nextBlock returns the block after the one in the znode, and the write that claims
// it.
func nextBlock(broker int32, node ReadResult) (next znode.ProducerIDs, op Op, why string) {
	next = znode.FirstProducerIDs(broker)
	op = Op{Kind: OpSet, Path: znode.ProducerIDBlock, Version: node.Stat.Version}
	switch {
	case node.Err == jute.ErrNoNode:
		op.Kind = OpCreate
	case node.Err != jute.OK:
		return next, op, node.Err.Error()
	case len(node.Data) > 0:
		last, err := znode.DecodeProducerIDs(node.Data)
		if err != nil {
			return next, op, err.Error()
		}
		var ok bool
		next, ok = last.Next(broker)
		if !ok {
			return next, op, "producer ids are exhausted"
		}
	}
	op.Data = next.Encode()
	return next, op, ""
}

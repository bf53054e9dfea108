package core

import (
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// allocateProducerIDs hands out the next block (KIP-730).
func (m *Machine) allocateProducerIDs(call uint64, r AllocateProducerIDs) {
	b := m.brokers[r.Broker]
	switch {
	case b == nil:
		m.reply(call, ProducerIDs{Rejection: Rejection{wire.BrokerIDNotRegistered, "The broker is not registered."}})
		return
	case b.epoch != r.Epoch:
		m.reply(call, ProducerIDs{Rejection: Rejection{wire.StaleBrokerEpoch, wire.StaleBrokerEpoch.Error()}})
		return
	}
	m.allocateRound(call, r, 0)
}

func (m *Machine) allocateRound(call uint64, r AllocateProducerIDs, round int) {
	m.read([]Read{{Kind: ReadData, Path: znode.ProducerIDBlock}}, func(results []ReadResult) {
		next, op, why := nextBlock(r.Broker, results[0])
		if why != "" {
			if m.noIDs != why { // log once: brokers keep retrying
				m.warn("producer id allocation failed", "path", znode.ProducerIDBlock, "reason", why)
			}
			m.noIDs = why
			m.reply(call, ProducerIDs{Rejection: Rejection{wire.UnknownServerError, why}})
			return
		}
		m.write([]Unit{{op}}, func(w []UnitResult) {
			switch {
			case w[0].Err == jute.OK:
				m.noIDs = ""
				m.reply(call, ProducerIDs{Start: next.Start, Count: int32(next.End - next.Start + 1)})
			case (w[0].Err == jute.ErrBadVersion || w[0].Err == jute.ErrNodeExists) && round < maxRounds:
				m.allocateRound(call, r, round+1)
			default:
				m.reply(call, ProducerIDs{Rejection: Rejection{wire.UnknownServerError, w[0].Err.Error()}})
			}
		})
	})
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
		if next, ok = last.Next(broker); !ok {
			return next, op, "producer ids are exhausted"
		}
	}
	op.Data = next.Encode()
	return next, op, ""
}

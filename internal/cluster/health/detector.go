package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/zk/znode"
)

// ticksPerTimeout is the number of probes per detection timeout.
const ticksPerTimeout = 6

// portClosed is the reason for ECONNREFUSED.
const portClosed = "connection refused"

// detector turns the outcomes of probes into evidence.
type detector struct {
	timeout time.Duration
	peers   map[peerID]*peerState
}

// peerID is one registration of another broker.
type peerID struct {
	broker int32
	epoch  int64
}

type peerState struct {
	responded bool   // since the last tick
	missed    int    // ticks without a response (invariant 2)
	reason    string // why it is unreachable; empty if it is not
}

// responded records a response, and reports whether the evidence changed.
func (d *detector) responded(id peerID) (changed bool) {
	p := d.peers[id]
	if p == nil {
		return false
	}
	changed = p.reason != ""
	*p = peerState{responded: true}
	return changed
}

// portClosed records ECONNREFUSED, and reports whether the evidence changed.
func (d *detector) portClosed(id peerID) (changed bool) {
	p := d.peers[id]
	if p == nil || p.reason == portClosed {
		return false
	}
	p.reason = portClosed
	return true
}

// tick ends a probe interval.
func (d *detector) tick() {
	witness := false
	for _, p := range d.peers {
		witness = witness || p.responded
	}
	for _, p := range d.peers {
		if witness && !p.responded && p.reason == "" {
			if p.missed++; p.missed >= ticksPerTimeout {
				p.reason = fmt.Sprintf("no response for %v", d.timeout)
			}
		}
		p.responded = false
	}
}

// evidence returns the unreachable peers in order of id.
func (d *detector) evidence() (list []znode.Unreachable) {
	for id, p := range d.peers {
		if p.reason != "" {
			list = append(list, znode.Unreachable{Broker: id.broker, Epoch: id.epoch, Reason: p.reason})
		}
	}
	slices.SortFunc(list, func(a, b znode.Unreachable) int { return cmp.Compare(a.Broker, b.Broker) })
	return list
}

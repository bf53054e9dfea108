package group

import (
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

// A client can make a group hold state beyond its record, in memory only and at no
// cost to itself. These limits bound that state.
const (
	// maxHeldRecords bounds the members' protocol metadata, in multiples of the largest
	// record. The record itself holds only one protocol per member.
	maxHeldRecords = 16
	// maxUnstored and maxUnstoredRecords bound the groups that were never stored.
	maxUnstored        = 1000
	maxUnstoredRecords = 64
	// memberCost is a member's approximate size without its metadata.
	memberCost = 256
)

func protocolBytes(all []protocol) (n int) {
	for i := range all {
		n += len(all[i].name) + len(all[i].metadata)
	}
	return n
}

// bytes is the approximate size of the members and pending member ids.
func (g *group) bytes() int { return g.metadataBytes + memberCost*(len(g.members)+len(g.pending)) }

// isBare reports whether nothing would be lost with the group.
func (g *group) isBare() bool {
	return !g.stored && g.state == empty && g.consumer == nil && len(g.members)+len(g.pending) == 0 && !g.hasOffsets()
}

// dropBare removes a group that never had more than a pending member id.
func (m *Machine) dropBare(g *group) {
	if g.isBare() {
		delete(m.groups, g.id)
		delete(m.unstored, g.id)
	}
}

// checkMemory reports whether a JoinGroup request fits the memory limits.
func (m *Machine) checkMemory(g *group, j *joining) wire.Code {
	size := protocolBytes(j.protocols) + memberCost
	if g.bytes()+size > maxHeldRecords*m.c.MaxRecord() {
		return wire.GroupMaxSizeReached
	}
	if g.stored || g.hasOffsets() {
		return wire.None
	}
	groups, held := 1, size
	for id := range m.unstored {
		other := m.groups[id]
		if other == nil || other.stored || other.hasOffsets() || other.consumer != nil {
			delete(m.unstored, id)
			continue
		}
		if other != g {
			groups++
		}
		held += other.bytes()
	}
	if groups > maxUnstored || held > maxUnstoredRecords*m.c.MaxRecord() {
		return wire.CoordinatorNotAvailable // the client retries
	}
	m.unstored[g.id] = struct{}{}
	return wire.None
}

// maxIDPrefix is the longest client id or instance id from which a member id can be generated.
const maxIDPrefix = wire.MaxString - len("-00000000-0000-0000-0000-000000000000")

// hasLongIDPrefix reports whether a member id that is generated for a JoinGroup request could exceed wire.MaxString.
func (j *joining) hasLongIDPrefix() bool {
	return len(j.clientID) > maxIDPrefix || j.InstanceID != nil && len(*j.InstanceID) > maxIDPrefix
}

// batchOverhead bounds what a batch of one record takes beside the key and value.
const batchOverhead = record.BatchHeaderSize + 32

// fitsLog reports whether the log accepts a record. Its limit applies to the whole batch.
func (m *Machine) fitsLog(key, value []byte) bool {
	return batchOverhead+len(key)+len(value) <= m.c.MaxRecord()
}

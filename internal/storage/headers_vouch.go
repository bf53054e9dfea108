package storage

// If one replica has a batch in doubt and another has it in a different leader epoch, neither copy
// outvotes the other. The second one decides if its checkpoint agrees with it and it has no doubt.

// VouchingPeer is a Peer that reports [Log.Vouches].
type VouchingPeer interface {
	Vouches(offset int64) bool
}

// Vouches reports whether the batch at an offset is not in doubt, and the checkpoint has its epoch
// and that of the batch before.
func (l *Log) Vouches(offset int64) bool {
	if l.ready() != nil || offset < l.start.Load() || l.doubts.has(offset) {
		return false
	}
	segs := *l.segments.Load()
	h := epochAt(segs, offset)
	return h.epoch >= 0 && h.base == offset && !l.contradicts(h) && !l.contradicts(epochAt(segs, max(offset-1, l.start.Load())))
}

// overrules reports whether a peer's epoch for a batch decides alone. A confirmation by another
// peer prevents that, unless it may be a mere copy.
func (c *comparison) overrules(p Peer, v peerBatch, b ownBatch, confirmed bool) bool {
	vouching, ok := p.(VouchingPeer)
	return ok && (!confirmed || c.log.needsAllVotes(b)) && v.epoch <= c.leaderEpoch && vouching.Vouches(v.first)
}

// needsAllVotes reports whether one confirmation does not end the doubt about a batch. No checkpoint
// has checked its epoch, and a follower may have copied it since. A suspect batch was withheld.
func (l *Log) needsAllVotes(b ownBatch) bool {
	suspect := l.doubts.suspect.Load()
	return l.doubts.epochsLost.Load() && !b.old && (suspect == nil || b.end <= suspect.first || b.first >= suspect.end)
}

// uncommittedVote returns what a peer has of a batch at its offset, even above its high watermark.
func uncommittedVote(p Peer, b ownBatch) peerBatch {
	if theirs := firstBatchOf(p, b.first); theirs != nil && theirs.CRC() == b.crc && theirs.BaseOffset() == b.first {
		return peerBatch{found: true, first: b.first, epoch: theirs.LeaderEpoch()}
	}
	return peerBatch{}
}

// secondedUncommitted reports whether a peer that has not committed a batch has it with the epoch
// that another one has committed.
func (c *comparison) secondedUncommitted(b ownBatch, v peerBatch, votes []peerBatch) bool {
	for i, p := range c.peers {
		if votes[i].unknown() && uncommittedVote(p, b) == (peerBatch{found: true, first: v.first, epoch: v.epoch}) {
			return true
		}
	}
	return false
}

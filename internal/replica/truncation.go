package replica

import "barnabas/internal/storage"

// epochEnds returns the end offset of a leader epoch in the follower's own log
// (storage.Log.OwnEndOfEpoch).
type epochEnds func(epoch int32) storage.EpochEnd

// truncation returns a follower's truncation offset, given the leader's end offset for
// the follower's latest epoch. If done is false, the leader must be asked again about
// the epoch that is then the latest (AbstractFetcherThread.getOffsetTruncationState).
func truncation(leader storage.EpochEnd, own epochEnds, end, hw int64) (target int64, done bool) {
	switch {
	case leader.EndOffset < 0: // the leader does not know the epoch
		return hw, true
	case leader.Epoch < 0: // an old protocol version, whose response has no epoch
		return min(leader.EndOffset, end), true
	}
	local := own(leader.Epoch)
	switch {
	case local.EndOffset < 0:
		return min(leader.EndOffset, end), true
	case local.Epoch != leader.Epoch: // the leader's epoch is not in this log
		return min(local.EndOffset, end), false
	default:
		return min(local.EndOffset, leader.EndOffset, end), true
	}
}

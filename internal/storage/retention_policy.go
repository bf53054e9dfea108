package storage

import "time"

// RetentionPolicy limits retention by what is known of the cluster. Its limits yield in a
// directory that is low on space. Only KeepSharedStart and KeepLeadersStart may block.
type RetentionPolicy interface {
	// Follows reports whether the log expires only what its leader has expired.
	Follows(*Log) bool
	// TrustsClock reports whether anything may be deleted by this reading of the clock.
	TrustsClock(now time.Time) bool
	// SharedStart returns the offset that other replicas are told for a log start offset.
	SharedStart(l *Log, start int64) int64
	// KeepSharedStart precedes a deletion that only the lack of space permits.
	KeepSharedStart(l *Log, start int64)
	// RaiseSharedStart follows any other.
	RaiseSharedStart(l *Log, offset int64)
	// KeepLeadersStart is KeepSharedStart for an empty follower that may never have had the records from start on.
	KeepLeadersStart(l *Log, start int64)
}

// unlimited is the policy of logs that have no other replicas.
type unlimited struct{}

func (unlimited) Follows(*Log) bool                     { return false }
func (unlimited) TrustsClock(time.Time) bool            { return true }
func (unlimited) SharedStart(_ *Log, start int64) int64 { return start }
func (unlimited) KeepSharedStart(*Log, int64)           {}
func (unlimited) RaiseSharedStart(*Log, int64)          {}
func (unlimited) KeepLeadersStart(*Log, int64)          {}

// SharedStart returns the log start offset to tell other replicas, which delete up to it.
// Skipped segments do not raise it.
func (l *Log) SharedStart() int64 {
	return l.dir().policy.SharedStart(l, min(l.StartOffset(), l.skippedFrom.Load()))
}

// KeepLeadersStart lowers SharedStart to the leader's, so that no replica deletes the records in between.
func (l *Log) KeepLeadersStart(start int64) { l.dir().policy.KeepLeadersStart(l, start) }

// LowOnSpace reports whether the log's disk is running out.
func (l *Log) LowOnSpace() bool { return l.dir().space.Low() }

// expiry is what one retention check of a log may delete.
type expiry struct {
	ms, bytes int64 // retention.ms and retention.bytes; -1 where they do not apply
	follows   bool  // the active segment goes too, once it is below the log start offset
	local     bool  // they apply only because space is low
	uploaded  bool  // they are those of local retention, which deletes only what the remote store has
	trims     bool  // space is so low that deleted records do not wait for the rest of their segment
}

func (l *Log) expiry(now time.Time) expiry {
	c, policy := l.config.Load(), l.dir().policy
	e := expiry{ms: -1, bytes: -1, follows: policy.Follows(l), trims: l.LowOnSpace()}
	if c.RemoteStorage { // package tier raises the start offset
		// That often leaves it inside a segment, so trimming waits until the disk is all but full.
		return expiry{ms: -1, bytes: -1, follows: true, trims: l.dir().space.Tight()}
	}
	trusted := policy.TrustsClock(now)
	e.local = l.LowOnSpace() && (e.follows || !trusted)
	if c.Delete && (!e.follows || e.local) {
		e.bytes = c.RetentionBytes
		if trusted || e.local {
			e.ms = c.RetentionMs
		}
	}
	return e
}

package storage

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// Adjacent batches with wrong leader epochs vouch for each other, so none of them can be judged
// by its neighbors. If a peer has another epoch for a batch, the comparison therefore extends both
// ways to the nearest batches on which the two agree, and those take the neighbors' place.

const (
	// maxEpochRun bounds the memory of an epochRun, in batches.
	maxEpochRun = 1 << 16
	// leaderEpochAt is the position of the epoch in a batch.
	leaderEpochAt = 12
)

// epochRun is the batches between two on which this log and a peer agree.
type epochRun struct {
	batches []runBatch
	first   int64 // the offset after the batch before it
	// before and after are the epochs of the batches around it, or set no bound.
	before, after int32
	// joinsBefore is set if the logs agree before it, and joinsAfter if they do after it.
	joinsBefore, joinsAfter bool
	damaged                 bool // damage is next to it or within it, and may be a part of it
}

type runBatch struct {
	ownBatch
	segment *segment
	peer    peerBatch
	right   int32 // the epoch that it should have
}

// differs reports whether the peer has the batch at the same offset in another epoch.
func (b peerBatch) differs(own ownBatch) bool {
	return b.found && b.first == own.first && b.epoch != own.epoch
}

// settleInRun is settle, unless the batch is repaired along with its neighbors. tried is the
// offset up to which the caller's earlier batches have had their runs examined.
func (c *comparison) settleInRun(s *segment, b ownBatch, votes []peerBatch, changes uint64, tried *int64) bool {
	if c.log.changes.Load() != changes {
		return false // an earlier batch or run was repaired, so the votes are stale
	}
	for i, fresh := 0, b.first >= *tried; fresh && i < len(votes); i++ {
		if !votes[i].differs(b) {
			continue
		}
		run, end := c.runAround(c.peers[i], b)
		if *tried = max(*tried, end); (len(run.batches) > 1 || len(run.batches) == 1 && run.damaged) && c.judge(&run, i) {
			return c.changing(func() error { return c.log.rewriteEpochs(run.first, run.batches, changes) }) == nil
		}
	}
	if c.dropsFutureRun(b, votes) {
		return false
	}
	// Damage next to the batch can keep the checkpoint from being corrected.
	return c.settle(s, b, votes, changes) && !(c.log.Damaged() && c.log.contradicts(b.header()))
}

// dropsFutureRun has a follower fetch its last batches again if their epoch is beyond the
// partition's, the checkpoint had an earlier one, and every peer lacks them. With that epoch, it
// cannot fetch.
func (c *comparison) dropsFutureRun(b ownBatch, votes []peerBatch) bool {
	l := c.log
	if b.epoch <= c.leaderEpoch || b.end != l.tail.end.Load() || c.change != nil || slices.ContainsFunc(votes, func(v peerBatch) bool { return !v.absent }) {
		return false
	}
	first, was := l.epochs.endFor(c.leaderEpoch, b.end).EndOffset, l.doubts.oldestReplaced().forOffset(b.end-1)
	if first < 0 || first >= b.first || was < 0 || was > c.leaderEpoch {
		return false
	}
	l.doubts.setTail(offsetRange{first, b.end}, true)
	return true
}

// agreedBefore returns an offset before a batch at which the logs agree, or below which the
// peer cannot tell.
func (c *comparison) agreedBefore(p Peer, b ownBatch) int64 {
	from, start := b.first, c.log.start.Load()
	for step := int64(1); from > start; step *= 2 {
		from = max(b.first-step, start)
		_, own, _, err := c.log.batchesIn(offsetRange{from, b.first})
		if err != nil && !errors.Is(err, ErrDamaged) {
			break
		}
		if len(own) > 0 {
			if v := c.lookUp(p, own[:1])[0]; v.confirms(own[0]) || !v.found && !v.absent {
				break
			}
		}
	}
	return from
}

// runAround returns the run of a batch, and the offset up to which it has looked. The run has no
// batches if the logs may have diverged, as they have if a producer retried only some of them.
func (c *comparison) runAround(p Peer, b ownBatch) (run epochRun, end int64) {
	l := c.log
	next, logEnd := c.agreedBefore(p, b), l.tail.end.Load()
	run = epochRun{first: next, after: math.MaxInt32, joinsBefore: next <= l.start.Load()}
scan:
	for n := 4; next < logEnd; n = min(2*n, compareBatches) {
		s, own, upTo, err := l.batchesIn(offsetRange{next, logEnd})
		if errors.Is(err, ErrDamaged) { // its repair may wait for this run
			next, run.damaged = upTo, true
			continue
		} else if err != nil || len(run.batches) > maxEpochRun {
			return epochRun{}, next
		}
		if next = upTo; len(own) > n {
			own, next = own[:n], own[n].first
		} else if len(own) == 0 {
			continue
		}
		for i, v := range c.lookUp(p, own) {
			o := own[i]
			switch agrees := v.confirms(o); {
			case !agrees && (v.found || v.absent):
				run.batches = append(run.batches, runBatch{o, s, v, o.epoch})
			case o.first > b.first:
				run.after, run.joinsAfter, next = o.epoch, agrees, o.first
				break scan
			case agrees:
				run = epochRun{first: o.end, before: max(o.epoch, 0), after: run.after, joinsBefore: true}
			default:
				run = epochRun{first: o.end, after: run.after}
			}
		}
	}
	if run.after < 0 { // a message of an old format
		run.after = math.MaxInt32
	}
	if !run.joinsAfter && (!run.joinsBefore || slices.ContainsFunc(run.batches, func(o runBatch) bool { return !o.peer.differs(o.ownBatch) })) {
		return epochRun{}, next
	}
	return run, next
}

// judge sets the right epochs of a run that was compared with c.peers[peer]. It takes the same
// evidence for each batch as settle does, and reports whether any is wrong and the result in order.
func (c *comparison) judge(run *epochRun, peer int) (wrong bool) {
	l := c.log
	seconded, confirmed := c.otherVotes(run.batches, peer)
	n := len(run.batches) - 1
	last := run.batches[n] // a follower that is sure of it overrules a leader's suspect run
	overruled := c.change != nil && last.peer.differs(last.ownBatch) && c.overrules(c.peers[peer], last.peer, last.ownBatch, confirmed[n])
	floor, lacking := run.before, 0 // how many batches since floor the peer lacks
	for i := range run.batches {
		b := &run.batches[i]
		if !b.peer.differs(b.ownBatch) {
			lacking++
			continue
		}
		theirs := b.peer.epoch
		ruledOut := b.epoch < run.before || b.epoch > min(run.after, c.leaderEpoch) ||
			theirs == l.epochs.forOffset(b.end-1) || l.doubts.had(b.end-1, theirs)
		retried := !run.joinsAfter && b.end > l.hw.Load() && theirs > l.epochs.latest()
		if theirs >= 0 && (ruledOut || overruled || seconded[i] && !retried) && (!confirmed[i] || l.contradicts(b.header())) {
			b.right, wrong = theirs, true
		}
		if b.right < floor {
			return false
		}
		fillEpochs(run.batches[i-lacking:i], floor, b.right)
		floor, lacking = b.right, 0
	}
	fillEpochs(run.batches[len(run.batches)-lacking:], floor, run.after)
	return wrong && floor <= run.after
}

// fillEpochs decides on batches that the peer has compacted, if one epoch is on both sides.
func fillEpochs(batches []runBatch, before, after int32) {
	for i, b := range batches {
		if before == after && !b.old {
			batches[i].right = before
		}
	}
}

// otherVotes reports for each batch whether another peer sides with c.peers[peer], and whether
// one sides with this log.
func (c *comparison) otherVotes(batches []runBatch, peer int) (seconded, confirmed []bool) {
	own := make([]ownBatch, len(batches))
	for i, b := range batches {
		own[i] = b.ownBatch
	}
	seconded, confirmed = make([]bool, len(own)), make([]bool, len(own))
	for _, p := range slices.Concat(c.peers[:peer], c.peers[peer+1:]) {
		for i, v := range c.lookUp(p, own) {
			seconded[i] = seconded[i] || v.differs(own[i]) && v.epoch == batches[i].peer.epoch
			confirmed[i] = confirmed[i] || v.confirms(own[i])
		}
	}
	return seconded, confirmed
}

// rewriteEpochs is rewriteEpoch for the run from the offset first on, with one sync for each segment.
func (l *Log) rewriteEpochs(first int64, run []runBatch, changes uint64) error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	segs := *l.segments.Load()
	if l.readyLoaded() != nil || l.changes.Load() != changes || slices.ContainsFunc(run, func(b runBatch) bool { return !slices.Contains(segs, b.segment) }) {
		return errAborted
	}
	all := offsetRange{run[0].first, run[len(run)-1].end}
	l.doubt(all) // a crash may leave a part of it
	if err := l.saveTxnSums(); err != nil {
		return err
	}
	l.dir().log.Warn("repairing corrupt leader epochs of adjacent batches", "partition", l.tp.String(), "first_offset", all.first, "end_offset", all.end)
	l.dir().damage.detected.Add(1)
	var err error
	for _, s := range segs {
		if err == nil && slices.ContainsFunc(run, func(b runBatch) bool { return b.segment == s }) {
			err = l.keepingModTime(s, func() error { return s.writeEpochs(run) })
		}
	}
	l.truncatedTo.Store(min(l.truncatedTo.Load(), all.first))
	l.changes.Add(1) // a move, scrub or compaction in progress may have read the wrong epochs
	if err != nil {
		return err
	}
	l.dir().damage.repaired.Add(1)
	l.noteCorrected(all)
	l.blockAppends()
	for _, b := range run { // a lower epoch fits after its predecessor's
		if higher := l.epochs.endFor(b.right, b.first).EndOffset; higher >= 0 { // it may begin in damage
			b.first = min(b.first, max(higher, first))
		}
		l.correctEpoch(b.ownBatch, b.right)
	}
	for _, b := range slices.Backward(run) { // and a higher one before its successor's
		l.correctEpoch(b.ownBatch, b.right)
	}
	l.unblockAppends()
	// The wrong epochs may have erased the entries before them.
	return errors.Join(l.verifyEpochs(*l.segments.Load(), l.tail.end.Load(), math.MaxInt32), l.saveEpochs(true))
}

// writeEpochs overwrites the wrong epochs of those batches that are in the segment.
func (s *segment) writeEpochs(run []runBatch) error {
	ref, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer ref.release()
	for _, b := range run {
		if b.segment == s && b.right != b.epoch {
			if _, err := ref.file.WriteAt(binary.BigEndian.AppendUint32(nil, uint32(b.right)), b.pos+leaderEpochAt); err != nil {
				return err
			}
		}
	}
	return nil
}

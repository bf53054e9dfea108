package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A log can lose its newest records without any local sign, as when a recent snapshot is
// restored. If its replica was in the ISR, it may be elected, and the followers would then
// truncate committed records. So a replica that starts in the ISR may be stale until it has
// caught up with another leader or has appended a record. While it leads, it adopts the
// records of any follower whose log continues its own (invariant 17). Those may also be
// records that were never committed, which any new leader is free to commit.

const (
	adoptInterval = 50 * time.Millisecond
	// adoptTimeout is how long attempts may fail before the follower is told to truncate.
	adoptTimeout = 5 * time.Second
	// adoptFetches is how many fetches one log gets before the others have their turn.
	adoptFetches = 16
	// divergenceVersion is the first version of Fetch that checks the last fetched epoch.
	divergenceVersion = 12
)

var (
	// errNothingToAdopt ends the attempts to copy from a follower.
	errNothingToAdopt = errors.New("its records do not continue this log")
	// errMoreToAdopt ends a log's turn.
	errMoreToAdopt = errors.New("more records remain")
)

// Compare must be called with a follower's latest epoch and log end offset before the
// follower is told where to truncate. It returns true if the follower must ask again.
func (p *Partition) Compare(follower, epoch int32, end int64) bool {
	if !p.mayBeStale.Load() {
		return false
	}
	own := wire.LogEnd{Offset: p.log.EndOffset()}
	if end > own.Offset {
		own, _ = p.log.LogEnd() // the caller's own read reports a failure
		if before, lone := p.log.BeforeLoneEpoch(); lone && epoch < own.Epoch {
			own.Epoch = before.Epoch // see matchLastEpoch
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	v, c := p.view.Load(), &p.mu.comparison
	if !p.mayBeStale.Load() || v.Role != Leader || !slices.Contains(v.Replicas, follower) {
		return false
	}
	first := len(c.offers) == 0
	waits := c.report(offer{follower, epoch, end}, own.Epoch, own.Offset)
	if first && waits {
		c.began = p.m.o.Now()
	}
	if len(c.offers) > 0 {
		p.m.offered.Wake()
	}
	return waits
}

// Comparing reports whether a leader's log may be about to grow by adopted records. It
// must not tell a consumer that an offset is beyond its end meanwhile.
func (p *Partition) Comparing() bool {
	if !p.mayBeStale.Load() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.holdsLocked(false)
}

// ConfirmedSince reports whether the log had every committed record at a view of this leader. A log that may be stale
// is confirmed once it would take an append with acks=all. The end of [Partition.Comparing] is too early, because
// that waits only briefly for a member of the ISR, and also comes with too small an ISR.
func (p *Partition) ConfirmedSince(since *View) bool {
	p.role.RLock()
	defer p.role.RUnlock()
	if !p.view.Load().continues(since) {
		return false
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.mayBeStale.Load() || !p.underMinLocked() && !p.holdsLocked(true)
}

// DelaysAppend reports whether a producer's append would be rejected only because of the
// comparison, which is expected to end soon. The request should wait rather than fail.
func (p *Partition) DelaysAppend(all bool) bool {
	if !p.mayBeStale.Load() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.holdsLocked(all) && !(all && p.underMinLocked()) && p.m.o.Now().Sub(p.mu.comparison.began) < MaxAppendDelay
}

func (p *Partition) holdsLocked(all bool) bool {
	return p.mayBeStale.Load() && p.view.Load().Role == Leader && p.mu.comparison.holds(&p.mu.isr, all, p.m.o.Now())
}

// adoptOffers copies the records that followers offer, one log at a time, until ctx ends.
func (m *Manager) adoptOffers(ctx context.Context) {
	failing := map[*Partition]time.Time{} // since when
	for pending := false; ; {
		var retry <-chan time.Time
		if pending {
			retry = time.After(adoptInterval)
		} else {
			clear(failing)
		}
		select {
		case <-m.offered:
		case <-retry:
		case <-ctx.Done():
			return
		}
		pending = false
		peers := map[int32]*repairPeer{}
		for _, p := range m.table.all() {
			if p.mayBeStale.Load() && p.adoptBest(ctx, peers, failing) {
				pending = true
			}
		}
		for _, r := range peers {
			r.conn.Close()
		}
	}
}

// adoptBest makes one attempt to copy the records of the follower with the best offer. It withdraws the
// offer unless another attempt is to follow. It reports whether there was any offer, in which case the
// caller must call it again. failing holds the time since which each partition's attempts have failed.
//
// A restarted leader may lack committed records, which its followers would truncate (invariant 17). Offers from the
// maximal ISR come first, because its members have every committed record. Then the latest epoch wins, and then the
// longest log.
func (p *Partition) adoptBest(ctx context.Context, peers map[int32]*repairPeer, failing map[*Partition]time.Time) bool {
	p.mu.Lock()
	v := p.view.Load()
	o, due := p.mu.comparison.best(&p.mu.isr, p.m.o.Now())
	offered := v.Role == Leader && len(p.mu.comparison.offers) > 0
	p.mu.Unlock()

	// No offer is due while the report of a live follower is expected, because its log may be more complete.
	if !offered || !due {
		return offered
	}

	if peers[o.follower] == nil {
		peers[o.follower] = p.newRepairPeer(ctx, o.follower)
	}
	from, first := peers[o.follower], p.log.EndOffset()
	err := p.adopt(ctx, from, v.LeaderEpoch, o.end)

	// An attempt can adopt some records before it fails. That is progress, so adoptTimeout starts again.
	if end := p.log.EndOffset(); p.view.Load().Adoptions != v.Adoptions {
		delete(failing, p)
		p.m.events.Warn("leader restarted with a shorter log than a follower; adopted its records", "partition", p.TopicPartition.String(),
			"follower", o.follower, "first_offset", first, "log_end_offset", end)
		// A coordinator that has loaded its state from this log lacks the adopted records, and must load it again.
		p.m.adopted(p)
	}
	if errors.Is(err, errMoreToAdopt) {
		return true
	}

	// A follower whose records are not adopted truncates them, although they may be committed. So a failed
	// attempt is repeated while the follower is alive. But the offer holds up appends, so the attempts end
	// after adoptTimeout, which a single fetch that timed out has used up.
	final := err == nil || errors.Is(err, errNothingToAdopt)
	if !final && p.m.isAlive(o.follower) {
		if failing[p].IsZero() {
			failing[p] = time.Now()
		}
		if final = errors.Is(err, context.DeadlineExceeded) || time.Since(failing[p]) >= adoptTimeout; !final {
			return true
		}
		p.m.events.Warn("failed to adopt a follower's records; it will set them aside", "partition", p.TopicPartition.String(), "follower", o.follower, "err", err)
	}

	// The withdrawal is not final for a follower that is down, so it can repeat its offer when it returns.
	// A later period of leadership has a comparison of its own, which this result must not change.
	delete(failing, p)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.view.Load().LeaderSince == v.LeaderSince {
		p.mu.comparison.withdraw(o.follower, final)
	}
	return true
}

func (m *Manager) adopted(p *Partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.o.Adopted != nil && m.Partition(p.TopicPartition) == p {
		m.o.Adopted(p)
	}
}

// adopt appends a follower's records up to end, or as many as one turn allows.
func (p *Partition) adopt(ctx context.Context, from *repairPeer, epoch int32, end int64) error {
	for fetches := 0; ; fetches++ {
		at, err := p.log.LogEnd()
		switch {
		case err == nil && at.Offset == end && fetches == 0: // another follower has supplied them since the offer
			return p.matchLastEpoch(from, at, epoch)
		case err != nil || at.Offset >= end:
			return err
		case fetches == adoptFetches:
			return errMoreToAdopt
		}
		if err := p.adoptNext(ctx, from, at, epoch); err != nil {
			return err
		}
	}
}

// adoptNext appends the records of one fetch.
func (p *Partition) adoptNext(ctx context.Context, from *repairPeer, at wire.LogEnd, epoch int32) error {
	ctx, cancel := context.WithTimeout(ctx, adoptTimeout)
	defer cancel()
	from.p, from.ctx = p, ctx // the partitions share the connection, and its failure
	set, err := from.fetchAfter(at, epoch)
	if errors.Is(err, errNothingToAdopt) || err == nil && len(set) == 0 {
		return p.matchLastEpoch(from, at, epoch)
	}
	if err != nil {
		return err
	}
	if !continues(set, at, epoch) {
		return errNothingToAdopt
	}
	var compaction *wire.Compaction
	if hasGap(&partitionData{offset: at.Offset, set: set}) {
		c, err := from.Compaction()
		if err != nil {
			return err
		}
		if !p.log.Config().Compact || c.Expired > at.Offset { // invariant 11
			return errNothingToAdopt
		}
		compaction = &c
	}
	defer p.changed()
	return p.appendAdopted(set, epoch, compaction)
}

// matchLastEpoch handles a follower that differs only in the epoch of this log's last batch,
// which is the first of its epoch. Either that epoch is corrupt, and may have won an election,
// or a producer sent the batch to two leaders. In both cases the follower has every record of
// this log, so the batch takes its epoch there.
func (p *Partition) matchLastEpoch(from *repairPeer, at wire.LogEnd, epoch int32) error {
	before, lone := p.log.BeforeLoneEpoch()
	if !lone {
		return errNothingToAdopt
	}
	set, err := from.fetchAfter(before, epoch)
	if err != nil {
		return err
	}
	s := record.Split(set)
	if !continues(set, before, epoch) || !s.Next() || s.Batch().LeaderEpoch() >= at.Epoch {
		return errNothingToAdopt
	}
	return p.changeHistory(epoch, func() (bool, error) { return p.log.TakeLastEpoch(s.Batch()) })
}

// changeHistory runs a change to a batch that a leader has taken over. To the lineage and the
// coordinators, that is an adoption.
func (p *Partition) changeHistory(epoch int32, change func() (bool, error)) error {
	defer p.changed()
	p.role.Lock()
	defer p.role.Unlock()
	if err := p.mayAdopt(epoch); err != nil {
		return err
	}
	changed, err := change()
	if !changed {
		return cmp.Or(err, errNothingToAdopt)
	}
	p.mu.Lock()
	p.hw.Store(min(p.hw.Load(), p.log.EndOffset()))
	p.mu.Unlock()
	// The log has changed even if err is set, so the epoch must restart in either case.
	return errors.Join(err, p.restartEpoch(epoch))
}

// restartEpoch moves the start of a leader's epoch to the log end. The caller holds p.role.
func (p *Partition) restartEpoch(epoch int32) error {
	err := p.log.AssignEpoch(epoch)
	v := *p.view.Load()
	v.EpochStart, v.Adoptions = p.log.EndOffset(), v.Adoptions+1
	v.inheritedEnd = v.EpochStart
	inherited := p.inherit(p.view.Load(), &v)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setInheritedLocked(inherited)
	p.view.Store(&v)
	return err
}

// mayAdopt checks that the leader epoch continues without an append. The caller holds p.role.
func (p *Partition) mayAdopt(epoch int32) error {
	switch v := p.view.Load(); {
	case !p.mayBeStale.Load():
		return errNothingToAdopt
	case v.Role != Leader || v.LeaderEpoch != epoch:
		return wire.NotLeaderOrFollower
	}
	return nil
}

// continues reports whether a record set can follow a log's end before a leader epoch.
func continues(set []byte, at wire.LogEnd, epoch int32) bool {
	for s := record.Split(set); s.Next(); {
		b := s.Batch()
		if b.BaseOffset() < at.Offset || b.LeaderEpoch() < max(at.Epoch, 0) || b.LeaderEpoch() >= epoch {
			return false
		}
		at.Epoch, at.Offset = b.LeaderEpoch(), b.NextOffset()
	}
	return len(set) > 0
}

// appendAdopted appends records of earlier epochs, and moves the start of this one behind them.
func (p *Partition) appendAdopted(set []byte, epoch int32, compaction *wire.Compaction) error {
	p.role.Lock()
	defer p.role.Unlock()
	if err := p.mayAdopt(epoch); err != nil {
		return err
	}

	// The log must know of the follower's compaction before it takes records with the gaps that it left.
	if compaction != nil {
		if err := p.log.InheritCompaction(*compaction); err != nil {
			return err
		}
	}

	// The high watermark stands still from here until restartEpoch has run. The adopted records are of earlier
	// epochs, and the leader may have to save its lineage before it commits them (invariant 18).
	first := p.log.EndOffset()
	p.mu.Lock()
	p.mu.isr.appending(first)
	p.mu.adopting = true
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.adopting = false
	}()

	_, err := p.log.AppendFollower(set) // a failed fsync leaves the records in the log
	if p.log.EndOffset() == first {
		return err
	}
	// The log has grown even if err is set, so the epoch must restart in either case.
	return errors.Join(err, p.restartEpoch(epoch))
}

// fetchAfter returns the whole batches that follow a log's end on a follower in a leader
// epoch. The follower checks that its log has the same prefix (KIP-595). An empty log has no
// epoch for that, so the follower's must start at its end: only committed records are
// deleted. Kafka returns only what is below its high watermark.
func (r *repairPeer) fetchAfter(at wire.LogEnd, epoch int32) ([]byte, error) {
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = r.p.Index, at.Offset, repairFetchBytes
	part.CurrentLeaderEpoch, part.LastFetchedEpoch = epoch, at.Epoch
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.MaxBytes, request.MaxWaitMillis = RepairReplicaID, repairFetchBytes, 0
	request.Topics = []kmsg.FetchRequestTopic{{Topic: r.p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	request.UnknownTags.Set(wire.UncommittedTag, nil)
	r.identify(request)
	request.SetVersion(divergenceVersion)

	response, err := r.request(func(v *peer.Versions) (kmsg.Request, error) {
		if version, err := v.Best(request.Key(), divergenceVersion); err != nil || version < divergenceVersion {
			return nil, fmt.Errorf("%w: it cannot compare logs", errNothingToAdopt)
		}
		return request, nil
	})
	if err != nil {
		return nil, err
	}

	for _, t := range response.(*kmsg.FetchResponse).Topics {
		for _, p := range t.Partitions {
			switch code := wire.Code(p.ErrorCode); code {
			case wire.None: // without records if the logs diverge
				if at.Epoch < 0 && p.LogStartOffset != at.Offset {
					return nil, errNothingToAdopt
				}
				return wholeBatches(p.RecordBatches)
			case wire.OffsetOutOfRange, wire.OffsetNotAvailable:
				return nil, errNothingToAdopt
			default:
				return nil, code
			}
		}
	}
	return nil, errPartitionOmitted
}

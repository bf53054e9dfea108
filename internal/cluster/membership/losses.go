package membership

import (
	"context"
	"path/filepath"
	"slices"

	"barnabas/internal/cluster/loss"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
)

// This file finds the logs that lead although they may have lost acknowledged records
// (invariant 13). Package loss describes what follows from that.

// beginSoleEpochs raises the leader epoch of each only replica that may have lost records. It
// leads regardless, and a broker that registers before any controller has seen it gone, as a
// single node always does, would lead in the same epoch. Consumers would then not notice that
// offsets are used again. A new epoch harms nothing, so a crash without any sign of loss gets one too,
// even if the log fsyncs each record: a restored snapshot of a running broker looks the same.
func (r *rejoin) beginSoleEpochs(ctx context.Context, replicas []assignment) error {
	var pending []assignment
	for _, rep := range replicas {
		if rep.replicated {
			continue
		}
		crashed := !r.inherited && r.crashed
		loss := r.loss(rep)
		if crashed || len(r.interrupted) > 0 || loss.MayBeAcknowledged() { // an interruption can hide a crash
			pending = append(pending, rep)
		}
	}

	for len(pending) > 0 {
		states, err := r.readStates(ctx, len(pending), func(i int) wire.TopicPartition { return pending[i].TopicPartition })
		if err != nil {
			return err
		}

		var fences []fence
		for i, s := range states {
			if s == nil { // it never had a log
				continue
			}
			s.LeaderEpoch++
			rep := pending[i]
			fences = append(fences, fence{assignment: rep, loss: r.loss(rep), state: s.PartitionState, version: s.version, last: true})
		}

		pending, err = r.write(ctx, fences)
		if err != nil {
			return err
		}
	}
	return nil
}

// hasRunIn reports whether a log directory has a file that only a run of Barnabas leaves.
func (m *Member) hasRunIn(dir string) bool {
	return slices.ContainsFunc([]string{layout.BootFile, sessionFile, generationFile, producerIDFile}, func(name string) bool {
		exists, err := vfs.Exists(m.o.FS, filepath.Join(dir, name))
		return exists || err != nil
	})
}

// noteLoss is called for a fence that is written.
func (r *rejoin) noteLoss(f fence) {
	if f.last && f.loss.MayBeAcknowledged() {
		r.losses.Note(f.TopicPartition, f.topicID, f.state.LeaderEpoch, loss.Cause{
			Reason:             f.loss.Reason,
			NewMount:           f.loss.OnlyNewMount(),
			SparesTransactions: r.sparesTransactions(f),
		})
	}
}

// leavesNoCompleteReplica reports whether, after a fence, no replica is known to be complete.
func leavesNoCompleteReplica(isr, unverified, eligible []int32) bool {
	verified := func(id int32) bool { return !slices.Contains(unverified, id) }
	return !slices.ContainsFunc(isr, verified) && !slices.ContainsFunc(eligible, verified)
}

// ElectedIncomplete notes the loss of a replica that is about to lead without being complete.
// It does not wait for ZooKeeper.
func (m *Member) ElectedIncomplete(p *replica.Partition, e replica.IncompleteLeader) {
	if e.Restarted && !e.Unclean && m.keptAcknowledged[p.TopicPartition] {
		return
	}

	id := p.Log().TopicID()
	if known, ok := m.losses.Of(p.TopicPartition, id); e.Repeated && ok && m.notedUnclean(known) {
		return
	}
	// A reboot since the election may have added a later entry.
	if known, ok := m.losses.Transactions().Of(p.TopicPartition, id); e.Repeated && ok && m.notedUnclean(known) {
		return
	}

	cause := loss.Cause{
		Reason:             "the most complete log was elected, since no complete replica was available",
		Unclean:            e.Unclean,
		SparesTransactions: electedSparesTransactions(p.Log(), e),
	}
	known, ok := m.losses.Of(p.TopicPartition, id)
	sameOutage := ok && known.LeaderEpoch > p.Log().LatestEpoch()
	if e.Unclean {
		cause.Reason = "a replica that was out of sync was elected uncleanly"
	} else {
		ownMount := e.Restarted && m.onlyNewMount[p.TopicPartition]
		cause.NewMount = ownMount || sameOutage && known.NewMount
	}

	if sameOutage && covers(known, cause) {
		return
	}
	m.losses.Note(p.TopicPartition, id, e.LeaderEpoch, cause)
}

func (m *Member) notedUnclean(known znode.Loss) bool { return known.Unclean && known.Broker == m.id }

// covers reports whether an entry has all consequences that one for a cause would have.
func covers(known znode.Loss, cause loss.Cause) bool {
	reported := !known.Acknowledged || cause.NewMount
	reconciled := !known.SparesTransactions || cause.SparesTransactions
	return reported && reconciled && known.Unclean == cause.Unclean
}

package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/cut"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
)

// This file makes a link consistent for as long as its source can take cuts, unless an operator has chosen
// otherwise (invariant 20).

const (
	// cutProbeInterval is how often a link that follows no cuts asks whether it could.
	cutProbeInterval = 30 * time.Second
	// freshCutTimeout bounds a failover's wait for a cut from a source that still responds.
	freshCutTimeout = 10 * time.Second
)

// cutUseAfter returns what a response of the source means for a link. A failure that may pass, such as a
// timeout or an election, is no reason to give up whole transactions, and gives state.CutsFollowed.
func cutUseAfter(next *plan.SourceCut, err error) state.CutUse {
	switch {
	case errors.Is(err, errNoCuts):
		return state.CutsTurnedOff
	case errors.Is(err, wire.ClusterAuthorizationFailed):
		return state.CutsDenied
	case errors.Is(err, command.ErrUnsupported), errors.Is(err, ErrNotServed):
		return state.CutsUnsupported
	case next != nil && strings.Contains(next.Cause, cut.ErrUnsupported.Error()): // only its controller is Barnabas
		return state.CutsUnsupported
	}
	return state.CutsFollowed
}

// probeCuts asks a source whether a link of these topics can follow its cuts. proven means that it has one.
func probeCuts(ctx context.Context, source Cluster, topics map[string]SourceTopic) (use state.CutUse, proven bool) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	// This comes first, because the request for a cut makes the source take one.
	var origins map[string]topicOrigin
	unread := command.Call(ctx, source.Request, originsCommand, struct{}{}, &origins)
	if use := cutUseAfter(nil, unread); use != state.CutsFollowed {
		return use, false
	}
	for name, from := range topics {
		if o, copied := origins[name]; copied && !o.Finished && o.ID == state.TopicID(from.ID) {
			return state.CutsIncomplete, false
		}
	}

	next, err := askForCut(ctx, source, nil)
	return cutUseAfter(next, err), unread == nil && err == nil && next.ID != "" && !next.Failing
}

// firstCutUse returns the LinkNode.Cuts of a new link. topics are all that the source lists.
func firstCutUse(ctx context.Context, link Link, source Cluster, topics map[string]SourceTopic) state.CutUse {
	matches, _ := state.Matcher(link.Topics) // it was validated
	topics = maps.Clone(topics)
	maps.DeleteFunc(topics, func(name string, _ SourceTopic) bool { return link.Excludes(name) || !matches(name) })
	use, _ := probeCuts(ctx, source, topics)
	return use
}

// reviewCuts stores a new LinkNode.Cuts if the source has stopped or begun to offer cuts, which replaces this
// runner. Without that, group offsets would wait for a cut that never comes. f is the sync that has just ended.
// The caller holds r.syncing.
func (r *runner) reviewCuts(ctx context.Context, f *findings) error {
	if r.link.Cuts == "" || f.sourceLost {
		return nil
	}
	use := r.presentCutUse(ctx, f)
	if use == r.link.Cuts {
		return nil
	}

	err := r.manager.store.update(ctx, func(next *state.Tree) error {
		link, err := r.current(next)
		if err != nil || link.Cuts != r.link.Cuts { // an operator's update wins
			return errLinkChanged
		}
		link.Cuts = use
		next.Links[link.Name] = link
		return nil
	})
	if err == nil && use == state.CutsFollowed {
		r.log.Info("link follows the source's cuts")
	} else if err == nil {
		r.log.Warn("link follows no cuts, so a failover may keep part of a transaction", "reason", use.Obstacle())
	}
	return err
}

func (r *runner) presentCutUse(ctx context.Context, f *findings) state.CutUse {
	if cuts := f.offsets.cuts; r.link.Cuts == state.CutsFollowed {
		awaited := func(name string) bool { _, found := f.awaited[name]; return found }
		if cuts.latest != nil && slices.ContainsFunc(cuts.latest.Filling, awaited) {
			return state.CutsIncomplete
		}
		return cuts.offered
	}

	source, _ := r.source() // the sync has opened it
	cluster, live := source.(Cluster)
	if !live || time.Since(r.probedCuts) < cutProbeInterval {
		return r.link.Cuts
	}
	r.probedCuts = time.Now()
	use, proven := probeCuts(ctx, cluster, f.awaited)
	if use == state.CutsFollowed && !proven {
		return r.link.Cuts
	}
	return use
}

// expectsFirstCut reports whether a new link is about to read its first cut. If its command returned before that,
// and the link then fell behind at once, it might never reach a cut, and would have none to go back to.
func (r *runner) expectsFirstCut(f *findings) bool {
	cuts := f.offsets.cuts
	takesCuts := !f.sourceLost && cuts.obstacle == nil && cuts.interval < peerTimeout
	return r.link.Cuts == state.CutsFollowed && cuts.latest == nil && takesCuts
}

// awaitFreshCut gives a link whose source still responds a moment to copy a cut from after began. A failover from
// a source whose clients have stopped then sets nothing aside.
func (m *Manager) awaitFreshCut(ctx context.Context, link state.LinkNode, began time.Time) {
	ctx, cancel := context.WithTimeout(ctx, freshCutTimeout)
	defer cancel()
	for {
		f := m.findingsOf(link)
		cuts, q := f.offsets.cuts, f.offsets.queue
		responds := !f.sourceLost && (f.contact.After(began) || time.Since(began) < peerTimeout)
		expectsCut := responds && cuts.offered == state.CutsFollowed && cuts.interval < freshCutTimeout
		needsCut := q.Safe.Cut == nil || (q.Safe.At.Before(began) && (f.awaitsCut() || !q.Current()))
		if !expectsCut || !needsCut || !pacing.Sleep(ctx, syncInterval/4) {
			return
		}
		m.syncBriefly(ctx, link.ID)
	}
}

// needsNoCut reports whether going back to its point would cost a link that is consistent by default some records,
// although its topics have no transaction to keep whole. all has the link's reports. Any doubt gives false.
func (m *Manager) needsNoCut(ctx context.Context, link state.LinkNode, point *plan.RecoveryPoint, all plan.Reports) bool {
	// The logs forget idle producers. They still have each one that has ended a transaction after a younger point.
	if link.Consistent || time.Since(point.Time) >= m.o.Broker.Config.Load().Duration("producer.id.expiration.ms") {
		return false
	}

	// All topics count, also when only some fail over: an application's offsets are in its input, and its transactions
	// in its output. If the output goes back, newer offsets would skip work.
	current := m.state()
	var topics []namedTopic
	var partitions []wire.TopicPartition
	losesRecords := false
	for _, name := range current.TopicsOf(link.ID, Mirroring, Paused, Finishing, Finished) {
		t := current.Topics[name]
		if t.Rewind || t.Cut != 0 {
			return false
		}
		if t.State == Mirroring {
			topics = append(topics, namedTopic{Name: name, ID: t.ID})
			partitions = append(partitions, m.partitionsOf(name, t)...)
			losesRecords = losesRecords || m.previewRewind(point, current, name, all).SetAside > 0
		}
	}

	// A leader that has just failed to respond is not waited for again.
	isUnreported := func(tp wire.TopicPartition) bool { _, reported := all[tp]; return !reported }
	if !losesRecords || slices.ContainsFunc(partitions, isUnreported) {
		return false
	}
	leaders := m.bounds(ctx, topics)
	return !slices.ContainsFunc(partitions, func(tp wire.TopicPartition) bool { return !leaders[tp].NoTransactions })
}

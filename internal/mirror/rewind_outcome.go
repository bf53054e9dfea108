package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
)

// This file records how far a topic went back to its recovery point, and lets an operator give that up.

// abandonRewind lets the topics that match a pattern become writable without going back any further.
func (m *Manager) abandonRewind(ctx context.Context, link state.LinkNode, pattern string, all plan.Reports) error {
	matches, err := state.Matcher(pattern)
	if err != nil {
		return err
	}
	current := m.state()
	names := omit(current.Rewinding(link.ID), func(name string) bool { return !matches(name) })
	if len(names) == 0 {
		return nil
	}

	// These failures may be the very reason for giving up, so they must not prevent it.
	ends, unlowered := m.lowerOffsets(ctx, current, names, all)
	point, _ := m.loadPoint(ctx, link.ID)
	m.log.Warn("giving up going back to the recovery point", "topics", joinSome(names), "offsets_err", unlowered)
	if unlowered != nil {
		if err := m.recordEnded(ctx, link.ID, compare.OffsetsBeyondEnd); err != nil {
			return err
		}
	}
	if err := m.settleShares(ctx, link.ID, ends); err != nil {
		return err
	}

	return m.endRewind(ctx, current, names, func(name string, t state.TopicNode) state.TopicNode {
		return plan.AbandonCut(t, name, point, all)
	})
}

// recordEnded adds entries to what a link reports about its writable topics, unless the link is gone.
func (m *Manager) recordEnded(ctx context.Context, linkID string, list ...state.Omission) error {
	if len(list) == 0 {
		return nil
	}
	return m.store.update(ctx, func(next *state.Tree) error {
		for name, link := range next.Links {
			if link.ID == linkID {
				link.Ended = state.Abridge(state.SortOmissions(slices.Concat(link.Ended, list)))
				next.Links[name] = link
			}
		}
		return nil
	})
}

// lowerOffsets lowers the groups' offsets in the named topics to the partitions' reported ends, so that none
// points into what was set aside. It returns those ends, and an error if it may have missed a partition or a
// coordinator. Share groups with members are skipped without an error (see serveClamp).
func (m *Manager) lowerOffsets(ctx context.Context, current *state.Tree, names []string, all plan.Reports) ([]Offset, error) {
	var limits []Offset
	var unreported error
	for _, name := range names {
		for _, tp := range m.partitionsOf(name, current.Topics[name]) {
			r, reported := all[tp]
			if !reported {
				unreported = fmt.Errorf("%s has no leader here, or it does not respond", tp)
				continue
			}
			limits = append(limits, Offset{TopicPartition: tp, Offset: r.End})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	_, err := askAll[struct{}](ctx, m, clampCommand, split(limits)...)
	return limits, cmp.Or(err, m.checkCoordinators(), unreported)
}

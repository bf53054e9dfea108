package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"barnabas/internal/coordinator/group"
	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/topicname"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A share group's offsets change only while it has no members, so serveClamp cannot lower those of workers that
// read a standby. After a failover has taken the log back, such a group would skip the next records (invariant 17).

const evictCommand = "mirror.evict"

// settleShares lowers the offsets of share groups with members to ends, and records in the link each group that is
// still beyond an end. It makes one attempt, since a failover must not wait for a group, and fails only if it
// cannot store that record. The topics must still have their Rewind mark, so that no producer moves the ends.
func (s *Service) settleShares(ctx context.Context, linkID string, ends []Offset) error {
	if s.o.Broker.Metadata.Topic(topicname.ShareState) == nil { // no share group has offsets here
		return nil
	}

	bounded, cancel := context.WithTimeout(ctx, 2*peerTimeout)
	defer cancel()
	if _, err := askAll[struct{}](bounded, s, evictCommand, split(ends)...); err != nil {
		s.log.Warn("failed to lower the offsets of share groups with members", "err", err)
	}

	beyond, err := s.findSharesBeyond(bounded, ends)
	if err != nil {
		s.log.Warn("failed to read the offsets of share groups after a failover", "err", err)
		beyond = append(beyond, compare.UnreadShares(ends))
	}
	return s.recordEnded(ctx, linkID, beyond...)
}

// serveEvict lowers offsets to the limits in the share groups that this broker coordinates, in topics that are going
// back to a recovery point. It removes the members of those groups, and of no other.
func (s *Service) serveEvict(ctx context.Context, limits []Offset) ([]struct{}, error) {
	groups, failure := s.localGroups(ctx)
	for _, g := range slices.DeleteFunc(groups, func(g Group) bool { return !g.Share }) {
		offsets, err := FetchOffsets(ctx, s.o.Broker.Local, g.Name, true)

		var changes []group.StoredOffset
		for _, limit := range limits {
			o, exists := offsets[limit.TopicPartition]
			if exists && o.Offset.Offset > limit.Offset && s.state().Topics[limit.Topic].Rewind {
				changes = append(changes, group.StoredOffset{TopicPartition: limit.TopicPartition, Offset: limit.Offset})
			}
		}
		if len(changes) > 0 {
			err = cmp.Or(s.forceShare(ctx, g.Name, changes), err)
		}

		if err != nil {
			failure = errors.Join(failure, fmt.Errorf("group %s: %w", g.Name, err))
		}
	}
	return nil, failure
}

// findSharesBeyond returns an entry for each offset of a share group that is beyond its partition's end. With an
// error it may return some. It asks with Kafka's requests, because a coordinator of 0.10.1 has no command that
// returns offsets in topics which have stopped following.
func (s *Service) findSharesBeyond(ctx context.Context, ends []Offset) ([]state.Omission, error) {
	brokers := s.o.Brokers()
	lists := make([][]state.Omission, len(brokers))
	errs := make([]error, len(brokers))

	var calls sync.WaitGroup
	for i, broker := range brokers {
		send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) { return s.o.Send(ctx, broker, r) }
		calls.Go(func() { lists[i], errs[i] = findSharesBeyondAt(ctx, send, ends) })
	}
	calls.Wait()
	return slices.Concat(lists...), errors.Join(errs...)
}

func findSharesBeyondAt(ctx context.Context, send command.Sender, ends []Offset) (list []state.Omission, failure error) {
	groups, failure := listGroups(ctx, send)
	for _, g := range slices.DeleteFunc(groups, func(g Group) bool { return !g.Share }) {
		offsets, err := FetchOffsets(ctx, send, g.Name, true)
		failure = cmp.Or(failure, err)
		for _, end := range ends {
			if o, exists := offsets[end.TopicPartition]; exists && o.Offset.Offset > end.Offset {
				list = append(list, compare.ShareBeyondEnd(g.Name, o.Offset.Offset, end))
			}
		}
	}
	return list, failure
}

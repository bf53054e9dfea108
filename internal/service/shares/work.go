package shares

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/service"
	"barnabas/internal/service/routing"
)

// Perform executes a group's work in the background. c gets the response of
// group.Machine.ShareWorkDone.
func (s *Service) Perform(w *group.ShareWork, c coordinator.Caller) {
	started := s.o.Tasks.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, group.ShareWorkTimeout)
		defer cancel()
		s.execute(ctx, w)
		s.o.Coordinators.AtGroup(w.Group, c, func(m *group.Machine, _ time.Time, out *coordinator.Effects) { m.ShareWorkDone(w, c, out) })
	})
	if !started {
		c.Fail(wire.NotCoordinator)
	}
}

// ensureStateTopic reports whether the topic exists or is being created.
func (s *Service) ensureStateTopic(ctx context.Context) bool {
	return s.o.Metadata.Topic(topicname.ShareState) != nil || s.o.Creator.CreateAutomatically(ctx, []string{topicname.ShareState})[0] == wire.LeaderNotAvailable
}

// CheckOffsets looks for a group's lost offsets in the background, and has them
// initialized at offset 0: records may be delivered again, but none is skipped.
func (s *Service) CheckOffsets(check *group.ShareCheck, c coordinator.Caller) {
	s.o.Tasks.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, group.ShareWorkTimeout)
		defer cancel()
		var lost []group.ShareChange
		available := s.ensureStateTopic(ctx)
		for _, t := range check.Topics {
			missing := make([]bool, len(t.Partitions))
			service.InParallel(len(missing), func(i int) {
				op := &share.Op{Kind: share.Summarize, Key: delivery.Key{Group: check.Group, Topic: t.ID, Partition: t.Partitions[i]}}
				r := s.applyWhile(ctx, op, func() bool { return available && ctx.Err() == nil })
				missing[i] = r.Missing()
			})
			for i, p := range t.Partitions {
				if missing[i] {
					lost = append(lost, group.ShareChange{ID: t.ID, Name: t.Name, Partition: p})
				}
			}
		}
		s.o.Coordinators.AtGroup(check.Group, c, func(m *group.Machine, now time.Time, out *coordinator.Effects) {
			m.ShareCheckDone(check, lost, c, now, out)
		})
	})
}

func (s *Service) execute(ctx context.Context, w *group.ShareWork) {
	unavailable := len(w.Changes) > 0 && !s.ensureStateTopic(ctx)
	coordinating := func() bool {
		partition, ok := s.o.Coordinators.GroupPartition(w.Group)
		_, loaded := s.o.Groups.Leads(partition)
		return ok && loaded
	}

	service.InParallel(len(w.Changes), func(i int) {
		c := &w.Changes[i]
		op := &share.Op{Kind: share.Initialize, Key: delivery.Key{Group: w.Group, Topic: c.ID, Partition: c.Partition}}
		op.StateEpoch = w.Epoch
		op.Start = c.Start
		if c.Delete {
			op.Kind = share.Delete
		}

		c.Code = wire.CoordinatorNotAvailable
		if !unavailable && ctx.Err() == nil {
			c.Code = s.applyWhile(ctx, op, coordinating).Code
		}

		switch restores := !c.Delete && w.Epoch == group.RestoreEpoch; {
		case restores && c.Code == wire.FencedStateEpoch: // the offsets exist after all
			c.Code = wire.None
		case c.Code == wire.FencedStateEpoch: // a retry will be under a later epoch
			c.Code = wire.CoordinatorNotAvailable
			c.Fence = s.Apply(ctx, &share.Op{Kind: share.Summarize, Key: op.Key}).StateEpoch
		case restores && c.Code == wire.None:
			s.o.Logger.Warn("the state of a share partition was lost; delivering from the log start offset", "group", w.Group, "topic", c.Name, "partition", c.Partition)
		}
	})

	var failed error
	for _, c := range w.Changes {
		if c.Code != wire.None && !errors.Is(ctx.Err(), context.Canceled) {
			failed = c.Code
		}
	}
	if failed != nil {
		s.o.Logger.Warn("failed to change the offsets of a share group", "group", w.Group, "err", failed)
	}
}

// ForceOffsets removes the members of a group that this broker coordinates, and sets its start offsets. It returns
// the first error of the group or of a partition.
func (s *Service) ForceOffsets(ctx context.Context, id string, changes []group.ShareChange) error {
	w, rejected := s.Administer(ctx, id, func(m *group.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
		m.ForceShareOffsets(id, changes, c, now, out)
	})
	if rejected != nil {
		return rejected
	}

	for _, c := range w.Changes {
		if c.Code != wire.None {
			return c.Code
		}
		s.o.Logger.Info("share group offset reset by a failover", "group", id, "topic", c.Name, "partition", c.Partition, "offset", c.Start)
	}
	return nil
}

// Administer begins work on a share group, executes it and returns it.
func (s *Service) Administer(ctx context.Context, id string, begin func(*group.Machine, coordinator.Caller, time.Time, *coordinator.Effects)) (*group.ShareWork, *service.Error) {
	r, code := routing.Await(ctx, func(c coordinator.Caller) {
		s.o.Coordinators.AtGroup(id, c, func(m *group.Machine, now time.Time, out *coordinator.Effects) { begin(m, c, now, out) })
	})
	if rejected, ok := r.(group.ShareRejection); ok {
		return nil, service.Reject(rejected.Code, rejected.Message)
	}
	w, _ := r.(*group.ShareWork)
	if code == wire.None {
		r, code = routing.Await(ctx, func(c coordinator.Caller) { s.Perform(w, c) })
		if code == wire.None {
			code = r.(wire.Code)
		}
	}
	if code != wire.None {
		return nil, service.Reject(code, "")
	}
	return w, nil
}

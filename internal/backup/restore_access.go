package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// The restore of one topic changes no ACL, so others may be able to read the result than could read the
// original. This file finds the ACLs of both, for the command to show before it starts the restore.

// AccessCommand takes a [RestoreRequest] for one topic, and returns an [AccessChange]. It goes to the controller.
const AccessCommand = "restore.access"

var _ = command.Define[RestoreRequest](command.Spec{
	Name: AccessCommand, Access: command.Alter,
	Summary: "Compares the ACLs that a restored topic would have with those of its original.",
})

// serveAccess reports how a restored topic would be more open than its original. It first checks the name and
// chooses the snapshot as the restore does, so that the operator is not asked to confirm a restore that those steps
// would reject.
func (r *restorer) serveAccess(ctx context.Context, q RestoreRequest) (AccessChange, error) {
	if !r.o.IsController() {
		return AccessChange{}, wire.NotController
	}
	if q.Topic == "" {
		return AccessChange{}, errors.New("the request names no topic")
	}
	name := cmp.Or(q.As, q.Topic)
	if err := r.checkName(name); err != nil {
		return AccessChange{}, err
	}

	// Neither following a restore nor adding schemas creates a topic.
	stored, status, err := r.current(ctx, q.link())
	if err != nil || q.continues(stored, status) || r.mergesSchemas(&q, false) {
		return AccessChange{}, err
	}
	if err := r.checkVacant(ctx, &q); err != nil {
		return AccessChange{}, err
	}

	settings, err := r.o.settingsFor(q.Properties)
	if err != nil {
		return AccessChange{}, err
	}
	plan, s, err := r.choose(ctx, settings, &q)
	if err == nil {
		err = r.checkAuthorizer(&q, s)
	}
	if err != nil {
		return AccessChange{}, err
	}

	// Without an authorizer, the operator has either accepted an open topic, or the snapshot has no ACL.
	isOpen := !r.o.Config.Load().HasAuthorizer()
	change, err := r.compareWithToday(ctx, settings, plan)
	switch {
	case isOpen && (q.WithoutACLs || err != nil):
		return AccessChange{}, nil
	case err != nil:
		return AccessChange{Unknown: err.Error()}, nil
	}
	return change, nil
}

// compareWithToday reads the last snapshot in which the plan's topic existed and this cluster's topic ACLs, and
// passes them to compareAccess.
func (r *restorer) compareWithToday(ctx context.Context, from *Settings, plan znode.Restore) (AccessChange, error) {
	a, err := from.open(plan.Backup)
	if err != nil {
		return AccessChange{}, err
	}
	last, err := a.lastWithTopic(ctx, plan.TopicID, plan.Snapshot)
	if err != nil {
		return AccessChange{}, err
	}

	if err := r.o.ZooKeeper.Barrier(ctx); err != nil {
		return AccessChange{}, err
	}
	literal, prefixed := znode.ACLTypePath("Topic", znode.Literal), znode.ACLTypePath("Topic", znode.Prefixed)
	acls, err := glob(ctx, r.o.ZooKeeper, literal+"/*", prefixed+"/*")
	if err != nil {
		return AccessChange{}, fmt.Errorf("reading this cluster's ACLs: %w", err)
	}

	c := r.o.Config.Load()
	today := clusterAccess{id: r.o.ClusterID, acls: acls, hasAuthorizer: c.HasAuthorizer(),
		allowsEveryone: c.Bool("allow.everyone.if.no.acl.found")}
	return compareAccess(last, last.Topics[plan.TopicID].Name, today, plan.As)
}

// lastWithTopic returns the last snapshot in which a topic existed. known is the number of one that has the topic, if
// only as a deleted one. The topic's ACLs are taken from the result.
func (a *archive) lastWithTopic(ctx context.Context, id string, known int64) (*snapshot, error) {
	all, err := a.list(ctx)
	if err != nil {
		return nil, err
	}

	// search wants times that never fall. These are made up, since a wrong clock may have stamped the snapshots.
	existed := time.Unix(1, 0)
	last, err := a.search(ctx, all, existed, func(s *snapshot) time.Time {
		t := s.Topics[id]
		if (t != nil && t.deleted()) || (t == nil && s.Seq > known) {
			return existed.Add(time.Second)
		}
		return existed
	})
	if errors.Is(err, errNoSnapshot) || (err == nil && last.Topics[id] == nil) {
		return nil, errors.New("the backup no longer has a snapshot from before the topic was deleted")
	}
	return last, err
}

package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// The restore of one topic changes no ACL, so others may be able to read the result than could read the
// original. This file finds the ACLs of both, for the command to show before it starts the restore.

// AccessCommand takes a [RestoreRequest] for one topic, and returns an [AccessChange]. It goes to the controller.
const AccessCommand = "restore.access"

// ClusterAccessCommand takes the names of topics, and returns their [ClusterAccess]. It is for a dry run that reads
// the store itself, and so keeps its credentials from the brokers.
const ClusterAccessCommand = "restore.cluster-access"

var (
	_ = command.Define[RestoreRequest](command.Spec{
		Name: AccessCommand, Access: command.Alter,
		Summary: "Compares the ACLs that a restored topic would have with those of its original.",
	})
	_ = command.Define[[]string](command.Spec{
		Name: ClusterAccessCommand, Access: command.Alter,
		Summary: "Returns the ACLs and settings that would decide who may use a restored topic.",
	})
)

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

	today, err := r.serveClusterAccess(ctx, []string{q.Topic, name})
	if err != nil {
		return AccessChange{}, err
	}
	return settings.compareWithToday(ctx, &q, plan, today), nil
}

// serveClusterAccess leaves out the ACLs that cover none of the topics.
func (r *restorer) serveClusterAccess(ctx context.Context, topics []string) (ClusterAccess, error) {
	c := r.o.Config.Load()
	today := ClusterAccess{ID: r.o.ClusterID, HasAuthorizer: c.HasAuthorizer(), AllowsEveryone: c.Bool("allow.everyone.if.no.acl.found")}

	err := r.o.ZooKeeper.Barrier(ctx)
	if err == nil {
		literal, prefixed := znode.ACLTypePath("Topic", znode.Literal), znode.ACLTypePath("Topic", znode.Prefixed)
		today.ACLs, err = glob(ctx, r.o.ZooKeeper, literal+"/*", prefixed+"/*")
	}
	if err != nil {
		return today, fmt.Errorf("reading this cluster's ACLs: %w", err)
	}

	// An unreadable znode stays, so that the comparison reports it.
	maps.DeleteFunc(today.ACLs, func(at string, data []byte) bool {
		return !slices.ContainsFunc(topics, func(topic string) bool {
			found, err := aclsOn(topic, map[string][]byte{at: data})
			return len(found) > 0 || err != nil
		})
	})
	return today, nil
}

// CompareAccess is the comparison of [AccessCommand] for a dry run that reads the store itself.
func (s *Settings) CompareAccess(ctx context.Context, q RestoreRequest, today ClusterAccess) (AccessChange, error) {
	plan, _, err := chooseSnapshot(ctx, s, &q, today.ID)
	if err != nil {
		return AccessChange{}, err
	}
	return s.compareWithToday(ctx, &q, plan, today), nil
}

// compareWithToday passes the last snapshot in which the plan's topic existed to compareAccess.
func (s *Settings) compareWithToday(ctx context.Context, q *RestoreRequest, plan znode.Restore, today ClusterAccess) AccessChange {
	if !today.HasAuthorizer && q.WithoutACLs {
		return AccessChange{}
	}

	var last *snapshot
	var change AccessChange
	a, err := s.open(plan.Backup)
	if err == nil {
		last, err = a.lastWithTopic(ctx, plan.TopicID, plan.Snapshot)
	}
	if err == nil {
		change, err = compareAccess(last, q.Topic, today, plan.As)
	}

	// Without an authorizer, checkAuthorizer has found no ACL in the backup, so doubt stops nothing.
	if err != nil && today.HasAuthorizer {
		return AccessChange{Unknown: err.Error()}
	}
	return change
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

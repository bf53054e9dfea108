package ui

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/timespec"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kadm"
)

type offsetChange struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Current   int64  `json:"current"`
	Offset    int64  `json:"offset"`
}

type resetPlan struct {
	Changes []offsetChange `json:"changes"`
	Impact  impactView     `json:"impact"`
	Warning string         `json:"warning,omitempty"`
}

var errActiveMembers = &problem{http.StatusConflict, "The group has active members.", "Stop its consumers, then reset the offsets."}

// resettable returns the committed offsets of a group that has no members.
func (r *request) resettable(kind, name string) (map[partitionID]int64, error) {
	if kind == shareGroup {
		return r.resettableShare(name)
	}

	var registered []string
	// Kafka reports a group as Empty while ZooKeeper consumers commit to it. That is checked for every user.
	if r.server.options.ZooKeeper.Connect != "" && validZooKeeperGroup(name) {
		err := r.useZooKeeper(func(zk *ensemble) (err error) {
			if err = zk.Sync(r.ctx, "/"); err == nil {
				registered, err = zk.children(r.ctx, znode.ConsumerIDsPath(name))
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}

	g, err := r.existingGroup(kind, name)
	if err != nil {
		return nil, err
	}
	if g.State != "Empty" || len(registered) > 0 {
		return nil, errActiveMembers
	}

	committed := map[partitionID]int64{}
	for _, p := range g.Rows {
		if p.Current != nil {
			committed[partitionID{p.Topic, p.Partition}] = *p.Current
		}
	}
	return committed, nil
}

// resetTarget reads where the query wants the offsets.
func (r *request) resetTarget() (to groups.Target, err error) {
	kinds := map[string]groups.TargetKind{
		"to-earliest": groups.ToEarliest,
		"to-latest":   groups.ToLatest,
		"to-offset":   groups.ToOffset,
		"to-datetime": groups.ToTime,
		"shift-by":    groups.ShiftBy,
	}
	name := r.query.Get("to")
	value := r.query.Get("value")
	kind, known := kinds[name]
	if !known {
		return to, invalid("Unknown reset target %q.", name)
	}
	to.Kind = kind
	switch kind {
	case groups.ToOffset, groups.ShiftBy:
		if to.Value, err = strconv.ParseInt(value, 10, 64); err != nil {
			return to, invalid("%s: %q is not an integer.", name, value)
		}
	case groups.ToTime:
		at, err := timespec.Time(value, time.Now(), time.UTC)
		if err != nil {
			return to, invalid("%s: %v.", name, err)
		}
		to.Value = at.UnixMilli()
	}
	return to, nil
}

// resetScope returns the partitions that the query names, or else those of the topics with a commit.
func (r *request) resetScope(committed kadm.OffsetResponses, to groups.Target) (kadm.TopicsSet, error) {
	text := r.query.Get("topic")
	if text == "" {
		set := groups.CommittedPartitions(committed)
		if len(set) == 0 || to.Kind == groups.ShiftBy { // only a commit can be shifted
			return set, nil
		}

		// A partition that was added later has no commit, and would keep its backlog.
		listed, err := r.admin.ListTopicsWithInternal(r.ctx, set.Topics()...)
		set.Merge(listed.TopicsSet())
		return set, err
	}

	scope, ok := groups.ParseScope(text)
	if !ok {
		return nil, invalid("topic=%s: expected a name, or one with partitions such as orders:0,2.", text)
	}
	return scope.Resolve(r.ctx, r.kafka)
}

// checkResetRights keeps a coordinator from moving a group in the topics that the client may read, and in no others.
func (r *request) checkResetRights(kind string, set kadm.TopicsSet) error {
	if kind == zookeeperGroup {
		return nil
	}
	return acls.CheckTopics(r.ctx, r.kafka, acl.Read, set.Topics()...)
}

// getResetPlan is the dry run of consumer-groups --reset-offsets.
func getResetPlan(r *request) (any, error) {
	to, err := r.resetTarget()
	if err != nil {
		return nil, err
	}

	kind, name := r.query.Get("kind"), r.query.Get("name")
	current, err := r.resettable(kind, name)
	if err != nil {
		return nil, err
	}
	committed := asResponses(current)

	set, err := r.resetScope(committed, to)
	if err != nil {
		return nil, err
	}
	if err := r.checkResetRights(kind, set); err != nil {
		return nil, err
	}
	planned, err := groups.PlanReset(r.ctx, r.kafka, set, committed, to)
	if errors.Is(err, groups.ErrNoCommit) {
		return nil, invalid("%v", err)
	} else if err != nil {
		return nil, err
	}
	return r.viewReset(kind, name, current, planned), nil
}

func asResponses(offsets map[partitionID]int64) kadm.OffsetResponses {
	responses := kadm.OffsetResponses{}
	for id, at := range offsets {
		responses.Add(kadm.OffsetResponse{Topic: id.topic, Partition: id.partition, At: at})
	}
	return responses
}

func (r *request) viewReset(kind, name string, current map[partitionID]int64, planned []groups.Change) resetPlan {
	plan := resetPlan{Changes: []offsetChange{}}
	var after kadm.Offsets
	for _, o := range planned {
		plan.Changes = append(plan.Changes, offsetChange{o.Topic, o.Partition, lookup(current, partitionID{o.Topic, o.Partition}), o.Offset})
		after.AddOffset(o.Topic, o.Partition, o.Offset, -1)
	}
	before := groups.Progress{Group: name, Offsets: asResponses(current), IsShare: kind == shareGroup}
	plan.Impact = r.viewImpact(kind, groups.ResetImpact(before, after, r.knownBounds(after.TopicsSet().Topics()...)))
	return plan
}

type offsetReset struct {
	target
	Kind    string
	Changes []offsetChange
}

// resetOffsets commits exactly what was previewed, unless the group has moved since.
func resetOffsets(r *request, in offsetReset) (string, error) {
	if err := in.confirmed(); err != nil {
		return "", err
	}
	if len(in.Changes) == 0 {
		return "", invalid("There are no offsets to reset.")
	}

	current, err := r.resettable(in.Kind, in.Name)
	if err != nil {
		return "", unsent(err)
	}

	var offsets kadm.Offsets
	for _, c := range in.Changes {
		offsets.AddOffset(c.Topic, c.Partition, c.Offset, -1)
	}
	if err := r.checkResetRights(in.Kind, offsets.TopicsSet()); err != nil {
		return "", unsent(err)
	}
	meta, err := r.metadata(offsets.TopicsSet().Topics()...)
	if err != nil {
		return "", unsent(err)
	}
	ends := r.offsets(latest, meta.Topics...)

	for _, c := range in.Changes {
		switch id := (partitionID{c.Topic, c.Partition}); {
		case c.Current != lookup(current, id):
			return "", errCommittedSincePreview
		case c.Offset < 0 || c.Offset > lookup(ends, id):
			return "", invalid("%s-%d is unavailable or has no offset %d.", c.Topic, c.Partition, c.Offset)
		}
	}

	switch in.Kind {
	case zookeeperGroup:
		err = r.commitToZooKeeper(in.Name, offsets)
	case shareGroup:
		err = groups.CommitShare(r.ctx, r.kafka, in.Name, offsets)
	default:
		err = groups.Commit(r.ctx, r.kafka, in.Name, offsets)
	}
	return fmt.Sprintf("Reset the offsets of %s.", in.Name), err
}

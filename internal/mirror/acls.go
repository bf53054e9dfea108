package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// listACLs returns all ACLs of a cluster by their hash, which is what a link stores. It fails if one is too
// long to be listed or copied, since that may be a Deny.
func listACLs(ctx context.Context, send command.Sender) (plan.ACLs, error) {
	response, err := send(ctx, &kmsg.DescribeACLsRequest{Version: 2, ResourceType: kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny,
		PermissionType: kmsg.ACLPermissionTypeAny})
	if err != nil {
		return nil, err
	}
	described, all := response.(*kmsg.DescribeACLsResponse), plan.ACLs{}
	if wire.OmitsACLs(described) {
		return nil, wire.ErrOmittedACLs
	}

	for _, r := range described.Resources {
		for _, a := range r.ACLs {
			if max(len(r.ResourceName), len(a.Principal), len(a.Host)) > wire.MaxString { // from a release before 0.14.0
				return nil, fmt.Errorf("the ACL for %.80q on %.80q has a name above %d bytes", a.Principal, r.ResourceName, wire.MaxString)
			}
			b := plan.ACL{ResourceType: r.ResourceType, ResourceName: r.ResourceName,
				ResourcePatternType: r.ResourcePatternType, Principal: a.Principal, Host: a.Host,
				Operation: a.Operation, PermissionType: a.PermissionType}
			all[plan.HashACL(b)] = b
		}
	}
	return all, wire.ResponseError(described.ErrorCode, described.ErrorMessage)
}

// protect copies the ACLs of topics that are about to be created, and returns the topics that need not wait for
// theirs any longer (invariant 7). It notes in f why the others wait. If the link copies no ACLs, it returns
// planned unchanged.
func (r *runner) protect(ctx context.Context, source Source, planned []controller.NewTopic,
	f *findings) []controller.NewTopic {
	cluster, live := source.(Cluster)
	if !live || !r.link.ACLs || len(planned) == 0 {
		return planned
	}
	var names []string
	for _, topic := range planned {
		names = append(names, topic.Name)
	}

	failure := r.syncACLs(ctx, source, names, &findings{}) // it may concern only some topics
	there, here, err := r.listBothACLs(ctx, cluster)
	if f.note("new topics wait for their ACLs", err); err != nil {
		return nil
	}

	pending := plan.PendingACLs(r.manager.state().Links[r.link.Name], there, here)
	return slices.DeleteFunc(planned, func(topic controller.NewTopic) bool {
		var reason error
		switch {
		case pending.Cover(topic.Name):
			reason = cmp.Or(failure, errors.New("they have just changed"))
		case r.manager.allowsEveryone() && there.Cover(topic.Name) && !here.Cover(topic.Name):
			reason = errors.New("all that the source has for it were removed here, so it would be open to everyone; " +
				"add one with `barnabas acls add`")
		}
		f.noteTopic(topic.Name, "topic "+topic.Name+" waits for its ACLs", reason)
		return reason != nil
	})
}

func (m *Manager) allowsEveryone() bool {
	return m.o.Broker.Config.Load().Bool("allow.everyone.if.no.acl.found")
}

func (r *runner) listBothACLs(ctx context.Context, source Cluster) (there, here plan.ACLs, err error) {
	if there, err = listACLs(ctx, source.Request); err != nil {
		return nil, nil, fmt.Errorf("at the source: %w", err)
	}
	here, err = listACLs(ctx, r.manager.o.Broker.Local)
	return there, here, err
}

// syncACLs applies plan.DecideACLs to the link's present and planned topics. It does nothing unless the link
// is mirroring a cluster and copies ACLs. It leaves both clusters' ACLs in f for the comparison.
func (r *runner) syncACLs(ctx context.Context, source Source, planned []string, f *findings) error {
	current := r.manager.state()
	link, err := r.current(current)
	cluster, ok := source.(Cluster)
	if err != nil || !ok || !link.ACLs {
		return nil
	}

	there, here, err := r.listBothACLs(ctx, cluster)
	f.read.source.ACLs = compare.Read(there, err)
	f.read.here.ACLs = compare.Read(here, err)
	if err != nil {
		return err
	}

	scope := plan.ACLScope{Writable: current.WritableFrom(link.Cluster), AllowEveryone: r.manager.allowsEveryone()}
	scope.Mirrored = append(current.TopicsOf(link.ID, Mirroring), planned...)
	slices.Sort(scope.Mirrored)
	decided := plan.DecideACLs(link, there, here, scope)

	// The source is asked for the originals after its ACLs were read. Only if an original still exists
	// by then were those ACLs meant for it.
	copies, deleted := r.affectedCopies(ctx, current, decided)
	orphans, failure := r.findOrphans(ctx, current, copies)
	if len(orphans)+len(deleted) > 0 {
		scope.Orphans = orphans
		scope.Mirrored = without(scope.Mirrored, without(deleted, planned))
		decided = plan.DecideACLs(link, there, here, scope)
	}

	// Ownership is stored first, or a crash would leave an ACL forever.
	switch err := r.storeACLs(ctx, link, decided); {
	case errors.Is(err, errLinkChanged):
		return err
	case err != nil:
		failure = cmp.Or(failure, err)
		decided.Add = nil
	}

	if err := r.manager.applyACLs(ctx, decided, here, failure); err != nil {
		return err
	}
	f.read.here.ACLs.Value = decided.Apply(here)
	return nil
}

// affectedCopies returns the topics from the link's source cluster whose ACLs a plan would change. It lists
// those that were deleted here, and have left only their znodes, in deleted, and the others in copies. Both
// lists are sorted.
func (r *runner) affectedCopies(ctx context.Context, current *state.Tree, decided plan.ACLPlan) (copies, deleted []string) {
	if len(decided.Add)+len(decided.Remove) == 0 {
		return nil, nil
	}

	// A link's ACLs also cover the topics of other links, and those that have become writable.
	for _, name := range decided.Affected(slices.Sorted(maps.Keys(current.Topics))) {
		switch t := current.Topics[name]; {
		case t.Cluster != r.link.Cluster:
		case r.manager.isDeletedHere(ctx, name, t):
			deleted = append(deleted, name)
		default:
			copies = append(copies, name)
		}
	}
	return copies, deleted
}

// findOrphans asks the source for the originals of some copies, and returns the copies whose original may be
// gone or replaced (plan.IsOrphan). That includes an original that is hidden from the link.
func (r *runner) findOrphans(ctx context.Context, current *state.Tree, copies []string) (orphans []string, err error) {
	if len(copies) == 0 {
		return nil, nil
	}

	_, topics, err := r.describe(ctx, copies)
	if err != nil {
		return nil, err
	}
	for _, name := range copies {
		if plan.IsOrphan(name, current.Topics[name], topics) {
			orphans = append(orphans, name)
		}
	}
	return orphans, nil
}

// isDeletedHere reports whether a copy certainly does not exist. The cache alone does not show that, since
// it is empty for a moment after a start.
func (m *Manager) isDeletedHere(ctx context.Context, name string, t state.TopicNode) bool {
	if m.partitionCount(name, t) > 0 {
		return false
	}
	count, err := m.storedPartitions(ctx, name, t)
	return count == 0 && err == nil
}

// storeACLs records in the link's znode which ACLs the link owns, and which were revoked here. before is the
// link for which the plan was made. If the revocations have changed since, the plan is out of date, and
// storeACLs fails.
func (r *runner) storeACLs(ctx context.Context, before state.LinkNode, decided plan.ACLPlan) error {
	return r.manager.store.update(ctx, func(next *state.Tree) error {
		link, err := r.current(next)
		if err != nil {
			return err
		}
		if !slices.Equal(link.RevokedACLs, before.RevokedACLs) {
			return errors.New("topics have just begun to follow again") // the next sync knows their revocations
		}

		link.CopiedACLs = decided.Copied
		link.RevokedACLs = decided.Revoked
		next.Links[link.Name] = link
		return nil
	})
}

// applyACLs carries out a plan on this cluster, whose present ACLs are in here. It adds Denies, adds Allows,
// removes Allows and removes Denies, in that order, so that no intermediate state allows what neither the old
// nor the new one does. After a failure, including one that the caller passes in, it takes only the steps
// that grant no access (invariant 15). It returns the first failure.
func (m *Manager) applyACLs(ctx context.Context, decided plan.ACLPlan, here plan.ACLs, failure error) error {
	const allow, deny = kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny
	failure = cmp.Or(failure, m.createACLs(ctx, only(decided.Add, deny)))
	if failure == nil {
		failure = m.createACLs(ctx, only(decided.Add, allow))
	}

	// Removing a resource's last ACL opens it to everyone, and the ACL that replaces it may be missing.
	revoked := only(decided.Remove, allow)
	if failure != nil && m.allowsEveryone() {
		revoked = plan.RemovableWithoutOpening(revoked, here)
	}
	if failure = cmp.Or(failure, m.deleteACLs(ctx, revoked)); failure != nil {
		return failure
	}

	return m.deleteACLs(ctx, only(decided.Remove, deny))
}

func only(all plan.ACLs, permission kmsg.ACLPermissionType) []plan.ACL {
	return slices.DeleteFunc(slices.Collect(maps.Values(all)), func(b plan.ACL) bool { return b.PermissionType != permission })
}

func (m *Manager) createACLs(ctx context.Context, added []plan.ACL) (failure error) {
	if len(added) == 0 {
		return nil
	}

	created, err := local[*kmsg.CreateACLsResponse](ctx, m.o.Broker, &kmsg.CreateACLsRequest{Version: 2, Creations: added})
	if err != nil {
		return err
	}
	for _, r := range created.Results {
		failure = cmp.Or(failure, wire.ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return failure
}

func (m *Manager) deleteACLs(ctx context.Context, removed []plan.ACL) (failure error) {
	if len(removed) == 0 {
		return nil
	}

	request := &kmsg.DeleteACLsRequest{Version: 2}
	for _, b := range removed {
		request.Filters = append(request.Filters, kmsg.DeleteACLsRequestFilter{ResourceType: b.ResourceType,
			ResourceName: &b.ResourceName, ResourcePatternType: b.ResourcePatternType, Principal: &b.Principal,
			Host: &b.Host, Operation: b.Operation, PermissionType: b.PermissionType})
	}
	deleted, err := local[*kmsg.DeleteACLsResponse](ctx, m.o.Broker, request)
	if err != nil {
		return err
	}
	for _, r := range deleted.Results {
		failure = cmp.Or(failure, wire.ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return failure
}

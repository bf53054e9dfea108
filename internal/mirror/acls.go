package mirror

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// listACLs returns all ACLs of a cluster by their hash, which is what a link stores.
func listACLs(ctx context.Context, send command.Sender) (map[uint64]plan.ACL, error) {
	response, err := send(ctx, &kmsg.DescribeACLsRequest{Version: 2, ResourceType: kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny,
		PermissionType: kmsg.ACLPermissionTypeAny})
	if err != nil {
		return nil, err
	}
	described, all := response.(*kmsg.DescribeACLsResponse), map[uint64]plan.ACL{}
	for _, r := range described.Resources {
		for _, a := range r.ACLs {
			sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %d %q %q %d %d", r.ResourceType, r.ResourceName,
				r.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType))
			all[binary.BigEndian.Uint64(sum[:])] = plan.ACL{ResourceType: r.ResourceType, ResourceName: r.ResourceName,
				ResourcePatternType: r.ResourcePatternType, Principal: a.Principal, Host: a.Host,
				Operation: a.Operation, PermissionType: a.PermissionType}
		}
	}
	return all, ResponseError(described.ErrorCode, described.ErrorMessage)
}

// protect copies the ACLs of topics that are about to be created, and returns the topics that
// then have all of theirs (invariant 7).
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
	missing, here, err := r.listBothACLs(ctx, cluster)
	if f.note("new topics wait for their ACLs", err); err != nil {
		return nil
	}
	for hash := range here {
		delete(missing, hash)
	}
	return slices.DeleteFunc(planned, func(topic controller.NewTopic) bool {
		for _, b := range missing {
			if plan.Covers(b, []string{topic.Name}) {
				f.noteTopic(topic.Name, "topic "+topic.Name+" waits for its ACLs", cmp.Or(failure, errors.New("they have just changed")))
				return true
			}
		}
		return false
	})
}

func (r *runner) listBothACLs(ctx context.Context, source Cluster) (there, here map[uint64]plan.ACL, err error) {
	if there, err = listACLs(ctx, source.Request); err != nil {
		return nil, nil, fmt.Errorf("at the source: %w", err)
	}
	here, err = listACLs(ctx, r.s.o.Broker.Local)
	return there, here, err
}

// syncACLs copies the ACLs of the link's present and planned topics, and of all groups and transactional
// ids. It removes only those that it has created or, on a reversed link, has seen in both clusters.
func (r *runner) syncACLs(ctx context.Context, source Source, planned []string, f *findings) error {
	current := r.s.state()
	link, err := r.current(current)
	cluster, ok := source.(Cluster)
	if err != nil || !ok || !link.ACLs {
		return nil
	}
	there, here, err := r.listBothACLs(ctx, cluster)
	if err != nil {
		return err
	}
	mirrored, promoted := current.TopicsOf(link.ID, Mirroring), current.TopicsOf(link.ID, Finishing, Finished)
	mirrored = append(mirrored, planned...)
	slices.Sort(mirrored)
	var added, removed []plan.ACL
	copied := map[uint64]bool{}
	for _, hash := range link.CopiedACLs {
		b, exists := here[hash]
		if !exists || (plan.Covers(b, promoted) && !plan.Covers(b, mirrored)) {
			continue
		}
		copied[hash] = true
		if _, kept := there[hash]; !kept {
			removed = append(removed, b)
		}
	}
	var broad []plan.ACL // copied Allows, which also reach topics that are not mirrored
	for hash, b := range there {
		_, many := plan.PrefixOf(b)
		allows := b.PermissionType == kmsg.ACLPermissionTypeAllow
		switch _, exists := here[hash]; {
		case !plan.InScope(b, mirrored):
		case !exists:
			copied[hash], added = true, append(added, b)
		case link.Reversed && (allows || !many): // a broad Deny may protect what only this cluster has
			copied[hash] = true
		}
		if copied[hash] && allows && many {
			broad = append(broad, b)
		}
	}
	for hash, b := range there {
		if _, exists := here[hash]; exists || copied[hash] || b.PermissionType != kmsg.ACLPermissionTypeDeny {
			continue
		}
		if slices.ContainsFunc(broad, func(allow plan.ACL) bool { return plan.Restricts(b, allow) }) {
			copied[hash], added = true, append(added, b)
		}
	}
	for hash, b := range here {
		if _, shared := there[hash]; !shared && !copied[hash] && plan.InScope(b, mirrored) {
			f.localACLs = append(f.localACLs, plan.DescribeACL(b))
		}
	}
	slices.Sort(f.localACLs)
	err = r.s.store.update(ctx, func(next *state.Tree) error { // first, or a crash would leave an ACL forever
		link, err := r.current(next)
		link.CopiedACLs = slices.Sorted(maps.Keys(copied))
		next.Links[r.link.Name] = link
		return err
	})
	// In this order, no intermediate state allows what neither the old nor the new one does.
	if err == nil {
		err = r.s.changeACLs(ctx, only(added, kmsg.ACLPermissionTypeDeny), only(removed, kmsg.ACLPermissionTypeAllow))
	}
	if err == nil {
		err = r.s.changeACLs(ctx, only(added, kmsg.ACLPermissionTypeAllow), only(removed, kmsg.ACLPermissionTypeDeny))
	}
	return err
}

func only(list []plan.ACL, permission kmsg.ACLPermissionType) []plan.ACL {
	return slices.DeleteFunc(slices.Clone(list), func(b plan.ACL) bool { return b.PermissionType != permission })
}

func (s *Service) changeACLs(ctx context.Context, added, removed []plan.ACL) (failure error) {
	if len(added) > 0 {
		created, err := local[*kmsg.CreateACLsResponse](ctx, s, &kmsg.CreateACLsRequest{Version: 2, Creations: added})
		if err != nil {
			return err
		}
		for _, r := range created.Results {
			failure = cmp.Or(failure, ResponseError(r.ErrorCode, r.ErrorMessage))
		}
	}
	if len(removed) == 0 {
		return failure
	}
	request := &kmsg.DeleteACLsRequest{Version: 2}
	for _, b := range removed {
		request.Filters = append(request.Filters, kmsg.DeleteACLsRequestFilter{ResourceType: b.ResourceType,
			ResourceName: &b.ResourceName, ResourcePatternType: b.ResourcePatternType, Principal: &b.Principal,
			Host: &b.Host, Operation: b.Operation, PermissionType: b.PermissionType})
	}
	deleted, err := local[*kmsg.DeleteACLsResponse](ctx, s, request)
	if err != nil {
		return err
	}
	for _, r := range deleted.Results {
		failure = cmp.Or(failure, ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return failure
}

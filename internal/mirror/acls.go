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
	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// listACLs returns all ACLs of a cluster by their hash, which is what a link stores.
func listACLs(ctx context.Context, send command.Sender) (plan.ACLs, error) {
	response, err := send(ctx, &kmsg.DescribeACLsRequest{Version: 2, ResourceType: kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny,
		PermissionType: kmsg.ACLPermissionTypeAny})
	if err != nil {
		return nil, err
	}
	described, all := response.(*kmsg.DescribeACLsResponse), plan.ACLs{}
	for _, r := range described.Resources {
		for _, a := range r.ACLs {
			sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %d %q %q %d %d", r.ResourceType, r.ResourceName,
				r.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType))
			all[binary.BigEndian.Uint64(sum[:])] = plan.ACL{ResourceType: r.ResourceType, ResourceName: r.ResourceName,
				ResourcePatternType: r.ResourcePatternType, Principal: a.Principal, Host: a.Host,
				Operation: a.Operation, PermissionType: a.PermissionType}
		}
	}
	return all, wire.ResponseError(described.ErrorCode, described.ErrorMessage)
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
	for _, hash := range missing.Allows(r.s.state().Links[r.link.Name].RevokedACLs) {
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

func (r *runner) listBothACLs(ctx context.Context, source Cluster) (there, here plan.ACLs, err error) {
	if there, err = listACLs(ctx, source.Request); err != nil {
		return nil, nil, fmt.Errorf("at the source: %w", err)
	}
	here, err = listACLs(ctx, r.s.o.Broker.Local)
	return there, here, err
}

// syncACLs applies plan.DecideACLs to the link's present and planned topics.
func (r *runner) syncACLs(ctx context.Context, source Source, planned []string, f *findings) error {
	current := r.s.state()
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
	mirrored := append(current.TopicsOf(link.ID, Mirroring), planned...)
	slices.Sort(mirrored)
	decided := plan.DecideACLs(link, there, here, mirrored, current.WritableFrom(link.Cluster))
	added, removed := decided.Add, decided.Remove
	err = r.s.store.update(ctx, func(next *state.Tree) error { // first, or a crash would leave an ACL forever
		link, err := r.current(next)
		if !slices.Equal(link.RevokedACLs, current.Links[link.Name].RevokedACLs) {
			return errors.New("topics have just begun to follow again") // the next sync knows their revocations
		}
		link.CopiedACLs = decided.Copied
		link.RevokedACLs = decided.Revoked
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
	if err == nil {
		f.read.here.ACLs.Value = decided.Apply(here)
	}
	return err
}

func only(all plan.ACLs, permission kmsg.ACLPermissionType) []plan.ACL {
	return slices.DeleteFunc(slices.Collect(maps.Values(all)), func(b plan.ACL) bool { return b.PermissionType != permission })
}

func (s *Service) changeACLs(ctx context.Context, added, removed []plan.ACL) (failure error) {
	if len(added) > 0 {
		created, err := local[*kmsg.CreateACLsResponse](ctx, s, &kmsg.CreateACLsRequest{Version: 2, Creations: added})
		if err != nil {
			return err
		}
		for _, r := range created.Results {
			failure = cmp.Or(failure, wire.ResponseError(r.ErrorCode, r.ErrorMessage))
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
		failure = cmp.Or(failure, wire.ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return failure
}

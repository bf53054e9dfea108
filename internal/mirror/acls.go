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
	"strings"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type binding = kmsg.CreateACLsRequestCreation

// listACLs returns all ACLs of a cluster by their hash, which is what a link stores.
func listACLs(ctx context.Context, send command.Sender) (map[uint64]binding, error) {
	response, err := send(ctx, &kmsg.DescribeACLsRequest{Version: 2, ResourceType: kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny,
		PermissionType: kmsg.ACLPermissionTypeAny})
	if err != nil {
		return nil, err
	}
	described, all := response.(*kmsg.DescribeACLsResponse), map[uint64]binding{}
	for _, r := range described.Resources {
		for _, a := range r.ACLs {
			sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %d %q %q %d %d", r.ResourceType, r.ResourceName,
				r.ResourcePatternType, a.Principal, a.Host, a.Operation, a.PermissionType))
			all[binary.BigEndian.Uint64(sum[:])] = binding{ResourceType: r.ResourceType, ResourceName: r.ResourceName,
				ResourcePatternType: r.ResourcePatternType, Principal: a.Principal, Host: a.Host,
				Operation: a.Operation, PermissionType: a.PermissionType}
		}
	}
	return all, ResponseError(described.ErrorCode, described.ErrorMessage)
}

func describeACL(b binding) string {
	return fmt.Sprintf("%v %s from %s to %v %v:%v:%s", b.PermissionType, b.Principal, b.Host, b.Operation,
		b.ResourceType, b.ResourcePatternType, b.ResourceName)
}

// covers reports whether an ACL applies to one of the sorted topics.
func covers(b binding, topics []string) bool {
	i, found := slices.BinarySearch(topics, b.ResourceName)
	switch {
	case b.ResourceType != kmsg.ACLResourceTypeTopic:
		return false
	case b.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed:
		return i < len(topics) && strings.HasPrefix(topics[i], b.ResourceName)
	}
	return found || (b.ResourceName == "*" && len(topics) > 0)
}

// inScope reports whether a link with these sorted topics copies an ACL.
func inScope(b binding, topics []string) bool {
	ofClients := b.ResourceType == kmsg.ACLResourceTypeGroup || b.ResourceType == kmsg.ACLResourceTypeTransactionalId
	return ofClients || covers(b, topics)
}

// prefixOf returns what all names that an ACL matches begin with, and whether it matches more than one.
func prefixOf(b binding) (prefix string, many bool) {
	prefixed := b.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed
	if !prefixed && b.ResourceName == "*" {
		return "", true
	}
	return b.ResourceName, prefixed
}

// restricts reports whether a Deny may apply to a request that a wildcard or prefixed Allow matches.
func restricts(deny, allow binding) bool {
	const anyone = "User:*"
	allowed, _ := prefixOf(allow)
	denied, many := prefixOf(deny)
	sameName := strings.HasPrefix(denied, allowed) || (many && strings.HasPrefix(allowed, denied))
	sameUser := deny.Principal == allow.Principal || deny.Principal == anyone || allow.Principal == anyone
	return deny.ResourceType == allow.ResourceType && sameName && sameUser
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
			if covers(b, []string{topic.Name}) {
				f.noteTopic(topic.Name, "topic "+topic.Name+" waits for its ACLs", cmp.Or(failure, errors.New("they have just changed")))
				return true
			}
		}
		return false
	})
}

func (r *runner) listBothACLs(ctx context.Context, source Cluster) (there, here map[uint64]binding, err error) {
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
	var added, removed []binding
	copied := map[uint64]bool{}
	for _, hash := range link.CopiedACLs {
		b, exists := here[hash]
		if !exists || (covers(b, promoted) && !covers(b, mirrored)) {
			continue
		}
		copied[hash] = true
		if _, kept := there[hash]; !kept {
			removed = append(removed, b)
		}
	}
	var broad []binding // copied Allows, which also reach topics that are not mirrored
	for hash, b := range there {
		_, many := prefixOf(b)
		allows := b.PermissionType == kmsg.ACLPermissionTypeAllow
		switch _, exists := here[hash]; {
		case !inScope(b, mirrored):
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
		if slices.ContainsFunc(broad, func(allow binding) bool { return restricts(b, allow) }) {
			copied[hash], added = true, append(added, b)
		}
	}
	for hash, b := range here {
		if _, shared := there[hash]; !shared && !copied[hash] && inScope(b, mirrored) {
			f.localACLs = append(f.localACLs, describeACL(b))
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

func only(list []binding, permission kmsg.ACLPermissionType) []binding {
	return slices.DeleteFunc(slices.Clone(list), func(b binding) bool { return b.PermissionType != permission })
}

func (s *Service) changeACLs(ctx context.Context, added, removed []binding) (failure error) {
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

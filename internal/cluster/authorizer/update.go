package authorizer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// InvalidError reports a binding that cannot be stored.
type InvalidError string

func (e InvalidError) Error() string { return string(e) }

// ErrPrincipal reports a principal without a type.
var ErrPrincipal = errors.New("principal is not of the form type:name, such as User:alice")

func validate(b acl.Binding) error {
	switch p := b.Pattern; {
	case !p.Concrete() || !b.Entry.Concrete():
		return InvalidError("An ACL cannot contain ANY or MATCH")
	case p.Resource == acl.Cluster && p.Name != acl.ClusterName:
		return InvalidError("The only valid name for the CLUSTER resource is " + acl.ClusterName)
	case b.TooLong():
		return InvalidError(fmt.Sprintf("The resource name, principal and host of an ACL can have at most %d bytes", wire.MaxString))
	case p.Name == "":
		return InvalidError("Invalid empty resource name")
	case strings.Contains(p.Name, znode.ACLSlash):
		return InvalidError(fmt.Sprintf("Resource name %q has the character U+2AFD, which is reserved for storing a slash", p.Name))
	case zookeeper.ValidatePath(p.Node().Path()) != nil:
		return InvalidError(fmt.Sprintf("Resource name %q is not a valid znode name", p.Name))
	case !acl.ValidPrincipal(b.Entry.Principal):
		return ErrPrincipal
	}
	return nil
}

// Create stores bindings and returns the result of each.
func (a *Authorizer) Create(ctx context.Context, bindings []acl.Binding) []error {
	errs := make([]error, len(bindings))
	added := map[acl.Pattern][]acl.Entry{}
	var patterns []acl.Pattern
	checkSlashes := sync.OnceValue(func() error { return a.checkSlashes(ctx) })
	for i, b := range bindings {
		errs[i] = validate(b)
		if errs[i] == nil && strings.Contains(b.Pattern.Name, "/") {
			errs[i] = checkSlashes()
		}
		if errs[i] != nil {
			continue
		}

		if added[b.Pattern] == nil {
			patterns = append(patterns, b.Pattern)
		}
		added[b.Pattern] = append(added[b.Pattern], b.Entry)
	}
	failed := a.update(ctx, patterns, func(p acl.Pattern, old acl.List) acl.List {
		return acl.List{Entries: acl.Unique(slices.Concat(old.Entries, added[p])), Err: old.Err}
	})
	for i, b := range bindings {
		if errs[i] == nil {
			errs[i] = failed[b.Pattern]
		}
	}
	return errs
}

// Deletion is the result of one filter.
type Deletion struct {
	Deleted []acl.Binding
	Err     error // some matching bindings may remain
}

// Delete removes the bindings that the filters match. A binding is reported
// under the first filter that matches it.
func (a *Authorizer) Delete(ctx context.Context, filters []acl.Filter) []Deletion {
	results := make([]Deletion, len(filters))
	patterns, err := a.matching(ctx, filters)
	if err != nil {
		for i := range results {
			results[i].Err = err
		}
		return results
	}

	first := func(p acl.Pattern, e acl.Entry) int {
		return slices.IndexFunc(filters, func(f acl.Filter) bool { return f.MatchesPattern(p) && f.MatchesEntry(e) })
	}
	// Accumulated over attempts: one whose response was lost may have succeeded.
	removed := map[acl.Pattern][]acl.Entry{}
	failed := a.update(ctx, patterns, func(p acl.Pattern, old acl.List) (kept acl.List) {
		if old.Err != nil && !slices.ContainsFunc(filters, func(f acl.Filter) bool { return f.MatchesPattern(p) && f.MatchesEveryEntry() }) {
			return old
		}
		for _, e := range old.Entries {
			if first(p, e) < 0 {
				kept.Entries = append(kept.Entries, e)
			} else {
				removed[p] = append(removed[p], e)
			}
		}
		return kept
	})

	for _, p := range patterns {
		if err := failed[p]; err != nil {
			for i, f := range filters {
				if f.MatchesPattern(p) {
					results[i].Err = err
				}
			}
			continue
		}
		for _, e := range acl.Unique(removed[p]) {
			r := &results[first(p, e)]
			r.Deleted = append(r.Deleted, acl.Binding{Pattern: p, Entry: e})
		}
	}
	return results
}

// matching returns the patterns that the filters may match. It does not rely on
// the policy, which may lack what another broker has just created.
func (a *Authorizer) matching(ctx context.Context, filters []acl.Filter) (patterns []acl.Pattern, err error) {
	for _, f := range filters {
		if p := (acl.Pattern{Resource: f.Resource, Type: f.Type}); p.Concrete() && f.Name != nil {
			p.Name = *f.Name
			patterns = append(patterns, p)
		}
	}
	if len(patterns) < len(filters) {
		patterns, err = a.patterns(ctx)
		patterns = slices.DeleteFunc(patterns, func(p acl.Pattern) bool {
			return !slices.ContainsFunc(filters, func(f acl.Filter) bool { return f.MatchesPattern(p) })
		})
	}

	// No ACL has such a name, and its path would lead to the ACLs of the name with a slash.
	patterns = slices.DeleteFunc(patterns, func(p acl.Pattern) bool { return strings.Contains(p.Name, znode.ACLSlash) })

	slices.SortFunc(patterns, acl.Pattern.Compare)
	return slices.Compact(patterns), err
}

// maxAttempts bounds the retries of a write that conflicts with other writers.
// Each conflict means that one of them succeeded.
const maxAttempts = 100

// An edit computes a pattern's new list. It must be idempotent.
type edit func(p acl.Pattern, old acl.List) acl.List

// update applies change to each pattern with a conditional write, and returns
// the errors by pattern.
func (a *Authorizer) update(ctx context.Context, patterns []acl.Pattern, change edit) map[acl.Pattern]error {
	failed := map[acl.Pattern]error{}
	pending := patterns
	for attempt := 0; attempt < maxAttempts && len(pending) > 0; attempt++ {
		pending = a.write(ctx, pending, change, failed)
	}
	if err := a.refresh(ctx, patterns); err != nil {
		for _, p := range patterns {
			failed[p] = err
		}
	}
	return failed
}

// write makes one pipelined attempt, records each result in failed, and returns
// the patterns to retry.
func (a *Authorizer) write(ctx context.Context, patterns []acl.Pattern, change edit, failed map[acl.Pattern]error) (retry []acl.Pattern) {
	var nodes []node
	err := a.zk.Barrier(ctx)
	if err == nil {
		nodes, err = a.read(ctx, patterns)
	}
	for _, p := range patterns {
		failed[p] = err
	}

	calls := make([]*zookeeper.Call, len(nodes))
	for i, n := range nodes {
		p := patterns[i]
		switch next := change(p, n.List); {
		case next.Err != nil:
			failed[p] = fmt.Errorf("ACL znode %s is unreadable; repair it or remove all ACLs of the resource: %w", p.Node().Path(), next.Err)
		case n.Err != nil || !slices.Equal(n.Entries, next.Entries):
			calls[i] = a.zk.Go(transaction(p.Node(), n, next.Entries))
		}
	}

	for i, call := range calls {
		if call == nil {
			continue
		}
		_, err := call.Wait(ctx)
		if errors.Is(err, zookeeper.ErrRequestTooLarge) {
			err = fmt.Errorf("the resource has too many ACLs for its znode %s: %w", patterns[i].Node().Path(), err)
		}
		failed[patterns[i]] = err
		if errors.Is(err, jute.ErrBadVersion) || errors.Is(err, jute.ErrNodeExists) ||
			errors.Is(err, jute.ErrNoNode) || errors.Is(err, jute.ErrConnectionLoss) {
			retry = append(retry, patterns[i])
		}
	}
	return retry
}

// transaction replaces a znode's entries and notifies the brokers (invariant 3).
func transaction(r znode.ACLResource, old node, entries []acl.Entry) zookeeper.Op {
	var write zookeeper.Op
	switch {
	case len(entries) == 0:
		write = zookeeper.DeleteOp(r.Path(), old.version)
	case old.exists:
		write = zookeeper.SetOp(r.Path(), acl.Encode(entries), old.version)
	default:
		write = zookeeper.CreateOp(r.Path(), acl.Encode(entries), zookeeper.Persistent)
	}
	notification := znode.ACLChangesPath(r.Pattern) + "/" + znode.ACLChangePrefix
	return zookeeper.MultiOp(write, zookeeper.CreateOp(notification, znode.EncodeACLChange(r), zookeeper.PersistentSequential))
}

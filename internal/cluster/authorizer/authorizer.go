package authorizer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Options are the arguments of [Open].
type Options struct {
	ZooKeeper    *zookeeper.Client
	SuperUsers   []string // super.users
	AllowIfNoACL bool     // allow.everyone.if.no.acl.found
	Logger       *slog.Logger
	// CheckSlashes returns why no ACL on a name with a slash may be created now, or nil (invariant 6).
	CheckSlashes func(context.Context) error
}

// Authorizer holds the ACLs of a cluster. It is safe for concurrent use.
type Authorizer struct {
	zk        *zookeeper.Client
	log       *slog.Logger
	policy    atomic.Pointer[acl.Policy]
	reading   semaphore.Semaphore // of capacity 1 (invariant 2)
	denials   *denialLog
	followers []*dynconfig.Follower

	checkSlashes func(context.Context) error
}

// Open creates the ACL paths that are missing and loads every ACL.
func Open(ctx context.Context, o Options) (*Authorizer, error) {
	a := &Authorizer{denials: newDenialLog(), zk: o.ZooKeeper, log: o.Logger, reading: semaphore.New(1), checkSlashes: o.CheckSlashes}
	a.policy.Store(acl.NewPolicy(o.SuperUsers, o.AllowIfNoACL))
	if err := a.zk.EnsurePaths(ctx, znode.ACLBootPaths()...); err != nil {
		return nil, fmt.Errorf("creating ACL paths in ZooKeeper: %w", err)
	}
	if err := a.load(ctx); err != nil {
		return nil, fmt.Errorf("loading ACLs from ZooKeeper: %w", err)
	}
	return a, nil
}

// Policy returns the current ACLs.
func (a *Authorizer) Policy() *acl.Policy { return a.policy.Load() }

// reload reads every ACL again.
func (a *Authorizer) reload(ctx context.Context) error {
	patterns, err := a.patterns(ctx)
	if err != nil {
		return err
	}
	return a.refresh(ctx, patterns)
}

// patterns returns each pattern that is in ZooKeeper or in the policy, once.
func (a *Authorizer) patterns(ctx context.Context) ([]acl.Pattern, error) {
	if err := a.zk.Barrier(ctx); err != nil {
		return nil, err
	}

	var parents []znode.ACLResource
	var paths []string
	for _, resource := range znode.ResourceTypes() {
		for _, t := range []znode.PatternType{znode.Literal, znode.Prefixed} {
			parents = append(parents, znode.ACLResource{Type: resource, Pattern: t})
			paths = append(paths, znode.ACLTypePath(resource, t))
		}
	}
	reads, err := a.zk.ChildrenMany(ctx, paths, false)
	if err != nil {
		return nil, err
	}

	var patterns []acl.Pattern
	stored := map[acl.Pattern]bool{}
	for i, r := range reads {
		if r.Err != nil && !errors.Is(r.Err, jute.ErrNoNode) {
			return nil, fmt.Errorf("%s: %w", paths[i], r.Err)
		}
		p := acl.PatternOf(parents[i])
		for _, child := range r.Children {
			p.Name = znode.ParseACLName(child)
			stored[p] = true
			patterns = append(patterns, p)
		}
	}

	for p := range a.Policy().Lists() {
		if !stored[p] {
			patterns = append(patterns, p)
		}
	}
	return patterns, nil
}

// refresh reads the ACLs of some patterns again and applies them atomically.
func (a *Authorizer) refresh(ctx context.Context, patterns []acl.Pattern) error {
	if err := a.reading.Acquire(ctx); err != nil {
		return err
	}
	defer a.reading.Release()

	nodes, err := a.read(ctx, patterns)
	if err != nil {
		return err
	}
	lists := make(map[acl.Pattern]acl.List, len(nodes))
	for i, n := range nodes {
		if n.Err != nil {
			a.log.Error("unreadable ACL znode; denying access to the resources it covers",
				"resource", patterns[i].String(), "path", patterns[i].Node().Path(), "err", n.Err)
		}
		lists[patterns[i]] = n.List
	}
	a.policy.Store(a.Policy().With(lists))
	return nil
}

// node is the state of a pattern's znode.
type node struct {
	acl.List
	exists  bool
	version int32
}

func (a *Authorizer) read(ctx context.Context, patterns []acl.Pattern) ([]node, error) {
	paths := make([]string, len(patterns))
	for i, p := range patterns {
		paths[i] = p.Node().Path()
	}
	reads, err := a.zk.GetMany(ctx, paths, false)
	if err != nil {
		return nil, err
	}
	nodes := make([]node, len(reads))
	for i, r := range reads {
		switch {
		case r.Err == nil:
			nodes[i] = node{acl.Decode(r.Data), true, r.Stat.Version}
		case errors.Is(r.Err, jute.ErrNoNode), errors.Is(r.Err, jute.ErrBadArguments):
		default:
			nodes[i] = node{acl.List{Err: r.Err}, true, zookeeper.AnyVersion}
		}
	}
	return nodes, nil
}

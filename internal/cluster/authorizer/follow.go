package authorizer

import (
	"context"
	"slices"
	"sync"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"
)

// Run applies the changes of other brokers and tools until ctx ends.
func (a *Authorizer) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, f := range a.followers {
		running.Go(func() { f.Run(ctx) })
	}
	running.Wait()
}

// CatchUp returns once every change announced before the call is applied.
func (a *Authorizer) CatchUp(ctx context.Context) error {
	for _, f := range a.followers {
		if err := f.CatchUp(ctx); err != nil {
			return err
		}
	}
	return nil
}

// load records the position in both notification queues and then reads every
// ACL once, so that no change falls between the two.
func (a *Authorizer) load(ctx context.Context) error {
	positioned := false // written before Run can be called
	for path, decode := range map[string]func([]byte) (znode.ACLResource, error){
		znode.ACLChanges: znode.DecodeACLChange, znode.ExtendedACLChanges: znode.DecodeExtendedACLChange,
	} {
		f := dynconfig.NewFollower(dynconfig.FollowerOptions{
			ZooKeeper: a.zk, Logger: a.log, Path: path, Prefix: znode.ACLChangePrefix,
			Reload: func(ctx context.Context) error {
				if !positioned {
					return nil
				}
				return a.reload(ctx)
			},
			Changed: func(ctx context.Context, notifications [][]byte) error { return a.changed(ctx, notifications, decode) },
		})
		if err := f.CatchUp(ctx); err != nil {
			return err
		}
		a.followers = append(a.followers, f)
	}
	positioned = true
	return a.reload(ctx)
}

func (a *Authorizer) changed(ctx context.Context, notifications [][]byte, decode func([]byte) (znode.ACLResource, error)) error {
	patterns := make([]acl.Pattern, len(notifications))
	for i, data := range notifications {
		resource, err := decode(data)
		if err != nil { // it may announce a revocation
			a.log.Warn("malformed ACL change notification; reloading all ACLs", "err", err)
			return a.reload(ctx)
		}
		patterns[i] = acl.PatternOf(resource)
	}
	slices.SortFunc(patterns, acl.Pattern.Compare)
	return a.refresh(ctx, slices.Compact(patterns))
}

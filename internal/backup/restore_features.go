package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/prose"
	"barnabas/internal/zk/znode"
)

// This file finds the ACLs, delays and finished jobs of a snapshot that would have no effect after its restore.

// ErrNoAuthorizer rejects the restore of a backup with ACLs into a cluster that would not enforce them.
var ErrNoAuthorizer = errors.New("the backup has ACLs, but this cluster has no authorizer, so every client could read the restored records; " +
	"set authorizer.class.name on the brokers, or add --without-acls")

// checkAuthorizer applies to one topic too. Even without an ACL of its own, the original was closed to most users.
func (r *restorer) checkAuthorizer(q *RestoreRequest, s *snapshot) error {
	if len(s.ACLs) > 0 && !r.o.Config.Load().HasAuthorizer() && !q.WithoutACLs {
		return ErrNoAuthorizer
	}
	return nil
}

// checkSlashACLs rejects a cluster's restore while some broker would ignore a Deny on a name with a slash.
// The restored cluster would be more open than its original.
func (r *restorer) checkSlashACLs(ctx context.Context, s *snapshot) error {
	hasSlash := func(at string) bool { return strings.Contains(at, znode.ACLSlash) }
	if !slices.ContainsFunc(slices.Collect(maps.Keys(s.ACLs)), hasSlash) {
		return nil
	}
	if err := r.o.CheckSlashACLs(ctx); err != nil {
		return fmt.Errorf("cannot restore the ACLs: %w", err)
	}
	return nil
}

// deniesGroups reports whether some ACL denies something to a group of users.
func (s *snapshot) deniesGroups() bool {
	deniesGroup := func(e znode.ACLEntry) bool {
		return strings.EqualFold(e.PermissionType, "Deny") && acl.IsGroup(e.Principal)
	}
	for _, data := range s.ACLs {
		if entries, err := znode.DecodeACLs(data); err == nil && slices.ContainsFunc(entries, deniesGroup) {
			return true
		}
	}
	return false
}

// delayWarnings names the share groups that a topic's restore gives their offsets, and that have lost their
// delay. Only a cluster's restore brings back the configs of groups.
func (r *restorer) delayWarnings(ctx context.Context, c *contents) ([]string, error) {
	if !c.single {
		return nil, nil
	}

	var lacking []string
	for g := range c.offsets() {
		entity := znode.GroupConfig(g.Name)
		saved := c.Entities[entity.EntityPath()][config.ShareDelayKey]
		if g.Kind != shareGroup || saved == "" || saved == "0" {
			continue
		}

		here, err := dynconfig.NewStore(r.o.ZooKeeper).Config(ctx, entity)
		if err != nil {
			return nil, err
		}
		if here.Props[config.ShareDelayKey] == "" {
			lacking = append(lacking, fmt.Sprintf("%s (--delay %sms)", g.Name, saved))
		}
	}
	return appendNamed(nil, "these share groups had a delay and have none here, so their waiting jobs would run at once; "+
		"before their workers start, restore any dead-letter topic that you need, and then set it with `share-groups create`", lacking), nil
}

// finishedJobWarnings names the share groups that get an offset from before jobs that they have finished.
func (c *contents) finishedJobWarnings() []string {
	finished := map[string]int64{}
	for name, id := range c.ids {
		if t := c.Topics[id]; t.Name == name { // a topic under another name gets no offsets
			for _, o := range t.Offsets {
				if o.BehindFailed > 0 {
					finished[o.Name] += int64(o.BehindFailed)
				}
			}
		}
	}

	var groups []string
	for name, count := range finished {
		groups = append(groups, fmt.Sprintf("%s (up to %s)", name, prose.Count(count, "finished job")))
	}
	return appendNamed(nil, "these share groups run finished jobs again, because a failed job waited for a dead-letter topic; "+
		"give them one with `share-groups create` if the original cluster still runs, and restore a later snapshot, "+
		"or move them past those jobs with `share-groups reset-offsets` before their workers start", groups)
}

package keeper

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/zk/jute"
)

// containerPolicy configures the deletion of containers and TTL nodes
// (ContainerManager).
type containerPolicy struct {
	every     time.Duration // check interval
	perCheck  int           // maximum deletions per check
	neverUsed time.Duration // lifetime of a container that never had a child; 0: unlimited
}

// expireNodes deletes containers that lost their last child, and expired TTL nodes.
func (c *core) expireNodes(now time.Time) {
	if len(c.tree.expirable) == 0 || c.failed || c.following {
		return
	}
	left := c.containers.perCheck
	for _, path := range slices.Sorted(maps.Keys(c.tree.expirable)) {
		n := c.tree.nodes[path]
		age := time.Duration(now.UnixMilli()-n.mtime) * time.Millisecond
		switch {
		case n.children() > 0:
			continue
		case kindOf(n.owner) == containerOwner:
			if n.cversion == 0 && (c.containers.neverUsed == 0 || age <= c.containers.neverUsed) {
				continue // its creator has not added a child yet
			}
		case n.owner&maxTTL == 0 || age <= time.Duration(n.owner&maxTTL)*time.Millisecond:
			continue
		}
		if left--; left < 0 {
			return
		}
		c.prepare(&request{session: c.self, op: jute.OpDeleteContainer, body: &jute.PathRequest{Path: path}, at: now}, now)
	}
}

// prepareDeleteContainer validates the deletion against the pending state.
func (c *core) prepareDeleteContainer(path string) (step, jute.Error) {
	n, ok := c.node(path)
	switch {
	case !ok:
		return step{}, jute.ErrNoNode
	case n.children > 0:
		return step{}, jute.ErrNotEmpty
	case kindOf(n.r.owner) != containerOwner && kindOf(n.r.owner) != ttlOwner:
		return step{}, jute.ErrBadVersion
	}
	parentPath, _, _ := parentOf(path)
	parent, _ := c.node(parentPath)
	st := c.deleteStep(n.r, parent)
	return st, jute.OK
}

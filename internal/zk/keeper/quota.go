package keeper

import (
	"slices"
	"strings"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// Quotas work as in ZooKeeper (Quotas, StatsTrack, DataTree):
// /zookeeper/quota/PATH/zookeeper_limits holds the limits of the subtree at PATH and
// zookeeper_stats its usage. The server updates the usage without a zxid, version
// change or event. Soft limits are logged; hard limits are enforced if
// Options.EnforceQuota is set.
const (
	limitName = "zookeeper_limits"
	statName  = "zookeeper_stats"
)

// quotaOf returns the nearest path at or above path that has a limit, or "".
func (t *tree) quotaOf(path string) string {
	if len(t.quotas) == 0 {
		return ""
	}
	for path != rootPath && path != "" {
		if _, ok := t.quotas[path]; ok {
			return path
		}
		path, _, _ = parentOf(path)
	}
	return ""
}

// quotaCreated accounts for a node that was added to the tree.
func (t *tree) quotaCreated(path string, size int) {
	if under, ok := strings.CutPrefix(path, quotaPath+"/"); ok {
		switch parent, name, _ := parentOf("/" + under); {
		case parent == rootPath:
		case name == limitName:
			t.quotas[parent] = struct{}{}
		case name == statName:
			t.recount(parent)
		}
	}
	t.quotaChanged(path, size, 1)
}

// quotaDeleted accounts for a deleted node.
func (t *tree) quotaDeleted(path string, size int) {
	if under, ok := strings.CutPrefix(path, quotaPath+"/"); ok {
		if parent, name, _ := parentOf("/" + under); name == limitName {
			delete(t.quotas, parent)
		}
	}
	t.quotaChanged(path, -size, -1)
}

// quotaChanged adjusts the usage of the quota that covers path.
func (t *tree) quotaChanged(path string, bytes, nodes int) {
	if q := t.quotaOf(path); q != "" {
		if n := t.nodes[quotaPath+q+"/"+statName]; n != nil {
			if v, ok := znode.ParseStatsTrack(n.data); ok {
				v["count"], v["bytes"] = v.Get("count")+int64(nodes), v.Get("bytes")+int64(bytes)
				t.setQuiet(n, v)
			}
		}
	}
}

// recount recomputes the stats node of a path.
func (t *tree) recount(path string) {
	if n := t.nodes[quotaPath+path+"/"+statName]; n != nil {
		count, bytes := t.sum(t.nodes[path])
		t.setQuiet(n, znode.StatsTrack{"count": int64(count), "bytes": bytes})
	}
}

func (t *tree) setQuiet(n *node, v znode.StatsTrack) {
	r := *n.record
	r.data = []byte(v.String())
	t.put(&r)
}

// loadQuotas indexes the limits of a loaded tree and recomputes the usage, which is
// stale on disk.
func (t *tree) loadQuotas() {
	top := t.nodes[quotaPath]
	if top == nil || top.children() == 0 {
		return
	}
	stack := slices.Clone(top.kids.nodes)
	for len(stack) > 0 {
		n := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if n.kids != nil {
			stack = append(stack, n.kids.nodes...)
		} else if path, ok := strings.CutSuffix(n.path[len(quotaPath):], "/"+limitName); ok && path != "" {
			t.quotas[path] = struct{}{}
			t.recount(path)
		}
	}
}

// checkQuota rejects a create or setData that would exceed a hard limit
// (ZooKeeperServer.checkQuota). It considers committed usage only. Exceeded limits,
// hard or soft, are recorded for logging.
func (c *core) checkQuota(path string, bytes, nodes int64) jute.Error {
	if !c.hardQuotas {
		return jute.OK
	}

	q := c.tree.quotaOf(path)
	if q == "" {
		return jute.OK
	}
	limits, stats := c.tree.nodes[quotaPath+q+"/"+limitName], c.tree.nodes[quotaPath+q+"/"+statName]
	if limits == nil || stats == nil {
		return jute.OK
	}
	limit, ok := znode.ParseStatsTrack(limits.data)
	have, ok2 := znode.ParseStatsTrack(stats.data)
	if !ok || !ok2 {
		return jute.OK
	}

	for _, l := range []struct {
		name, soft, hard string
		by               int64
	}{{"count", "count", "countHardLimit", nodes}, {"bytes", "bytes", "byteHardLimit", bytes}} {
		most, hard := limit.Get(l.hard), true
		if most < 0 {
			most, hard = limit.Get(l.soft), false
		}
		if now := have.Get(l.name) + l.by; l.by != 0 && most >= 0 && now > most {
			c.violations = append(c.violations, quotaViolation{q, l.name, now, most, hard})
			if hard {
				return jute.ErrQuotaExceeded
			}
		}
	}
	return jute.OK
}

// quotaViolation is logged by the Server.
type quotaViolation struct {
	path, what  string
	have, limit int64
	hard        bool
}

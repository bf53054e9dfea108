package preflight

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
)

// This file names the properties whose values change when a broker leaves an external ZooKeeper.

const fsyncKey = "log.flush.visible.topics"

// changedByMove are the properties whose change needs no remark, or has a check of its own.
var changedByMove = []string{
	"process.roles", "node.id", "broker.id", "broker.id.generation.enable", "reserved.broker.max.id", "zookeeper.connect",
	"controller.listener.names", "controller.quorum.voters", "controller.quorum.bootstrap.servers", "sasl.mechanism.controller.protocol",
	"listeners", "advertised.listeners", "listener.security.protocol.map", "log.dir", "log.dirs", "metadata.log.dir",
	"keeper.dir", "keeper.listen", "super.users",
}

// noteChangedValues names each property whose value changes: its line differs or was lost, its
// default differs, or a quorum ignores it.
func (r *Report) noteChangedValues() {
	changes := r.Config.ChangesFrom(r.current)

	// No line can keep this property unset, since an empty value gives the new default. "none" has that effect.
	if c, changed := changes[fsyncKey]; changed && c.Old == "" {
		c.Old = "none"
		changes[fsyncKey] = c
		if c.New == c.Old {
			delete(changes, fsyncKey)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(changes)) {
		wasUnused := strings.HasPrefix(key, "group.share.") && !r.current.Shares()
		if wasUnused || r.belongsToMove(key) {
			continue
		}
		r.Warnings = append(r.Warnings, Finding{Key: key, Message: r.describeChange(key, changes[key])})
	}
}

func (r *Report) belongsToMove(key string) bool {
	q := r.Config.Quorum()
	ofController := q != nil && strings.HasPrefix(key, "listener.name."+strings.ToLower(q.ListenerName)+".")
	return ofController || slices.Contains(changedByMove, key)
}

func (r *Report) describeChange(key string, c config.ValueChange) string {
	switch {
	case c.Sensitive:
		return key + " differs from the current configuration; to keep it, copy its line"
	case c.Old == "":
		return fmt.Sprintf("%s changes from none to %s; to keep it unset, remove its line", key, c.New)
	}

	remedy := fmt.Sprintf("to keep it, set %s=%s", key, c.Old)
	if r.Config.KRaft() && (key == protocolKey || key == "zookeeper.set.acl") {
		remedy = "a quorum ignores this property"
	}
	return fmt.Sprintf("%s changes from %s to %s; %s", key, c.Old, cmp.Or(c.New, "none"), remedy)
}

package keeper

import (
	"strings"

	"barnabas/internal/zk/jute"
)

// watchKind selects one of the two watch tables (DataTree.dataWatches and
// childWatches).
type watchKind int

const (
	dataWatch  watchKind = iota // set by getData and exists
	childWatch                  // set by getChildren
	watchKinds
)

// watchMode is a watch's lifetime and scope (WatcherMode). A connection has one watch
// of each kind per path, and the last requested mode wins, as in ZooKeeper 3.8.
type watchMode uint8

const (
	once       watchMode = iota // removed when triggered
	persistent                  // kept when triggered
	recursive                   // persistent, covers descendants, and omits NodeChildrenChanged
)

// watchSize is the approximate memory of a watch without its path.
const watchSize = 256

// watch sets a connection's watch on a path, which need not exist.
func (c *core) watch(kind watchKind, path string, cl *client, mode watchMode) {
	t := &c.watches[kind]
	if t.byPath[path] == nil {
		t.byPath[path] = map[*client]watchMode{}
	}
	was, had := t.byPath[path][cl]
	t.byPath[path][cl] = mode
	if !had {
		cl.retained += watchSize + len(path)
	}
	t.count(was, had, -1)
	t.count(mode, true, +1)
	if cl.watches[kind] == nil {
		cl.watches[kind] = map[string]struct{}{}
	}
	cl.watches[kind][path] = struct{}{}
}

// watchTable holds the watches of one kind.
type watchTable struct {
	byPath    map[string]map[*client]watchMode
	recursive int // number of recursive watches
	total     int
}

func (t *watchTable) count(mode watchMode, there bool, by int) {
	if !there {
		return
	}
	t.total += by
	if mode == recursive {
		t.recursive += by
	}
}

// unwatch removes a watch of any mode and reports whether there was one.
func (c *core) unwatch(kind watchKind, path string, cl *client) bool {
	t := &c.watches[kind]
	mode, ok := t.byPath[path][cl]
	if !ok {
		return false
	}
	t.count(mode, true, -1)
	if delete(t.byPath[path], cl); len(t.byPath[path]) == 0 {
		delete(t.byPath, path)
	}
	delete(cl.watches[kind], path)
	cl.retained -= watchSize + len(path)
	return true
}

// unwatchAll removes all watches of a connection.
func (c *core) unwatchAll(cl *client) {
	for kind := range watchKinds {
		for path := range cl.watches[kind] {
			c.unwatch(kind, path, cl)
		}
		cl.watches[kind] = nil
	}
}

// trigger fires the watches on path and the recursive watches on its ancestors. It
// skips the connections in notified and returns those that had a watch, so that a
// deletion notifies each once. Only clients that may read the node get the event; the
// one-shot watches of others are removed silently.
func (c *core) trigger(kind watchKind, path string, event jute.EventType, acl []jute.ACL, notified map[*client]struct{}) map[*client]struct{} {
	t := &c.watches[kind]
	if t.total == 0 {
		return nil
	}

	var watchers map[*client]struct{}
	add := func(cl *client) {
		if watchers == nil {
			watchers = map[*client]struct{}{}
		}
		watchers[cl] = struct{}{}
	}
	for cl, mode := range t.byPath[path] {
		switch {
		case mode == recursive && event == jute.EventNodeChildrenChanged:
			continue
		case mode == once:
			c.unwatch(kind, path, cl)
		}
		add(cl)
	}

	if t.recursive > 0 && event != jute.EventNodeChildrenChanged {
		for p := path; p != rootPath && p != ""; {
			if p, _, _ = parentOf(p); p == "" {
				break
			}
			for cl, mode := range t.byPath[p] {
				if mode == recursive {
					add(cl)
				}
			}
		}
	}

	for cl := range watchers {
		if _, ok := notified[cl]; !ok && cl.may(acl, jute.PermRead) {
			c.notify(cl, event, path)
		}
	}
	return watchers
}

// notify queues one event.
func (c *core) notify(cl *client, event jute.EventType, path string) {
	c.send(cl, &jute.ReplyHeader{Xid: jute.XidNotification, Zxid: -1},
		&jute.WatcherEvent{Type: event, State: jute.StateSyncConnected, Path: path})
}

// addWatch handles an addWatch request (DataTree.addWatch).
func (c *core) addWatch(cl *client, q *jute.AddWatchRequest) (jute.Record, jute.Error) {
	var mode watchMode
	switch q.Mode {
	case jute.WatchPersistent:
		mode = persistent
	case jute.WatchPersistentRecursive:
		mode = recursive
	default:
		return nil, jute.ErrMarshallingError
	}
	for kind := range watchKinds {
		c.watch(kind, q.Path, cl, mode)
	}
	return &jute.ErrorResponse{}, jute.OK
}

// watchesOf handles checkWatches and removeWatches.
func (c *core) watchesOf(cl *client, op jute.Op, q *jute.WatchTypeRequest) jute.Error {
	switch q.Type {
	case jute.WatchTypeChildren, jute.WatchTypeData, jute.WatchTypeAny:
	case jute.WatchTypePersistent:
		return c.watchesOfMode(cl, op, q.Path, persistent)
	case jute.WatchTypePersistentRecursive:
		return c.watchesOfMode(cl, op, q.Path, recursive)
	default:
		return jute.ErrMarshallingError
	}

	found := false
	for kind := range watchKinds {
		if kind == dataWatch && q.Type == jute.WatchTypeChildren || kind == childWatch && q.Type == jute.WatchTypeData {
			continue
		}
		if op == jute.OpRemoveWatches {
			found = c.unwatch(kind, q.Path, cl) || found
		} else { // ZooKeeper 3.8 ignores which connection owns them
			found = q.Path != "" && len(c.watches[kind].byPath[q.Path]) > 0 || found
		}
	}
	if !found {
		return jute.ErrNoWatcher
	}
	return jute.OK
}

// watchesOfMode is watchesOf for the types that ZooKeeper 3.9 added, which select a mode.
func (c *core) watchesOfMode(cl *client, op jute.Op, path string, wanted watchMode) jute.Error {
	result := jute.ErrNoWatcher
	for kind := range watchKinds {
		if mode, ok := c.watches[kind].byPath[path][cl]; !ok || mode != wanted {
			continue
		}
		result = jute.OK
		if op == jute.OpRemoveWatches {
			c.unwatch(kind, path, cl)
		}
	}
	return result
}

// setWatches restores the watches of a client's earlier connection and immediately
// triggers those whose node has changed (DataTree.setWatches).
//
// The watch on a node that the client may not read is set without an event,
// whether or not the node has changed.
func (c *core) setWatches(cl *client, r *jute.SetWatchesRequest) {
	readable := func(n *node) bool { return cl.may(n.acl, jute.PermRead) }
	for _, path := range r.Data {
		switch n := c.tree.get(path); {
		case n == nil:
			c.notify(cl, jute.EventNodeDeleted, path)
		case n.mzxid > r.RelativeZxid && readable(n):
			c.notify(cl, jute.EventNodeDataChanged, path)
		default:
			c.watch(dataWatch, path, cl, once)
		}
	}

	for _, path := range r.Exist {
		if n := c.tree.get(path); n != nil && readable(n) {
			c.notify(cl, jute.EventNodeCreated, path)
		} else {
			c.watch(dataWatch, path, cl, once)
		}
	}

	for _, path := range r.Child {
		switch n := c.tree.get(path); {
		case n == nil:
			c.notify(cl, jute.EventNodeDeleted, path)
		case n.pzxid > r.RelativeZxid && readable(n):
			c.notify(cl, jute.EventNodeChildrenChanged, path)
		default:
			c.watch(childWatch, path, cl, once)
		}
	}
}

// setWatches2 also restores persistent watches, which get no events for missed
// changes.
func (c *core) setWatches2(cl *client, r *jute.SetWatches2Request) {
	c.setWatches(cl, &r.SetWatchesRequest)
	for kind := range watchKinds {
		for _, path := range r.Persistent {
			c.watch(kind, path, cl, persistent)
		}
		for _, path := range r.PersistentRecursive {
			c.watch(kind, path, cl, recursive)
		}
	}
}

// whoAmI lists a connection's identities, without the hashes of digests.
func whoAmI(auth []jute.ID) *jute.WhoAmIResponse {
	r := &jute.WhoAmIResponse{}
	for _, id := range auth {
		if id.Scheme == "digest" {
			id.ID, _, _ = strings.Cut(id.ID, ":")
		}
		r.IDs = append(r.IDs, id)
	}
	return r
}

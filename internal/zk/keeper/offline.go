package keeper

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
)

// FirstZxid is the zxid of a state from StateOf until a server writes to it.
const FirstZxid = 1

// StateOf returns a state with these persistent nodes and their parents, all created by the
// first transaction and open to anyone.
func StateOf(nodes map[string][]byte, now time.Time) (*State, error) {
	const zxid = FirstZxid
	t, ms := firstTree(), now.UnixMilli()
	var create func(path string)
	create = func(path string) {
		if t.get(path) != nil {
			return
		}
		above, _, _ := parentOf(path)
		create(above)
		parent := *t.get(above).record
		parent.cversion, parent.pzxid = parent.cversion+1, zxid
		t.put(&parent)
		t.put(&record{path: path, data: nodes[path], czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: ms, mtime: ms})
	}
	for _, path := range slices.Sorted(maps.Keys(nodes)) {
		if !validPath(path) {
			return nil, fmt.Errorf("%q is not a valid znode path", path)
		}
		create(path)
	}
	return newState(image{tree: t}, Header{Zxid: zxid, Secret: newSecret()}), nil
}

// Data returns the data of a node, or nil if there is none.
func (s *State) Data(path string) []byte {
	if n := s.core.tree.get(path); n != nil {
		return n.data
	}
	return nil
}

// Children returns the names of a node's children in order, or nil if there is no such node.
func (s *State) Children(path string) []string {
	if n := s.core.tree.get(path); n != nil {
		return n.names()
	}
	return nil
}

// ACL returns the ACL of an existing node. It is nil if the node is open to anyone.
func (s *State) ACL(path string) []jute.ACL { return s.core.tree.get(path).acl }

// LastChange returns when an existing node, or one below it, was last created or set.
func (s *State) LastChange(path string) time.Time {
	var latest int64
	s.core.tree.get(path).walk(func(r *record) { latest = max(latest, r.mtime) })
	return time.UnixMilli(latest)
}

// Subtree returns a state whose root is an existing node of this one. It has the same zxid, Stats
// and ACLs, but no session and no ephemeral node.
func (s *State) Subtree(root string) *State {
	t := newTree(0)
	prefix := strings.TrimSuffix(root, "/")
	s.core.tree.get(root).walk(func(r *record) {
		if kindOf(r.owner) == sessionOwner {
			return
		}
		moved := *r
		moved.path = cmp.Or(strings.TrimPrefix(r.path, prefix), rootPath)
		t.put(&moved)
	})
	return newState(image{tree: t}, Header{Zxid: s.core.lastZxid, Secret: newSecret()})
}

// walk visits a node and its descendants, parents first.
func (n *node) walk(visit func(*record)) {
	visit(n.record)
	if n.kids == nil {
		return
	}
	for _, child := range n.kids.nodes {
		child.walk(visit)
	}
}

// Put creates or replaces a persistent node without children, as a part of the last transaction.
// Its parent must exist.
func (s *State) Put(path string, data []byte, acl []jute.ACL, now time.Time) {
	img := image{tree: s.core.tree}
	h := txnHeader{zxid: s.core.lastZxid, time: now.UnixMilli()}
	img.delete(h, path)
	img.create(h, loggedTxn{op: jute.OpCreate, path: path, data: data, acl: acl, parentVersion: -1})
}

// Save writes the state, without its secret, as a new store of a single server.
func (s *State) Save(fsys vfs.FS, dir string) (Moved, error) {
	return writeStore(fsys, dir, &image{zxid: s.core.lastZxid, tree: s.core.tree, sessions: s.core.committedSessions()})
}

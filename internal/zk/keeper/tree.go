package keeper

import (
	"slices"
	"strings"

	"barnabas/internal/zk/jute"
)

// record is the immutable state of a node. A write creates a new record, so the
// committed, pending and snapshot versions can coexist.
type record struct {
	path string
	data []byte     // nil is null
	acl  []jute.ACL // nil is world:anyone with everything

	czxid, mzxid, pzxid         int64
	ctime, mtime                int64 // milliseconds since 1970
	version, cversion, aversion int32 // cversion counts creates of children only
	owner                       int64 // see ownerKind
}

// ownerKind classifies nodes by what deletes them automatically (EphemeralType).
type ownerKind int

const (
	noOwner        ownerKind = iota // nothing
	sessionOwner                    // the close of the owning session
	containerOwner                  // the deletion of its last child
	ttlOwner                        // being childless and unmodified for its TTL
)

// Values of Stat.ephemeralOwner that are not session ids.
const (
	containerValue = -1 << 63
	ttlMask        = -1 << 56 // and the time in milliseconds in the lowest 40 bits
	maxTTL         = 1<<40 - 1
)

func kindOf(owner int64) ownerKind {
	switch {
	case owner == 0:
		return noOwner
	case owner == containerValue:
		return containerOwner
	case owner&^maxTTL == ttlMask:
		return ttlOwner
	}
	return sessionOwner
}

// stat returns the Stat that clients see (DataNode.copyStat). ZooKeeper stores the
// number of child creates and reports creates plus deletes, which is twice the creates
// minus the current children. An owner that is not a session is reported as 0.
func (r *record) stat(children int) jute.Stat {
	owner := r.owner
	if kindOf(owner) != sessionOwner {
		owner = 0
	}
	return jute.Stat{
		Czxid: r.czxid, Mzxid: r.mzxid, Pzxid: r.pzxid, Ctime: r.ctime, Mtime: r.mtime,
		Version: r.version, Cversion: r.cversion*2 - int32(children), Aversion: r.aversion,
		EphemeralOwner: owner, DataLength: int32(len(r.data)), NumChildren: int32(children),
	}
}

// node is a record's position in the tree.
type node struct {
	*record
	kids *childSet // nil if it has no children
	at   uint32    // its index in its parent's childSet
	slot uint32    // its index in tree.slots
}

// childSet holds the children of a node, unordered.
type childSet struct {
	nodes  []*node
	sorted []string // the names in order; nil after a change
}

func (n *node) children() int {
	if n.kids == nil {
		return 0
	}
	return len(n.kids.nodes)
}

// names returns the children's names in order.
func (n *node) names() []string {
	if n.children() == 0 {
		return []string{}
	}
	k := n.kids
	if k.sorted == nil {
		k.sorted = make([]string, 0, len(k.nodes))
		for _, child := range k.nodes {
			k.sorted = append(k.sorted, nameOf(child.path))
		}
		slices.Sort(k.sorted)
	}
	return k.sorted
}

func (n *node) addChild(child *node) {
	if n.kids == nil {
		n.kids = &childSet{}
	}
	child.at = uint32(len(n.kids.nodes))
	n.kids.nodes = append(n.kids.nodes, child)
	n.kids.sorted = nil
}

func (n *node) removeChild(child *node) {
	k := n.kids
	last := k.nodes[len(k.nodes)-1]
	k.nodes[child.at], last.at = last, child.at
	k.nodes[len(k.nodes)-1] = nil
	k.nodes = k.nodes[:len(k.nodes)-1]
	k.sorted = nil
	if len(k.nodes) == 0 {
		n.kids = nil
	}
}

// tree is the committed state of the nodes.
type tree struct {
	nodes      map[string]*node
	slots      []*node                       // in creation order, so parents precede children; nil for removed nodes
	ephemerals map[int64]map[string]struct{} // by session
	expirable  map[string]struct{}           // containers and TTL nodes
	quotas     map[string]struct{}           // paths that have a limit
	acls       map[string]*sharedACL         // interned ACLs by encoding
	bytes      int64                         // of paths and data
	snap       *snapshot                     // snapshot in progress
	digested   bool                          // digest is maintained
	digest     uint64
}

func newTree(size int) *tree {
	return &tree{
		nodes: make(map[string]*node, size), slots: make([]*node, 0, size), ephemerals: map[int64]map[string]struct{}{},
		expirable: map[string]struct{}{}, quotas: map[string]struct{}{}, acls: map[string]*sharedACL{},
	}
}

// get returns a node or nil. "" also names the root, as in ZooKeeper.
func (t *tree) get(path string) *node {
	if path == "" {
		path = rootPath
	}
	return t.nodes[path]
}

// put inserts or replaces a record. The parent must exist.
func (t *tree) put(r *record) {
	if n := t.nodes[r.path]; n != nil {
		t.change(n, r)
		return
	}
	r.acl = t.share(r.acl)
	t.add(&node{record: r}, nil)
}

// change replaces the record of a node.
func (t *tree) change(n *node, r *record) {
	t.snap.keep(n)
	t.bytes += int64(len(r.data) - len(n.data))
	if len(r.acl) != len(n.acl) || len(r.acl) > 0 && &r.acl[0] != &n.acl[0] {
		t.release(n.acl)
		r.acl = t.share(r.acl)
	}
	t.digest += t.digestOf(r) - t.digestOf(n.record)
	n.record = r
}

// sharedACL is a reference-counted ACL.
type sharedACL struct {
	list  []jute.ACL
	nodes int
}

// share interns an ACL and adds a reference to it.
func (t *tree) share(acl []jute.ACL) []jute.ACL {
	if acl == nil {
		return nil
	}
	key := aclKey(acl)
	a := t.acls[key]
	if a == nil {
		a = &sharedACL{list: acl}
		t.acls[key] = a
	}
	a.nodes++
	return a.list
}

// release drops a reference to an ACL.
func (t *tree) release(acl []jute.ACL) {
	if acl == nil {
		return
	}
	key := aclKey(acl)
	if a := t.acls[key]; a != nil {
		if a.nodes--; a.nodes == 0 {
			delete(t.acls, key)
		}
	}
}

func aclKey(acl []jute.ACL) string {
	var e jute.Encoder
	e.ACLs(acl)
	return string(e.B)
}

// add inserts a new node. If parent is nil, it is looked up.
func (t *tree) add(n *node, parent *node) {
	r := n.record
	n.slot = uint32(len(t.slots))
	t.slots = append(t.slots, n)
	t.nodes[r.path] = n
	t.digest += t.digestOf(r)
	t.bytes += int64(len(r.path) + len(r.data))
	if r.path != rootPath {
		if parent == nil {
			path, _, _ := parentOf(r.path)
			parent = t.nodes[path]
		}
		parent.addChild(n)
	}
	switch kindOf(r.owner) {
	case sessionOwner:
		if t.ephemerals[r.owner] == nil {
			t.ephemerals[r.owner] = map[string]struct{}{}
		}
		t.ephemerals[r.owner][r.path] = struct{}{}
	case containerOwner, ttlOwner:
		t.expirable[r.path] = struct{}{}
	}
}

// remove deletes a node.
func (t *tree) remove(path string) {
	n := t.nodes[path]
	t.snap.keep(n)
	t.slots[n.slot] = nil
	t.release(n.acl)
	delete(t.nodes, path)
	t.digest -= t.digestOf(n.record)
	t.bytes -= int64(len(path) + len(n.data))
	parent, _, _ := parentOf(path)
	t.nodes[parent].removeChild(n)
	switch kindOf(n.owner) {
	case sessionOwner:
		if delete(t.ephemerals[n.owner], path); len(t.ephemerals[n.owner]) == 0 {
			delete(t.ephemerals, n.owner)
		}
	case containerOwner, ttlOwner:
		delete(t.expirable, path)
	}
}

// countBelow returns the number of descendants of path (getAllChildrenNumber).
func (t *tree) countBelow(path string) int {
	switch path {
	case rootPath:
		return len(t.nodes) - 1
	case "": // ZooKeeper counts "/" as a descendant of ""
		return len(t.nodes)
	}
	n, _ := t.sum(t.get(path))
	return n - 1
}

// sum returns the node count and data size of the subtree at n.
func (t *tree) sum(n *node) (count int, bytes int64) {
	if n == nil {
		return 0, 0
	}
	stack := []*node{n}
	for len(stack) > 0 {
		n := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		count++
		bytes += int64(len(n.data))
		if n.kids != nil {
			stack = append(stack, n.kids.nodes...)
		}
	}
	return count, bytes
}

// firstRecords returns the nodes of an empty server. /zookeeper/config is read-only
// for everyone and has ACL version -1, as in ZooKeeper.
func firstRecords() []*record {
	return []*record{
		{path: rootPath, data: []byte{}},
		{path: zookeeperPath, data: []byte{}},
		{path: quotaPath, data: []byte{}},
		{path: configPath, data: []byte{}, aversion: -1,
			acl: []jute.ACL{{Perms: jute.PermRead, ID: jute.ID{Scheme: "world", ID: "anyone"}}}},
	}
}

// firstTree is the tree of an empty server.
func firstTree() *tree {
	t := newTree(0)
	t.addFirstRecords()
	return t
}

// addFirstRecords adds those that are missing. ZooKeeper before 3.5 had no
// /zookeeper/config.
func (t *tree) addFirstRecords() {
	for _, r := range firstRecords() {
		if t.nodes[r.path] == nil {
			t.put(r)
		}
	}
}

// nameOf returns the last element of a path.
func nameOf(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }

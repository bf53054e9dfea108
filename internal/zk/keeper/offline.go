package keeper

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/sys/vfs"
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

// Save writes the state, without its secret, as a new store of a single server.
func (s *State) Save(fsys vfs.FS, dir string) (Moved, error) {
	return writeStore(fsys, dir, &image{zxid: s.core.lastZxid, tree: s.core.tree, sessions: s.core.committedSessions()})
}

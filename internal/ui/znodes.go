package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

const (
	maxChildren = 200 // of the selected node; the search finds the others
	maxSiblings = 20  // at each level above it
	maxDepth    = 64
)

// treeLevel lists the children of the selected node or of an ancestor.
type treeLevel struct {
	Children []treeEntry `json:"children"`
	Omitted  int         `json:"omitted"`
}

type treeEntry struct {
	Name      string `json:"name"`
	Children  int32  `json:"children"`
	Ephemeral bool   `json:"ephemeral"`
}

type znodeView struct {
	Path     string      `json:"path"`
	Levels   []treeLevel `json:"levels"` // from the root down
	Problem  *problem    `json:"problem"`
	Data     *blob       `json:"data"`
	Redacted bool        `json:"redacted"`
	Created  int64       `json:"created"`
	Modified int64       `json:"modified"`
	Stat     [][2]string `json:"stat"` // text, since JavaScript has no 64-bit numbers
	ACL      [][2]string `json:"acl"`
}

func getZnode(r *request) (any, error) {
	v := znodeView{Path: cmp.Or(strings.TrimRight(r.query.Get("path"), "/"), "/"), Stat: [][2]string{}, ACL: [][2]string{}}
	if zookeeper.ValidatePath(v.Path) != nil || strings.Count(v.Path, "/") > maxDepth {
		return nil, invalid("%q is not a valid znode path.", v.Path)
	}
	if r.server.options.ZooKeeper.Connect == "" && r.embedsZooKeeper() {
		return nil, &problem{http.StatusNotImplemented, "ZooKeeper runs inside the brokers, and the UI has no port for it.",
			"The Overview page shows the quorum. To browse znodes, open a port with keeper.listen=127.0.0.1:2181 on a voter " +
				"and name it with --zookeeper or ui.zookeeper.connect. Whoever reaches that port can change the cluster."}
	}

	return &v, r.withZooKeeper(func(zk *ensemble) error {
		at := zk.path("/")
		for _, next := range append(strings.FieldsFunc(v.Path, func(r rune) bool { return r == '/' }), "") {
			level, err := r.treeLevel(zk, at, next)
			if err != nil && !zookeeper.IsNodeError(err) {
				return err
			}
			v.Levels, at = append(v.Levels, level), path.Join(at, next)
		}

		data, stat, err := zk.Get(r.ctx, at)
		if err != nil && !zookeeper.IsNodeError(err) {
			return err
		}
		if v.Problem = explain(err); err != nil {
			return nil
		}

		data, v.Redacted = redactData(at, data)
		v.Data, v.Created, v.Modified, v.Stat = viewBytes(data, detailBytes), stat.Ctime, stat.Mtime, statFields(stat)
		acl, _, err := zk.GetACL(r.ctx, at)
		for _, entry := range acl {
			v.ACL = append(v.ACL, [2]string{redactID(entry.ID), permissions(entry.Perms)})
		}
		return err
	})
}

// treeLevel lists a node's children around next, the one that leads to the
// selection. Without next it applies the search.
func (r *request) treeLevel(zk *ensemble, parent, next string) (treeLevel, error) {
	level := treeLevel{Children: []treeEntry{}}
	names, _, err := zk.Children(r.ctx, parent)
	if err != nil || hidesChildren(parent) {
		return level, err
	}
	limit := maxSiblings
	if next == "" {
		limit, names = maxChildren, slices.DeleteFunc(names, func(name string) bool { return !r.matches(name) })
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(digits(a), digits(b)), cmp.Compare(a, b)) })
	first := max(0, min(slices.Index(names, next)-limit/2, len(names)-limit))
	shown := names[first:min(len(names), first+limit)]
	level.Omitted = len(names) - len(shown)
	ops := make([]zookeeper.Op, len(shown))
	for i, name := range shown {
		ops[i] = zookeeper.ExistsOp(path.Join(parent, name), false)
	}
	for i, call := range zk.GoAll(ops) {
		entry := treeEntry{Name: shown[i]}
		if result, err := call.Wait(r.ctx); err == nil { // selecting the node shows the error
			entry.Children, entry.Ephemeral = result.Stat.NumChildren, result.Stat.EphemeralOwner != 0
		}
		level.Children = append(level.Children, entry)
	}
	return level, nil
}

// digits is the length of a numeric name, and 0 for any other. It sorts 9 before 10.
func digits(name string) int {
	if strings.TrimLeft(name, "0123456789") != "" {
		return 0
	}
	return len(name)
}

func statFields(s jute.Stat) [][2]string {
	hex := func(n int64) string { return fmt.Sprintf("%#x", uint64(n)) }
	return [][2]string{
		{"cZxid", hex(s.Czxid)}, {"mZxid", hex(s.Mzxid)}, {"pZxid", hex(s.Pzxid)}, {"ephemeralOwner", hex(s.EphemeralOwner)},
		{"dataVersion", fmt.Sprint(s.Version)}, {"cversion", fmt.Sprint(s.Cversion)}, {"aclVersion", fmt.Sprint(s.Aversion)},
		{"dataLength", fmt.Sprint(s.DataLength)}, {"numChildren", fmt.Sprint(s.NumChildren)},
	}
}

func permissions(bits int32) string {
	var names []string
	for i, name := range []string{"read", "write", "create", "delete", "admin"} {
		if bits&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// Package state has what links store in ZooKeeper, and the transitions of those values. It has no I/O,
// clock or lock: package mirror reads and writes the znodes, and its comment has the invariants.
//
// A [Tree] has a [LinkNode] for each link and a [TopicNode] for each topic, which are stored as JSON.
// A published Tree is immutable, so a transition replaces the maps and slices of a node that it changes.
//
// A controller of an earlier release drops the fields that it does not know when it writes a node.
// The zero value of each later field therefore means that release's behavior.
package state

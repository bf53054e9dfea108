// Package poll watches many TCP connections from one goroutine.
//
// With a goroutine per connection, a small request costs about twice as much as
// reading it and writing its response: a wakeup, a read that returns EAGAIN, and a
// pass through the scheduler. With many mostly idle connections, such as group members
// and ZooKeeper clients, that is most of a server's work.
//
// A [Poller] has its own epoll set, whose descriptor is registered with Go's poller:
// its goroutine sleeps without a thread, and one wakeup serves all readable
// connections. Sockets must leave Go's poller first ([Take]), or both would wake on
// each arrival; [Give] returns them. Only Linux is supported.
//
// # Ownership
//
// The caller of Take owns the descriptor: it reads, writes, and closes it once.
// Callbacks given to [Poller.Add] run on the poller's goroutine, one at a time;
// [Poller.Post] runs other functions there.
package poll

import "errors"

// ErrAgain means that the read or write would block.
var ErrAgain = errors.New("poll: operation would block")

// ErrClosed means that the Poller is closed.
var ErrClosed = errors.New("poll: closed")

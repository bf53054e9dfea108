// Package admission bounds the resources that clients can make a broker use:
// memory, threads blocked in disk calls, and file descriptors.
//
// A [Controller] creates the limits of one broker and reports their usage. It
// starts no goroutine. docs/reference/resource-limits.md lists the limits.
//
// # Locks
//
// Below its limit, a [Memory] or [Gate] costs one atomic operation to acquire and
// one to release. All locks are leaves, except that of an [HTTPQueue].
//
// # Invariants
//
//  1. A request that waits for a limit makes progress once the holders release
//     it, whatever its size and however much it already holds.
//  2. Waiters are served in arrival order.
//  3. Each limit is listed by [Controller.Usage], and logs at most one line per
//     interval while it is reached.
//  4. A call in a reserved slot of [Disks] waits for no ordinary read, and one in a
//     spare slot neither waits nor passes a waiter.
//
// # Connections
//
// At the descriptor limit, the server closes connections oldest first: those without a
// request or login after 2 s, or 250 ms if they are over a quarter of all; then clients
// that are idle for 1 s; then brokers that are idle for 10 s. A separate inter-broker
// listener always admits brokers. On a shared one, once new connections have waited for 3
// s, the newest eighth is turned over: brokers stay, and clients are closed after 1 s.
package admission

// Package teams holds the topics of a team to its limits, which package config defines.
//
// A request opens a [Ledger], has it admit each change, writes the changes, and closes it. The ledger
// reads ZooKeeper, because the metadata lacks the latest topics, and a broker knows only the configs of
// its own replicas. Nothing is cached between requests, and the package starts no goroutine.
//
// Locks, in order: Ledger.mu, Guard.turn. Both are held across reads of ZooKeeper, and the turn also
// across the request's writes.
//
// Invariants:
//  1. A change is rejected only if it makes a measure worse, and the result is beyond the limit. So a
//     topic that predates a limit can still be managed.
//  2. A request is never amended, and records are never rejected or deleted.
//  3. One broker's requests never take a total beyond its limit. Brokers do not wait for each other,
//     since a paused one would then block every team, so each other broker may add one request.
//  4. A cluster without teams reads nothing and waits for nobody.
package teams

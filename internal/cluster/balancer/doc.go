// Package balancer runs package mover on the active controller: for the intent that an
// operator has submitted, and for the automatic mode. On every broker it publishes whether
// the broker accepts new replicas.
//
// It owns the znodes /barnabas_balance and /barnabas_cordoned. [Service.Run] and
// [Service.Publish] each belong to one goroutine of the broker. Requests share only
// ZooKeeper and atomic values with them. backend.mu guards the connections to other
// brokers and is not held over I/O.
//
// Invariants:
//  1. /barnabas_balance exists before the first move starts and until the last throttle
//     is removed, so a new controller finishes or cleans up after its predecessor.
//  2. It is written and deleted only at the version that was read.
//  3. A rejected intent changes nothing.
//  4. A reassignment starts only if the topic's znode has the replicas that it was
//     planned for, because metadata lags.
//  5. An entry leaves the intent once it is reached or its topic is deleted, so it never
//     undoes a later change.
package balancer

// Package topics holds the operations on topics and on the offsets of their partitions.
//
// Invariants:
//
//  1. An operation takes exact names, never a pattern.
//  2. A result has an entry for everything that was asked for. What a broker did not report
//     is an error, never a success or a zero.
package topics

// Package topics holds the operations on topics and on the offsets of their partitions.
//
// Invariants:
//
//  1. An operation takes exact names, never a pattern.
//  2. What a broker did not report is an error or absent, never a success or a zero.
//  3. An operation's goroutines end before it returns.
package topics

// Package console implements the commands that produce and consume records: consume and produce,
// Kafka's console producer and consumers, their formatters, and the performance tests.
//
// # Invariants
//
//  1. Input that a signal or a read error has cut short is never sent.
//  2. A consumer commits or acknowledges a record only after it has written it, or after the command
//     of --exec has exited with status 0 for it.
//  3. A producer stops at its first failure. It calls a line stored only if a broker acknowledged it,
//     and not stored only if the line was never sent or a broker rejected it.
//  4. A commit that no coordinator has confirmed is an error.
//  5. A producer times out when nothing is acknowledged. Time in its own queue counts only against a
//     delivery.timeout.ms that the user has set.
//  6. Without --commit-on-write, a consumer neither commits nor accepts what it writes to a pipe or socket.
//  7. No part of a record becomes part of a command line.
//  8. A cell of CSV stays text unless a schema gives it a type. What could be read in two ways is an error.
//
// Under the names of Kafka's scripts, Kafka's behavior replaces 3, 4 and 6, but a record that fails gives status 1.
package console

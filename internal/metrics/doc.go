// Package metrics serves a broker's metrics and health checks over HTTP.
//
// It does no work between scrapes, and its only counters are the sums by team. A scrape
// reads plain stats from the broker's components and lists them as Kafka's
// MBeans, which package jmx names by the JMX exporter's rules. What Kafka lacks
// is written directly, as barnabas_* series. docs/operate/monitoring.md lists
// all of them.
//
// Service.turn admits one scrape at a time and guards the collector and the
// endpoints' pages. It is a channel because its holder waits, for a bounded time,
// for other brokers. It is not held while a response is sent, and health checks
// never take it. Each endpoint has one goroutine, which Service.Close ends. At most one
// more counts the producers, and outlives its scrape only while a write to a disk hangs.
//
// Invariants:
//  1. A scrape loads an idle log only for the lag of a share group or of a group with members, and
//     does not wait for replication. Only the list of problems may wait for ZooKeeper, for at most 2 s.
//  2. Every value is measured. A Kafka metric without an equivalent is absent.
//  3. Each label value that a client can choose has a limit on its cardinality.
//  4. A port whose rule file restricts access enforces that, or stays closed.
//
// # Consumer lag
//
// A group's coordinator reports its lag. At each scrape it sends one ListOffsets request to
// each leader and waits up to 2 s; without a response it uses its own replica, if it has
// one. Partitions without a commit take two more requests, of up to 0.5 s each. The lag in
// seconds takes one more, of up to 1 s, to the leaders at which records wait (package lag).
package metrics

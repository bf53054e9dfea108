// Package config knows every property of the broker, of its topics and of its
// clients: name, type, default, bounds, what may change while the broker runs,
// and one line on what it does. It reads server.properties, checks it, and
// hands out immutable snapshots.
//
// It reads only server.properties and the sources of config providers, starts no
// goroutine and uses no clock. It rejects unknown topic and client keys, invalid
// values and changes of read-only keys, and reports all problems at once, with
// file and line where there is one.
//
// The definitions are those of Apache Kafka 3.9.1 in ZooKeeper mode
// (KafkaConfig, LogConfig, DynamicConfig, DynamicBrokerConfig), as dumped in
// testdata; what differs on purpose is listed beside the test that compares
// them.
//
// Locks: one, in [Dynamic], over the list of subscribers; it is held while they
// are called, so that all of them see every change, in order.
//
// Invariants:
//  1. A [*Broker] and a [*Topic] never change once made; share them freely.
//  2. Every value in a snapshot has passed its definition's checks; getters
//     parse nothing and cannot fail on input. A getter panics only for a key
//     that no definition has, or a type that the definition has not.
//  3. The precedence of a broker value is Kafka's: the broker's own dynamic
//     value, the cluster-wide dynamic default, server.properties, the default;
//     within each, a key before its synonyms.
//  4. A password leaves only through the getter that asks for it by name: never
//     in Describe, in an error or in a printed snapshot.
//  5. Every property is applied, reported as having no effect, or rejected.
//  6. A reference to a config provider is resolved or is an error.
package config

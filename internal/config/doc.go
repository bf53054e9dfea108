// Package config defines the properties of brokers, topics and clients: name, type,
// default, valid values, update mode and documentation. It reads and validates
// server.properties and provides immutable snapshots.
//
// It reads only server.properties and the sources of config providers, starts no
// goroutine and uses no clock. It rejects unknown topic and client keys, invalid
// values and changes of read-only keys, and reports all errors at once, with file and
// line where available.
//
// The definitions are those of Apache Kafka 3.9.1 in ZooKeeper mode (KafkaConfig,
// LogConfig, DynamicConfig, DynamicBrokerConfig), as dumped in testdata. The test that
// compares them lists the deliberate differences.
//
// The only lock, in [Dynamic], guards the subscribers. It is held while they are
// called, so that each sees every change in order.
//
// Invariants:
//  1. A [*Broker] and a [*Topic] are immutable and safe to share.
//  2. Every value in a snapshot has been validated. Getters do not parse and
//     cannot fail on input; they panic only for an undefined key or the wrong
//     type.
//  3. Broker values have Kafka's precedence: per-broker dynamic, cluster-wide
//     dynamic, server.properties, default. Within a layer, a key precedes its
//     synonyms.
//  4. A password is exposed only by the getter that names it, never by Describe,
//     an error or a printed snapshot.
//  5. Every property is applied, reported as having no effect, or rejected.
//  6. A reference to a config provider is resolved or is an error.
//  7. A static property or a client's change that restricts access is in force, or is an error.
package config

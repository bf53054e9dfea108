// Package quorum tests clusters whose nodes replicate the embedded ZooKeeper, as real
// processes: faults under load, the lifecycle, security, ZooKeeper's clients and
// Kafka's tool. make test-release applies each fault to every node.
package quorum

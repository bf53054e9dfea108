// Package batches tests failovers and crashes of brokers that have enough partitions to batch their
// requests to ZooKeeper.
package batches

// Package administration tests that any node on the embedded ZooKeeper serves administrative requests,
// as a broker of Kafka 4 does, and that a success shows in that node's next response.
package administration

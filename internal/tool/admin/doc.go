// Package admin implements the commands that inspect and change a cluster:
// topics, configs, groups, transactions, elections and reassignments. They are
// ordinary clients of the brokers or, with --zookeeper, of ZooKeeper.
package admin

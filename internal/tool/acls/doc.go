// Package acls implements the command that lists, adds and removes ACLs, through the brokers or
// directly in ZooKeeper.
package acls

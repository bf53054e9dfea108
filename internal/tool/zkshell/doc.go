// Package zkshell implements zookeeper-shell: ZooKeeper's command line client,
// interactive or for a single command.
package zkshell

// Package topic implements topics, get-offsets and delete-records. It parses and prints; the changes
// themselves are in internal/operation/topics, or with --zookeeper in znodes.
package topic

// Package kafka4 compares what Kafka 3.9 lacks with recordings of Kafka 4.4.0: properties,
// ACL operations, features and the responses of the group APIs. make test-release checks the
// recordings against Kafka, and rewrites them with -update.
package kafka4

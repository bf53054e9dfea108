// Package console implements the commands that produce and consume records: consume and produce,
// Kafka's console producer and consumers, their formatters, and the performance tests.
package console

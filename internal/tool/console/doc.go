// Package console implements the commands that produce and consume records: the
// console producer and consumer, their formatters, and the performance tests.
package console

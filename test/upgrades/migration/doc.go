// Package migration runs the commands of docs/operate/migration in a shell, as they are written, on
// clusters with a history. After each leg it compares the records and what the admin API shows.
// The tests that start Kafka brokers belong to make test-release.
package migration

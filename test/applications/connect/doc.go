// Package connect tests "barnabas connectors" and the UI's routes for it on recordings of Kafka Connect.
// Real workers are in test/operations/runbooks.
package connect

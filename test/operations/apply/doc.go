// Package apply holds no code, only tests of the apply and export commands against Barnabas and
// Kafka, and of brokers that get topics and users at startup.
package apply

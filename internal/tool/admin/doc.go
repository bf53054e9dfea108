// Package admin implements the commands that Kafka lacks for running a cluster: its status, the
// moves of replicas, backups, mirrors, schemas and declared files. The web UI shares some of its reports.
package admin

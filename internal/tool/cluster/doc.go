// Package cluster implements the commands on a cluster as a whole: its id, endpoints, API versions,
// features and quorum, and the bundle for a bug report.
package cluster

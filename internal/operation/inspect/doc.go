// Package inspect describes the state of a cluster, its backup and its links, and what a topic waits for.
// The commands status and why print that, and the web UI shows it. It changes nothing, and keeps no state.
package inspect

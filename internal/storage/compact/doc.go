// Package compact holds the state of a log compaction pass that is independent of
// segment files. It does no I/O and takes no locks; each cleaner thread owns its values.
package compact

// Package operation holds the errors and requests that the typed operations in its subdirectories share.
//
// An operation is what a command and the UI both do to a cluster. It takes a context, a client and
// typed arguments, and returns typed results and errors. It parses no flags, prints nothing, and
// keeps no state between calls.
package operation

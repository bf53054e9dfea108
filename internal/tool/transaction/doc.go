// Package transaction implements the command that lists and describes transactions and their producers,
// and finds and aborts hanging ones.
package transaction

// Package lint holds no code, only a test that reads the whole tree: which
// package may import which, that clients do not reach the server, that each
// package has a comment, how long files and functions may be, that decision
// code has no clock and no I/O, that broker properties are read by their name
// and type, and that links to the manual resolve. Each failure says how to fix it.
package lint

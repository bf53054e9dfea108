// Package frozen holds no code, only tests of the commands and the web UI beside a node that is
// frozen, paused or distant.
package frozen

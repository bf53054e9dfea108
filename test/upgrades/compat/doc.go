// Package compat tests this tree against the releases, built from git history (see real.ReleaseAt).
// The data of each opens whole. The interfaces of the previous one keep working, apart from the
// deliberate breaks in breaks_test.go, and a cluster can be upgraded from it under load, and go back.
package compat

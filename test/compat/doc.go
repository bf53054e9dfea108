// Package compat tests this tree against the previous release, built from git history
// (see real.Release): its data opens whole, its interfaces keep working, and a cluster
// can be upgraded from it under load.
package compat

// Package bench holds the longer benchmarks, behind the build tag "bench". "make bench-NAME"
// runs a set and prints its figures; README.md lists the sets. The comparison that
// "make bench" publishes is in the headline directory.
package bench

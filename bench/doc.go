// Package bench holds the longer benchmarks, behind the build tag "bench". "make bench-NAME"
// runs a set and prints its figures; README.md lists the sets. What decides and renders the
// published ratios has no tag, so that "make test" checks it. The comparison that
// "make bench" publishes is in the headline directory.
package bench

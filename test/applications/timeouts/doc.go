// Package timeouts tests that the short timeouts of "barnabas users create" do no harm on a
// cluster that is only slow. Each case must outlast a timeout, so they run in make test-release.
package timeouts

// Package race lets a test repeat only some of its seeds or variants with the race detector.
package race

import "os"

// Sample returns some under the race detector, and all without it or in a soak run.
//
// It is only for tests without a build tag, which CI also runs with all. A test with the
// interop tag may have no run without the detector.
func Sample[T any](all, some T) T {
	if Enabled && os.Getenv("BARNABAS_SOAK") == "" {
		return some
	}
	return all
}

//go:build !race

package race

// Enabled is true if the test was built with the race detector.
const Enabled = false

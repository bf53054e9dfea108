//go:build interop && soak

package safeguards

import "testing"

func TestReplicasRecoverFromAHundredFileFaults(t *testing.T) { runFileFaults(t, 100) }

//go:build interop && soak

package limits

import (
	"testing"
	"time"
)

func TestMixedLoadForTenMinutes(t *testing.T) { runMix(t, 10*time.Minute, 1) }

func TestMixedLoadWithTenTimesTheConnections(t *testing.T) { runMix(t, 2*time.Minute, 10) }

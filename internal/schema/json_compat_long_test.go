//go:build interop

package schema

import (
	"os"
	"testing"
)

//race:off compares many schemas in one goroutine
func TestAValidatorDisprovesNoVerdictOnManyPairs(t *testing.T) {
	pairs := 1500
	if os.Getenv("BARNABAS_SOAK") != "" {
		pairs = 10_000
	}
	t.Run("edits", func(t *testing.T) { disproveEdits(t, pairs) })
	t.Run("unions", func(t *testing.T) { disproveUnions(t, pairs/3) })
}

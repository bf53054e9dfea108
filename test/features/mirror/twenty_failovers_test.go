//go:build interop && release

package mirror

import (
	"fmt"
	"testing"
)

func TestADefaultLinkKeepsTransactionsWholeThroughTwentyFailovers(t *testing.T) {
	t.Parallel()
	for round := range 20 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			t.Parallel()
			failOverAtRandom(t)
		})
	}
}

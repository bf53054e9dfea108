package recovery

import (
	"testing"

	"barnabas/internal/mirror"
	"barnabas/internal/mirror/state"
)

func TestACutMakesUpForGroupsThatCouldNotBeRead(t *testing.T) {
	link := mirror.LinkStatus{Omissions: []state.Omission{state.UnreadGroups}}
	for point, want := range map[pointKind]int{atCut: 0, atLatest: 1} {
		if groups := inexactGroups(link, nil, point); len(groups) != want {
			t.Errorf("at the point %q, the inexact groups are %v", point, groups)
		}
	}
}

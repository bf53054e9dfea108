package recovery

import (
	"testing"

	"barnabas/internal/mirror"
)

func TestACutMakesUpForGroupsThatCouldNotBeRead(t *testing.T) {
	link := mirror.LinkStatus{Omissions: []mirror.Omission{mirror.UnreadGroups}}
	for point, want := range map[pointKind]int{atCut: 0, atLatest: 1} {
		if groups := inexactGroups(link, nil, point); len(groups) != want {
			t.Errorf("at the point %q, the inexact groups are %v", point, groups)
		}
	}
}

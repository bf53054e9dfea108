package api

import (
	"slices"
	"testing"
)

func TestOtherSpellings(t *testing.T) {
	got := otherSpellings("a.b_c", 3)
	if slices.Sort(got); !slices.Equal(got, []string{"a.b.c", "a_b.c", "a_b_c"}) {
		t.Errorf("got %q", got)
	}
	if got := otherSpellings("a.b_c", 2); got != nil {
		t.Errorf("got %q beyond the limit", got)
	}
}

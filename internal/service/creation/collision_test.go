package creation

import (
	"slices"
	"testing"
)

func TestOnlyDotsAndUnderscoresCollide(t *testing.T) {
	if !collide("a.b", "a_b") || collide("a.b", "a.b") || collide("a.b", "a-b") || mayCollide("ab-c") {
		t.Error("'.' and '_' collide, nothing else does")
	}
}

func TestOtherSpellings(t *testing.T) {
	got := otherSpellings("a.b_c", 3)
	if slices.Sort(got); !slices.Equal(got, []string{"a.b.c", "a_b.c", "a_b_c"}) {
		t.Errorf("other spellings of a.b_c = %q, want a.b.c, a_b.c and a_b_c", got)
	}
	if got := otherSpellings("a.b_c", 2); got != nil {
		t.Errorf("got %q beyond the limit", got)
	}
}

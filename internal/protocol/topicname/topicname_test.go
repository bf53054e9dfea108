package topicname

import (
	"strings"
	"testing"
)

func TestTopicNames(t *testing.T) {
	for name, ok := range map[string]bool{
		"a": true, "A.b_c-9": true, strings.Repeat("x", 249): true, "...": true,
		"": false, ".": false, "..": false, strings.Repeat("x", 250): false, "a/b": false, "a b": false, "ä": false, "a\x00": false,
	} {
		if (WhyInvalid(name) == "") != ok || IsLegal(name) != ok {
			t.Errorf("%q: WhyInvalid = %q, IsLegal = %t; want legal: %t", name, WhyInvalid(name), IsLegal(name), ok)
		}
	}
}

func TestLegalCharactersDoNotDependOnLength(t *testing.T) {
	for text, want := range map[string]bool{"": true, "..": true, strings.Repeat("x", 250): true, "a*": false} {
		if got := HasLegalCharacters(text); got != want {
			t.Errorf("HasLegalCharacters(%q) = %t, want %t", text, got, want)
		}
	}
}

func TestOnlyTheCoordinatorsTopicsAreInternal(t *testing.T) {
	for name, want := range map[string]bool{
		"__consumer_offsets":  true,
		"__transaction_state": true,
		"__share_group_state": true,
		"__cluster_metadata":  false,
		"__orders":            false,
		"_schemas":            false,
	} {
		if got := IsInternal(name); got != want {
			t.Errorf("IsInternal(%q) = %t, want %t", name, got, want)
		}
	}
}

func TestIsInternalDoesNotCopyBytes(t *testing.T) {
	long := []byte(strings.Repeat("_", MaxLength))
	internal := []byte(Offsets)
	allocations := testing.AllocsPerRun(10, func() {
		if IsInternal(long) || !IsInternal(internal) {
			t.Error("wrong result for bytes")
		}
	})
	if allocations != 0 {
		t.Errorf("allocations = %v, want 0", allocations)
	}
}

func TestOnlyPeriodsAndUnderscoresCollide(t *testing.T) {
	for name, want := range map[string]bool{"a_b.c": true, "a.b.c": true, "a-b_c": false, "A.b_c": false} {
		if got := CollisionKey(name) == CollisionKey("a.b_c"); got != want {
			t.Errorf("%q collides with a.b_c = %t, want %t", name, got, want)
		}
	}
}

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
		if (WhyInvalid(name) == "") != ok {
			t.Errorf("%q: %q", name, WhyInvalid(name))
		}
	}
}

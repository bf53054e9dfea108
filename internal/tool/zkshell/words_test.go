package zkshell

import (
	"slices"
	"testing"
)

func TestQuotesCountOnlyAtTheStartOfAWord(t *testing.T) {
	for line, want := range map[string][]string{
		`create /cluster/id {"version":"1","id":"X"}`: {"create", "/cluster/id", `{"version":"1","id":"X"}`},
		` set	/a '{"k": "v"}' `:                       {"set", "/a", `{"k": "v"}`},
		`set /a it's`:                                 {"set", "/a", "it's"},
		`set /a "" "b c"d`:                            {"set", "/a", "", "b c", "d"},
		`set /a "b c`:                                 {"set", "/a", "b", "c"},
		` `:                                           nil,
	} {
		if got := splitWords(line); !slices.Equal(got, want) {
			t.Errorf("splitWords(%q) = %q, want %q", line, got, want)
		}
	}
}

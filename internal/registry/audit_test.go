package registry

import (
	"slices"
	"strings"
	"testing"
)

func TestEveryRouteThatChangesAnythingIsAudited(t *testing.T) {
	for _, r := range routes {
		isQuery := slices.Contains([]string{"", "subjects/{subject}"}, r.path) || strings.HasPrefix(r.path, "compatibility/")
		onlyReads := r.method == "GET" || (r.method == "POST" && isQuery)
		if r.changes() == onlyReads {
			t.Errorf("%s /%s: audited = %t, want %t", r.method, r.path, r.changes(), !onlyReads)
		}
	}
}

//go:build interop

package compat

import (
	"fmt"
	"strings"
	"testing"
)

// breaks lists what this tree deliberately breaks in the previous release's interfaces. An entry is the
// beginning of a test's finding. Each needs a step in CHANGELOG.md. A release empties the list.
var breaks = []string{"ui.listen: GET /api/fields:"}

// broken reports that an interface differs from the previous release's. It fails the test unless breaks has that.
func broken(t *testing.T, format string, args ...any) {
	t.Helper()
	finding := fmt.Sprintf(format, args...)
	for _, entry := range breaks {
		if strings.HasPrefix(finding, entry) {
			t.Logf("a deliberate break: %s", finding)
			return
		}
	}
	t.Errorf("%s\nIf that is deliberate, list it in breaks_test.go.", finding)
}

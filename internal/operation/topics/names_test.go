package topics

import (
	"testing"
)

func TestOnlyLegalNamesAreQuoted(t *testing.T) {
	for list, want := range map[string]string{
		"orders.v1":       `orders\.v1`,
		"orders.v1\r":     "orders\\.v1\r",
		"a.b, c.d":        `a\.b, c\.d`,
		"tmp.*,orders.v1": `tmp.*,orders\.v1`,
		`orders\.v1`:      `orders\.v1`,
		"a.b|c.d":         "a.b|c.d",
		"(a,b.c,d),e.f":   `(a,b.c,d),e\.f`,
	} {
		if got := QuoteNames(list); got != want {
			t.Errorf("%q becomes %q, want %q", list, got, want)
		}
	}
}

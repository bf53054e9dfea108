package schema

import (
	"strings"
	"testing"
)

func TestAFilterNamesTheFieldsThatNoRecordHas(t *testing.T) {
	for text, want := range map[string]string{
		"stauts = failed":                "stauts",
		"status = failed and amount > 1": "",
		"status = paid or item.id = 1":   "item.id",
		"key = 7 and value.STATUS = x":   "",
		"level=error":                    "",
		"a = b and some text":            "",
	} {
		f := NewFilter(text, false)
		for _, value := range []string{`{"status":"paid","item":{}}`, `{"amount":2}`, "level=error"} {
			f.Matches(nil, []byte(value))
		}
		if got := strings.Join(f.UnknownFields(), " "); got != want {
			t.Errorf("unknown fields of the filter %s = %q, want %q", text, got, want)
		}
	}
}

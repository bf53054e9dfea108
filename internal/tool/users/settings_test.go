package users

import (
	"strings"
	"testing"

	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"
)

func TestOnlyAGeneratedPasswordIsPrinted(t *testing.T) {
	const password = "s3cret"
	for _, c := range []struct {
		line        string
		json, shown bool
	}{
		{"create app", false, true},
		{"create app", true, true},
		{"create app --password-file f", false, false},
		{"create app --password-file f", true, false},
	} {
		s := &clientSettings{User: "app", Password: password, Mechanism: "SCRAM-SHA-512"}
		if err := s.addBrokers("b:9092", map[string]string{"security.protocol": "SASL_PLAINTEXT"}); err != nil {
			t.Fatal(err)
		}
		if err := s.addRegistry(map[string]string{schema.URLProperty: "http://localhost:8081"}); err != nil {
			t.Fatal(err)
		}
		args, err := Command().Parse(strings.Fields(c.line))
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := s.print(&cli.Call{Args: args, Out: &out, JSON: c.json}, "Created."); err != nil {
			t.Fatal(err)
		}
		text := out.String()
		if strings.Contains(text, password) != c.shown || strings.Contains(text, passwordPlaceholder) == c.shown {
			t.Errorf("%+v prints:\n%s", c, text)
		}
	}
}

package restproxy

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestUnknownParametersAreLoggedOnceAndWithoutValues(t *testing.T) {
	var log strings.Builder
	s := &Server{logger: slog.New(slog.NewTextHandler(&log, nil))}
	for range 3 {
		e, err := s.templateOf(httptest.NewRequest(http.MethodPost, "/?kye=secret&secret&secret2==&user_id=%zz;secret&k%65y=a+b", nil), true)
		if err != nil || string(e.key) != "a b" {
			t.Fatalf("key = %q, %v, want \"a b\"", e.key, err)
		}
	}

	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "[kye user_id]") || strings.Contains(text, "secret") {
		t.Errorf("log = %q, want one line that names kye and user_id, and no secret", text)
	}
}

func TestOnlyTheHeadersOfCloudEventsHaveAWildcard(t *testing.T) {
	var log strings.Builder
	s := &Server{logger: slog.New(slog.NewTextHandler(&log, nil))}
	r := httptest.NewRequest(http.MethodPost, "/?header=ce-*&header=*&header=X-*&header=Auth*&header=CE-*&header=Ce-Id", nil)
	r.Header = http.Header{"Ce-Type": {"t"}, "Ce-Id": {"1"}, "Cert": {"c"}, "X-Api-Key": {"k"}, "Authorization": {"a"}}

	e, err := s.templateOf(r, true)
	if got, want := fmt.Sprintf("%s", e.headers), "[{Ce-Id 1} {ce_id 1} {ce_type t}]"; err != nil || got != want {
		t.Errorf("headers = %s, %v, want %s", got, err, want)
	}
	if !strings.Contains(log.String(), "[* Auth* X-*]") {
		t.Errorf("log = %q, want it to name the other wildcards", log.String())
	}
}

func TestACloudEventGetsTheHeadersOfTheKafkaBinding(t *testing.T) {
	const attributes = `{ce_a Euro € 😀+} {ce_b say "A"} {ce_c 100%} {ce_d %C0%A0}`
	for _, c := range []struct {
		query       string
		isWholeBody bool
		want        string
	}{
		{"header=ce-*", true, attributes + " {content-type text/plain}"},
		{"header=ce-*", false, attributes},
		{"header=ce-*&header=content-type", true, "{content-type text/plain} " + attributes},
		{"header=ce-b", true, `{ce-b "say \"%41\""}`},
	} {
		r := httptest.NewRequest(http.MethodPost, "/?"+c.query, nil)
		r.Header = http.Header{
			"Ce-A": {"Euro%20%E2%82%AC%20%F0%9F%98%80+"}, "Ce-B": {`"say \"%41\""`}, "Ce-C": {"100%"}, "Ce-D": {"%C0%A0"},
			"Content-Type": {"text/plain"},
		}

		e, err := new(Server).templateOf(r, c.isWholeBody)
		if got := fmt.Sprintf("%s", e.headers); err != nil || got != "["+c.want+"]" {
			t.Errorf("headers for %s = %s, %v, want [%s]", c.query, got, err, c.want)
		}
	}
}

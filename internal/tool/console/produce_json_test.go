package console

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/client"
	"barnabas/internal/tool/cli"
)

func readJSONLine(t *testing.T, line string) (*client.Record, error) {
	t.Helper()
	args, err := ProduceCommand().Parse(nil)
	if err != nil {
		t.Fatal(err)
	}
	reader, err := newJSONReader(&cli.Call{Args: args}, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return reader.record("t", line, 7)
}

func TestHeadersMayBeAListOrAnObject(t *testing.T) {
	for headers, want := range map[string]string{
		`[{"key":"b","value":"1"},{"key":"a","valueBase64":"/w=="}]`: `b="1" a="\xff"`,

		`{"b":"1","a":"2","b":"3"}`:       `b="1" a="2" b="3"`,
		`{ "none" : null , "empty": "" }`: `none=null empty=""`,
		`{"n":1e3,"nested":{"a":[true]}}`: `n="1e3" nested="{\"a\":[true]}"`,
		`{"<\u00e9>":"\n","":"x"}`:        `<é>="\n" ="x"`,
		`{"key":"k"}`:                     `key="k"`,
		`{}`:                              ``,
		`[]`:                              ``,
		`null`:                            ``,
	} {
		r, err := readJSONLine(t, `{"value":"v","headers": `+headers+`}`)
		if err != nil {
			t.Errorf("headers %s: %v", headers, err)
			continue
		}

		var pairs []string
		for _, h := range r.Headers {
			if h.Value == nil {
				pairs = append(pairs, h.Key+"=null")
			} else {
				pairs = append(pairs, fmt.Sprintf("%s=%q", h.Key, h.Value))
			}
		}
		if got := strings.Join(pairs, " "); got != want {
			t.Errorf("headers %s are stored as %s, want %s", headers, got, want)
		}
	}
}

func TestALineOfAnotherShapeGetsItsCauseAndItsConversion(t *testing.T) {
	const kcat = `{"topic":"t","partition":0,"offset":0,"tstype":"create","ts":1,"broker":1,"headers":["h","x"],"key":null,"payload":"v"}`
	for line, want := range map[string]string{
		`{`:                             "if the JSON is indented, pipe the input through jq -c '.'",
		`{"key":"k",`:                   "does not end on this line",
		`[`:                             "array, but each record needs its own line; pipe the input through jq -c '.[]'",
		` [{"value":"v"}]`:              "jq -c '.[]'",
		`{"value":"a"}{"value":"b"}`:    "jq -c '.'",
		kcat:                            "kcat -J; pipe the input through jq -c '{key, value: .payload,",
		`{"records":[{"value":"v"}]}`:   "jq -c '.records[]'",
		`{"id":1,"status":"paid"}`:      `(unknown field "id"); to send each line as a value, leave out --input json`,
		`{"value":"v","id":1}`:          `unknown field "id"; to keep only the key, the value and the headers, pipe`,
		`hello`:                         "leave out --input json",
		`42`:                            "leave out --input json",
		`{'value':'v'}`:                 "not valid JSON",
		`{"value":"v","partition":"0"}`: `"partition" must be a whole number`,
		`{"value":"v","topic":1}`:       `"topic" cannot be a JSON number`,
		`{"valueBase64":1}`:             `"valueBase64" cannot be a JSON number`,
		`{"valueBase64":"?"}`:           "is not base64",

		`{"value":"v","timestamp":"2026-01-02"}`:                   "milliseconds since 1970",
		`{"value":"v","headers":["h=x"]}`:                          `"headers" must be {"NAME":"VALUE"} or`,
		`{"value":"v","headers":"h=x"}`:                            `"headers" must be`,
		`{"value":"v","headers":[{"name":"h","value":"x"}]}`:       `"headers" must be`,
		`{"value":"v","headers":{"key":"h","value":"x"}}`:          "write them as a list",
		`{"value":"v","headers":{"value":"x","key":"h"}}`:          "write them as a list",
		`{"value":"v","headers":{"key":"h","valueBase64":"eA=="}}`: "write them as a list",
	} {
		_, err := readJSONLine(t, line)
		if err == nil || !strings.HasPrefix(err.Error(), "Line 7 of the input: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error = %v, want line 7 and %q", line, err, want)
		}
	}
}

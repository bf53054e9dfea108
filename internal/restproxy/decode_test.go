package restproxy

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

func decodeAs(f format, body string) ([]entry, error) {
	d := decoder{format: f, partition: anyPartition, admit: func(int64) error { return nil }}
	return d.decode([]byte(body))
}

func show(b []byte) string {
	if b == nil {
		return "<null>"
	}
	return string(b)
}

func TestKeysAndValuesKeepTheirText(t *testing.T) {
	for _, c := range []struct {
		format             format
		record, key, value string
	}{
		{formatJSON, `{}`, "<null>", "<null>"},
		{formatJSON, `{"key":null,"value":null}`, "<null>", "<null>"},
		{formatJSON, `{"value": [10.10, 1e3, 9007199254740993]}`, "<null>", `[10.10,1e3,9007199254740993]`},
		{formatJSON, `{"key":"\u00e9\/","value":"\u00e9\/ <"}`, `"é/"`, `"\u00e9\/ <"`},
		{formatJSON, `{"key":{"\u0061":["\u2028\u000a\u001f\\\""]}}`, "{\"a\":[\"\u2028" + `\n\u001F\\\""]}`, "<null>"},
		{formatJSON, `{"\u006bey":"a,]}\\","value":{"value":[{},[]]}}`, `"a,]}\\"`, `{"value":[{},[]]}`},
		{formatText, `{"key":"","value":"a\n\ud83d\ude00\ufffd"}`, "", "a\n😀\ufffd"},
		{formatBinary, `{"key":"","value":"YQ"}`, "", "a"},
		{formatBinary, `{"key":"YQ==\n","value":"YW\nJj"}`, "a", "abc"},
	} {
		entries, err := decodeAs(c.format, `{"value_schema":null, "records":[`+c.record+`]}`)
		if err != nil || len(entries) != 1 {
			t.Errorf("%s gave %d records and the error %v, want one record", c.record, len(entries), err)
			continue
		}
		if key, value := show(entries[0].key), show(entries[0].value); key != c.key || value != c.value {
			t.Errorf("key and value of %s = %q and %q, want %q and %q", c.record, key, value, c.key, c.value)
		}
	}
}

func TestBadBodiesNameTheRecordAndTheCause(t *testing.T) {
	second := func(record string) string { return `{"records":[{},` + record + `]}` }
	headers := `{"headers":[` + strings.Repeat(`{"key":""},`, maxHeaders) + `{"key":""}]}`
	for _, c := range []struct {
		format  format
		body    string
		status  int
		message string
	}{
		{formatJSON, ``, 400, "invalid JSON"},
		{formatJSON, `{"records":[]}}`, 400, "invalid JSON"},
		{formatJSON, second(`{"value":tru}`), 400, "records[1]: invalid JSON"},
		{formatJSON, `[]`, 422, "expected a JSON object"},
		{formatJSON, `{}`, 422, "records must be an array"},
		{formatJSON, `{"records":[{}],"records":[]}`, 422, `"records" appears twice`},
		{formatJSON, `{"records":[],"value_schema_id":7}`, 422, "value_schema_id must be null"},
		{formatJSON, second(`null`), 422, "records[1]: expected a JSON object"},
		{formatJSON, second(`{"Value":1}`), 422, `records[1]: unknown field "Value"`},
		{formatJSON, second(`{"value":1,"value":2}`), 422, `records[1]: the field "value" appears twice`},
		{formatJSON, second("{\"value\":\"\xff\"}"), 422, "records[1]: invalid UTF-8"},
		{formatJSON, second(`{"partition":-1}`), 422, "records[1]: partition: expected a whole number"},
		{formatJSON, second(`{"partition":4294967296}`), 422, "records[1]: partition: expected a whole number"},
		{formatJSON, second(`{"timestamp":1.5}`), 422, "records[1]: timestamp: expected a whole number"},
		{formatJSON, second(`{"headers":{"a":"b"}}`), 422, "records[1]: headers: expected"},
		{formatJSON, second(`{"headers":[{"value":""}]}`), 422, "records[1]: headers[0]: key: expected a string"},
		{formatJSON, second(`{"headers":[{"key":"a","value":"?"}]}`), 422, "records[1]: headers[0]: value: illegal base64"},
		{formatText, second(`{"key":7}`), 422, "records[1]: key: expected a string"},
		{formatText, second(`{"value":"\ud83d"}`), 422, "records[1]: value: the string has half of a surrogate pair"},
		{formatBinary, second(`{"value":"a b"}`), 422, "records[1]: value: illegal base64"},
		{formatJSON, `{"records":[` + strings.Repeat(`{},`, maxRecords) + `{}]}`, 413, "100001 records"},
		{formatJSON, second(headers), 413, "200000 headers"},
	} {
		entries, err := decodeAs(c.format, c.body)
		if err == nil || entries != nil {
			t.Errorf("%.80s gave %d records and the error %v, want only an error", c.body, len(entries), err)
			continue
		}
		if f := explain(err); f.status() != c.status || !strings.Contains(f.message, c.message) {
			t.Errorf("%.80s gave %d %q, want %d with %q", c.body, f.status(), f.message, c.status, c.message)
		}
	}
}

func TestARecordCannotContradictThePathsPartition(t *testing.T) {
	d := decoder{partition: 3, admit: func(int64) error { return nil }}
	_, err := d.decode([]byte(`{"records":[{},{"partition":3},{"partition":4}]}`))
	if want := "records[2]: partition: 4 differs"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error = %v, want %q", err, want)
	}
}

func TestRawRecordsGetNamedHeadersButNoCredentials(t *testing.T) {
	sent := http.Header{"X-Event": {"a", "b"}, "X-Other": {"c"}, "Authorization": {"secret"}, "Cookie": {"secret"}}
	e, err := newTemplate(url.Values{"key": {""}, "header": {"x-event", "X-Absent", "X-Event"}}, sent)
	if got, want := fmt.Sprintf("%q %s", show(e.key), e.headers), `"" [{x-event a} {x-event b}]`; err != nil || got != want {
		t.Errorf("key and headers = %s (%v), want %s", got, err, want)
	}

	for _, name := range []string{"authorization", "Proxy-Authorization", "COOKIE", "X-Event,X-Other"} {
		if _, err := newTemplate(url.Values{"header": {name}}, sent); err == nil {
			t.Errorf("header=%s was accepted, want an error", name)
		}
	}
}

// FuzzDecode compares the decoder with encoding/json.
func FuzzDecode(f *testing.F) {
	f.Add(uint8(formatJSON), `{"records":[{"key":{"\u0061":"\\\""},"value":[1.10, {"a":"]}"}],"partition":1,"timestamp":2}]}`)
	f.Add(uint8(formatBinary), `{"key_schema":null,"records":[{"key":"YQ","value":"YWJj","headers":[{"key":"h","value":"MQ=="}]},{}]}`)
	f.Add(uint8(formatText), `{"records":[{"key":"\ud83d\ude00","value":"a\\"},{"value":null}]}`)
	f.Add(uint8(formatText), `{"a":[],"records":[{"val`)

	f.Fuzz(func(t *testing.T, formatNumber uint8, body string) {
		format := format(formatNumber % 3)
		entries, err := decodeAs(format, body)
		if err != nil {
			status := explain(err).status()
			if status/100 != 4 || entries != nil || (status == http.StatusBadRequest) == json.Valid([]byte(body)) {
				t.Fatalf("got %d records and %d %q; want no records and a 4xx, which is 400 just for invalid JSON", len(entries), status, err)
			}
			return
		}

		var want struct {
			Records []struct {
				Key, Value json.RawMessage
				Partition  *int32
				Headers    []json.RawMessage
			}
		}
		if err := json.Unmarshal([]byte(body), &want); err != nil || len(entries) != len(want.Records) {
			t.Fatalf("decoded %d records, want %d (%v)", len(entries), len(want.Records), err)
		}

		for i, r := range want.Records {
			e := entries[i]
			if wanted := referenceBytes(t, format, r.Value); !reflect.DeepEqual(e.value, wanted) {
				t.Errorf("value %d = %q, want %q", i, show(e.value), show(wanted))
			}
			wanted := referenceBytes(t, format, r.Key)
			if !reflect.DeepEqual(e.key, wanted) && (format != formatJSON || !sameJSON(e.key, wanted)) {
				t.Errorf("key %d = %q, want %q", i, show(e.key), show(wanted))
			}
			if len(e.headers) != len(r.Headers) || r.Partition != nil && e.partition != *r.Partition {
				t.Errorf("record %d has partition %d and %d headers, want those of %+v", i, e.partition, len(e.headers), r)
			}
		}
	})
}

func referenceBytes(t *testing.T, f format, raw json.RawMessage) []byte {
	if raw == nil || string(raw) == "null" {
		return nil
	}

	var compact bytes.Buffer
	var text string
	var decoded []byte
	var err error
	if f == formatJSON {
		err = json.Compact(&compact, raw)
		decoded = compact.Bytes()
	} else if err = json.Unmarshal(raw, &text); f == formatText {
		decoded = []byte(text)
	} else if err == nil {
		decoded, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=\r\n"))
	}

	if err != nil || !utf8.Valid(raw) {
		t.Fatalf("%q was accepted, want an error (%v)", raw, err)
	}
	return append([]byte{}, decoded...)
}

func sameJSON(a, b []byte) bool {
	parse := func(text []byte) (value any) {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if err := d.Decode(&value); err != nil {
			return err
		}
		return value
	}
	return reflect.DeepEqual(parse(a), parse(b))
}

func BenchmarkDecode(b *testing.B) {
	record := `{"value":"` + strings.Repeat("x", 1022) + `"}`
	body := `{"records":[` + strings.Repeat(record+",", 99) + record + `]}`
	b.SetBytes(int64(len(body)))
	for b.Loop() {
		if _, err := decodeAs(formatJSON, body); err != nil {
			b.Fatal(err)
		}
	}
}

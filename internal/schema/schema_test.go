package schema

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"unicode/utf16"
)

func load(t *testing.T, name, text string) (*Schema, error) {
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(file)
}

func mustLoad(t *testing.T, name, text string) *Schema {
	t.Helper()
	s, err := load(t, name, text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func show(d Decoded) string {
	if d.Err != nil {
		return "error: " + d.Err.Error()
	}
	return string(d.Text)
}

const (
	avroOrder = `{"type":"record","name":"Order",
"fields":[{"name":"id","type":"long"},{"name":"who","type":["null","string"]},
{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}]}`
	protoOrder = `syntax = "proto3"; // Zoë
import "google/protobuf/timestamp.proto"; import "confluent/meta.proto";
message Order { option (confluent.message_meta) = {doc: "x"};
  enum State { option allow_alias = true; NEW = 0; FRESH = 0; }
  int64 order_id = 1; map<string, int32> counts = 2; State state = 3; optional google.protobuf.Timestamp at = 4; }`
)

// The payloads are written by hand from the formats' specifications.
func TestLocalSchemasAsEditorsSaveThem(t *testing.T) {
	for _, c := range []struct{ file, schema, payload, text string }{
		{"a.avsc", avroOrder, "0202085a6fc3ab0404d2", `{"id":1,"who":"Zoë","price":12.34}`},
		{"a.proto", protoOrder, "080112050a0161100222020801", `{"order_id":"1","counts":{"a":2},"state":"NEW","at":"1970-01-01T00:00:01Z"}`},
		{"a.JSON", "{\"type\":\"object\",\n\"required\":[\"a\"]}", "7b2261223a317d", `{"a":1}`},
	} {
		wide := []byte{0xff, 0xfe}
		for _, unit := range utf16.Encode([]rune(c.schema)) {
			wide = binary.LittleEndian.AppendUint16(wide, unit)
		}
		for _, saved := range []string{c.schema, "\ufeff" + strings.ReplaceAll(c.schema, "\n", "\r\n"), strings.ReplaceAll(c.schema, "\n", "\r"), string(wide)} {
			d := Decoder{Local: mustLoad(t, c.file, saved)}
			payload, _ := hex.DecodeString(c.payload)
			if got := show(d.Decode(t.Context(), payload, nil)); got != c.text {
				t.Errorf("%s decodes to %s, want %s", c.file, got, c.text)
			}
			if got, err := d.Local.Encode([]byte(c.text)); err != nil || hex.EncodeToString(got) != c.payload {
				t.Errorf("%s encodes to %x, want %s: %v", c.file, got, c.payload, err)
			}
			for _, bad := range [][]byte{payload[:len(payload)-1], append(payload, 0x78)} {
				if got := d.Decode(t.Context(), bad, nil); got.Err == nil || got.Text != nil {
					t.Errorf("%s: %x decodes to %s", c.file, bad, got.Text)
				}
			}
			for _, bad := range []string{`{"other":1}`, c.text + "x", ""} {
				if _, err := d.Local.Encode([]byte(bad)); err == nil {
					t.Errorf("%s encodes %q", c.file, bad)
				}
			}
		}
	}
}

func TestInvalidSchemaFilesNameTheCause(t *testing.T) {
	for _, c := range [][3]string{
		{"a.txt", avroOrder, ".avsc"},
		{"a.json", avroOrder, "this is an Avro schema"},
		{"a.json", "{\n\"const\":\"Zo\xeb\"}", "line 2 is not UTF-8"},
		{"a.avsc", avroOrder[:40], "line 2: invalid JSON"},
		{"a.avsc", "/* a\n */ // b\n\"//\"", `unknown`},
		{"a.proto", "", "defines no message"},
		{"a.proto", "syntax = \"proto3\";\nmessage {", "schema:2:"},
		{"a.proto", `syntax = "proto3"; import "../secret.proto";`, "not among the schema's references"},
		{"a.proto", `syntax = "proto3"; import "a.proto";`, "cycle"},
		{"a.proto", `syntax = "proto3"; message A { Missing m = 1; }`, "Missing"},
	} {
		if _, err := load(t, c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("loading %s with %q: error = %v, want %q", c[0], c[1], err, c[2])
		}
	}
}

func TestDecodingWithoutASchema(t *testing.T) {
	for _, c := range [][3]string{
		{"", "\x00\x00\x00\x00\x07{\"a\":1}", `{"a":1}`},
		{"", "\x00\x00\x00\x00\x07\x02", "error: no schema registry is configured"},
		{"", "\x00\x00\x00\x00\x00\x00\x00\x09", ""},
		{"integer", "\xff\xff\xff\xfe", "-2"},
		{"integer", "\x00\x00\x00\x01\x00\x00\x00\x00", "4294967296"},
		{"integer", "abc", "error: it has 3 bytes, not 1, 2, 4 or 8"},
		{"uuid", "0123456789abcdef", "30313233-3435-3637-3839-616263646566"},
		{"text", "\xff", "error: it is not UTF-8"},
	} {
		if got := show((&Decoder{Format: c[0]}).Decode(t.Context(), []byte(c[1]), nil)); got != c[2] {
			t.Errorf("%q as %q: %s, want %s", c[1], c[0], got, c[2])
		}
	}
}

func TestRegistryOverTLSWithCredentials(t *testing.T) {
	var requests, redirected atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		switch user, password, _ := r.BasicAuth(); {
		case user != "me" || password != "se:cret":
			http.Error(w, `{"error_code":401}`, http.StatusUnauthorized)
		case r.URL.Path == "/schemas/ids/4":
			http.Error(w, `{"error_code":40301}`, http.StatusForbidden)
		case r.URL.Path == "/schemas/ids/1", r.URL.Path == "/schemas/guids/30313233-3435-3637-3839-616263646566":
			fmt.Fprint(w, `{"schema":"{\"type\":\"array\",\"items\":\"E\"}","references":[{"name":"E","subject":"e","version":2}]}`)
		case r.URL.Path == "/subjects/e/versions/2":
			fmt.Fprint(w, `{"schema":"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\"]}"}`)
		case r.URL.Path == "/schemas/ids/3":
			http.Redirect(w, r, "/elsewhere", http.StatusFound)
		case r.URL.Path == "/elsewhere":
			redirected.Add(1)
		default:
			http.Error(w, `{"error_code":40403,"message":"Schema not found"}`, http.StatusNotFound)
		}
	}))
	defer server.Close()
	trusted := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	decoder := func(credentials, trusted string) *Decoder {
		r, err := NewRegistry(map[string]string{URLProperty: server.URL, "basic.auth.user.info": credentials,
			"schema.registry.ssl.truststore.type": "PEM", "schema.registry.ssl.truststore.certificates": trusted})
		if err != nil {
			t.Fatal(err)
		}
		return &Decoder{Registry: r}
	}
	check := func(d *Decoder, id byte, want string) {
		t.Helper()
		if got := show(d.Decode(t.Context(), []byte{0, 0, 0, 0, id, 2, 0, 0}, nil)); !strings.Contains(got, want) {
			t.Errorf("schema %d: %s, want %s", id, got, want)
		}
	}
	d := decoder("me:se:cret", trusted)
	for range 3 {
		check(d, 2, "status 404: Schema not found")
		check(d, 1, `["A"]`)
	}
	if requests.Load() != 3 {
		t.Errorf("%d requests for two ids and a reference", requests.Load())
	}
	check(d, 4, "status 403") // which concerns no other schema
	for header, want := range map[string]string{"\x010123456789abcdef": `["A"]`, "\x00\x00\x00\x00\x01": `["A"]`, "\x01": "error: its schema id header is invalid"} {
		if got := show(d.Decode(t.Context(), []byte{2, 0, 0}, []byte(header))); got != want {
			t.Errorf("header %q: %s, want %s", header, got, want)
		}
	}
	d.Local = mustLoad(t, "a.avsc", `{"type":"fixed","name":"F","size":8}`)
	check(d, 2, `"\u0000`) // the registry has no schema 2, so the payload is bare
	if check(d, 3, "redirects are not followed"); redirected.Load() > 0 {
		t.Error("a redirect was followed")
	}
	check(decoder("me:wrong", trusted), 1, "check basic.auth.user.info")
	check(decoder("me:se:cret", ""), 1, "certificate")
}

func TestFiltersNeverOrderNumbersOrTimesAsText(t *testing.T) {
	const value = `{"amount":92,"id":"92","either":{"long":92},"at":"2026-03-01T09:00:00.000Z"}`
	for _, c := range []struct {
		filter        string
		matches, note bool
	}{
		{"amount > 1,000", false, true}, {"id > 1,000", false, true}, {"amount > $10", false, true}, {"amount < 9k", false, true},
		{"amount = 92,0", false, true}, {`amount > "1000"`, false, false}, {`amount < "1000"`, true, false}, {"amount != null", true, false},
		{"either > 9", true, false}, {`id = "92"`, true, false}, {`at > "2026-03-01 09:30:00"`, false, false},
		{`at > "2026-03-01 08:30"`, true, false}, {"at = 2026-03-01T10:00:00+01:00", true, false}, {"at > 2026-03-01", true, false},
		{"at = 2026-03-01", true, false}, {"at <= 2026-03-01", true, false}, {"at != 2026-03-01", false, false}, {"at = 2026-03-02", false, false},
		{`at = "2026-03-01T10:00+01:00[Europe/Paris]"`, true, false},
	} {
		f := NewFilter(c.filter, false)
		if got := f.Matches(nil, []byte(value)); got != c.matches || (f.Note() != "") != c.note {
			t.Errorf("filter %s: matches = %t, note = %q; want %t, and a note: %t", c.filter, got, f.Note(), c.matches, c.note)
		}
	}
}

func TestFilters(t *testing.T) {
	const key, value = `{"region":"EU"}`, `{"name":"Zo\u00eb Smith","amount":120.5,"id":"9007199254740993","items":[{"n":1},{"n":7}],"paid":true,"note":null,"q":"a=b","shop.Paid":{"n":2}}`
	for filter, want := range map[string]bool{
		"zoë": true, "ZOË SMITH": true, "absent": false, "a=b": true,
		"amount > 100": true, "amount>120.5": false, "amount >= 120.50": true, "amount < 99": false, "value.amount != 1": true,
		"id = 9007199254740993": true, "id = 9007199254740992": false, "items.n = 7": true, "items.n > 7": false,
		`name = "zoë smith" and key.region = eu`: true, "paid = true AND amount < 1": false, "note = null": true,
		"missing != 1": false, "name > 5": false, "amount > 100 or": false, "shop.Paid.n = 2": true,
		"amount < 1 or paid = true": true, "paid = true or amount < 1 and id = 0": true, "amount < 1 || paid = true and id = 0": false,
	} {
		if got := NewFilter(filter, false).Matches([]byte(key), []byte(value)); got != want {
			t.Errorf("filter %s: matches = %t, want %t", filter, got, want)
		}
	}
	for filter, want := range map[string]bool{"Zoë": true, "zoë": false, "key.region = eu": false} {
		if got := NewFilter(filter, true).Matches([]byte(key), []byte(value)); got != want {
			t.Errorf("%s, matching case: %t", filter, got)
		}
	}
}

func TestATextFieldEqualsOnlyTheSameText(t *testing.T) {
	texts := []string{"01234", "1234", "001234", "1234.0", "1.234e3", "+1234"}
	for _, stored := range texts {
		for _, sought := range texts {
			for _, field := range []string{"zip", "key"} {
				for operator, want := range map[string]bool{" = ": stored == sought, " != ": stored != sought, " >= ": true} {
					filter := field + operator + sought
					if got := NewFilter(filter, false).Matches([]byte(stored), []byte(`{"zip":"`+stored+`"}`)); got != want {
						t.Errorf("filter %s on the text %s: matches = %t, want %t", filter, stored, got, want)
					}
				}
			}
		}
	}
}

func TestAValueThatIsABareNumberEqualsItsOtherSpellings(t *testing.T) {
	spellings := []string{"20", "20.0", "2e1"}
	for _, stored := range spellings {
		for _, sought := range spellings {
			for filter, want := range map[string]bool{"value = " + sought: true, "value != " + sought: false} {
				if got := NewFilter(filter, false).Matches(nil, []byte(stored)); got != want {
					t.Errorf("filter %s on the value %s: matches = %t, want %t", filter, stored, got, want)
				}
			}
		}
	}
}

func TestAServerErrorLeadsToTheNextAddress(t *testing.T) {
	serving := func(status int, body string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }))
		t.Cleanup(server.Close)
		return server.URL
	}
	failing := serving(http.StatusInternalServerError, `{"message":"cut off"}`)
	working := serving(http.StatusOK, `{"schema":"\"int\""}`)

	for addresses, want := range map[string]string{failing + "," + working: "", failing: "cut off"} {
		r, err := NewRegistry(map[string]string{URLProperty: addresses})
		if err == nil {
			_, err = r.ByID(t.Context(), 1, "t-value")
		}
		expectError(t, addresses, err, want)
	}
}

//go:build interop

package schema

import (
	"encoding/binary"
	"strings"
	"testing"
)

// These tests work up to a limit, which takes about a second each.

//race:off works through large inputs in one goroutine
func TestSchemasOfTenThousandFieldsAreAccepted(t *testing.T) {
	for format, text := range map[Format]string{
		Avro:     avroRecord("R", numbered(1e4, `{"name":"f%d","type":["null","string"],"default":null,"doc":"%d"}`, ",")),
		Protobuf: "message M {" + numbered(1e4, "optional string f%d = %d; // a comment\n", "") + "}",
		JSON: `{"properties":{` + numbered(1e4, `"f%d":{"type":"string","title":"%d"}`, ",") +
			`},"required":[` + numbered(1e4, `"f%[1]d"`, ",") + `]}`,
	} {
		var p *Parsed
		allocates(t, string(format), 64, func() { p = mustParse(t, format, text) })
		if found := Incompatibilities(p, mustParse(t, format, p.Normalized())); found != nil {
			t.Errorf("%s: incompatibilities with the normalized form = %q, want none", format, found)
		}
	}
}

//race:off works through large inputs in one goroutine
func TestDecodingIsBounded(t *testing.T) {
	nested := []byte{}
	for range 2 * maxDepth {
		nested = append(binary.AppendUvarint([]byte{10}, uint64(len(nested))), nested...)
	}
	long := strings.Repeat("n", 10000)
	for _, c := range []struct {
		file, schema string
		payload      []byte
	}{
		{"nulls.avsc", `{"type":"array","items":"null"}`, append(binary.AppendVarint(nil, 1<<40), 0)},
		{"names.avsc", `{"type":"array","items":{"type":"record","name":"R","fields":[{"name":"` + long + `","type":"int"}]}}`,
			append(binary.AppendVarint(nil, 5000), make([]byte, 5001)...)},
		{"symbols.avsc", `{"type":"array","items":{"type":"enum","name":"E","symbols":["` + long + `"]}}`,
			append(binary.AppendVarint(nil, 5000), make([]byte, 5001)...)},
		{"deep.avsc", `{"type":"record","name":"R","fields":[{"name":"r","type":["null","R"]}]}`, []byte(strings.Repeat("\x02", 500000) + "\x00")},
		{"deep.proto", `syntax = "proto3"; message M { M m = 1; }`, nested},
		{"names.proto", `syntax = "proto3"; message M { repeated M m = 1; int32 ` + long[:900] + ` = 2; }`, []byte(strings.Repeat("\x0a\x00", 50000))},
		{"symbols.proto", `syntax = "proto3"; message M { repeated E e = 1; } enum E { ` + long[:900] + ` = 0; }`, []byte(strings.Repeat("\x08\x00", 50000))},
		{"large.json", `{}`, []byte(`"` + strings.Repeat("x", maxPayload) + `"`)},
	} {
		if got := (&Decoder{Local: mustLoad(t, c.file, c.schema)}).Decode(t.Context(), c.payload, nil); got.Err == nil {
			t.Errorf("%s decodes to %d bytes", c.file, len(got.Text))
		}
	}
}

//race:off works through large inputs in one goroutine
func TestEncodingIsBounded(t *testing.T) {
	both := `[` + avroRecord("A", `{"name":"x","type":["A",`+avroRecord("B", `{"name":"x","type":["A","B"]}`)+`]}`) + `,"B"]`
	for _, c := range [][4]string{
		{"a.avsc", doublingDefaults(40), `{}`, "steps"},
		{"a.avsc", both, strings.Repeat(`{"x":`, 50) + "1" + strings.Repeat("}", 50), "steps"},
		{"a.json", `{"$ref":"#"}`, `1`, "cycle"},
		{"a.json", `{"$ref":"#/$defs/1","$defs":{"41":{},` + numbered(40, `"%d":{"allOf":[{"$ref":"#/$defs/%d"},{"$ref":"#/$defs/%[2]d"}]}`, ",") + `}}`, `1`, "steps"},
		{"a.json", `{"pattern":"` + strings.Repeat("a{1000}", 2000) + `"}`, `"a"`, "steps"},
		{"a.proto", `message M { repeated M m = 1; }`, `{"m":[` + strings.Repeat("{},", 1e5) + `{}]}`, "messages"},
	} {
		if _, err := mustLoad(t, c[0], c[1]).Encode([]byte(c[2])); err == nil || !strings.Contains(err.Error(), c[3]) {
			t.Errorf("encoding with %.60s: error = %.200v, want %q", c[1], err, c[3])
		}
	}
}

//race:off works through large inputs in one goroutine
func TestComparingIsBounded(t *testing.T) {
	choices := mustParse(t, JSON, `{"allOf":[`+numbered(40, `{"anyOf":[{"maximum":%d},{"maximum":%d}]}`, ",")+`]}`)
	if found := Incompatibilities(mustParse(t, JSON, `{"minimum":0}`), choices); len(found) != 1 || !strings.Contains(found[0], "steps") {
		t.Errorf("incompatibilities = %q, want only one on the limit of steps", found)
	}
	if found := Incompatibilities(choices, choices); found != nil {
		t.Errorf("incompatibilities with itself = %q, want none", found)
	}
	labels := func(n int) *Parsed {
		return mustParse(t, JSON, `{"oneOf":[`+numbered(n, `{"const":%d,"title":"%d"}`, ",")+`]}`)
	}
	if found := Incompatibilities(labels(3001), labels(3000)); found != nil {
		t.Errorf("a further branch: %q", found)
	}
}

package schema

import (
	"encoding/binary"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// roundTrip checks both directions of a payload, which is written by hand from the format's specification.
func roundTrip(t *testing.T, file, schema, payload, text string) {
	t.Helper()
	s, err := load(t, file, schema)
	if err != nil {
		t.Errorf("loading the schema %s failed: %v", schema, err)
		return
	}
	data, _ := hex.DecodeString(payload)
	if got, _, err := s.decode(data, nil); string(got) != text {
		t.Errorf("%s\n%s decodes to %s, want %s: %v", schema, payload, got, text, err)
	}
	if got, err := s.Encode([]byte(text)); err != nil || hex.EncodeToString(got) != payload {
		t.Errorf("%s\n%s encodes to %x, want %s: %v", schema, text, got, payload, err)
	}
}

func TestAvroValues(t *testing.T) {
	record := func(name, fields string) string {
		return `{"type":"record","name":"` + name + `","fields":[` + fields + `]}`
	}
	logical := func(base, name string) string { return `{"type":"` + base + `","logicalType":"` + name + `"}` }
	const id, note = `{"name":"id","type":"int"}`, `{"name":"note","type":"string"}`
	events := `[` + record("shop.Made", id) + `,` + record("shop.Paid", id) + `,` + record("shop.Noted", id+","+note) + `]`
	for _, c := range [][3]string{
		{events, "0202", `{"shop.Paid":{"id":1}}`},
		{events, "04020278", `{"shop.Noted":{"id":1,"note":"x"}}`},
		{record("R", `{"name":"e","type":{"type":"array","items":`+events+`}}`), "02020200", `{"e":[{"shop.Paid":{"id":1}}]}`},
		{`["null",` + record("R", note+","+id) + `]`, "02023c02", `{"note":"<","id":1}`},
		{`["null",{"type":"map","values":"int"}]`, "020202610200", `{"a":1}`},
		{`["null","long"]`, "02feffffffffffffffff01", `9223372036854775807`},
		{`"null"`, "", `null`},
		{`"bytes"`, "0600ff41", `"\u0000\u00ffA"`},
		{`{"type":"fixed","name":"F","size":1}`, "80", `"\u0080"`},
		{`"float"`, "cdcccc3d", `0.1`},
		{`"double"`, "000000000000f0ff", `"-Infinity"`},
		{logical("int", "date"), "01", `"1969-12-31"`},
		{logical("int", "date"), "feffffff0f", `2147483647`},
		{logical("int", "time-millis"), "d00f", `"00:00:01.000"`},
		{logical("long", "time-micros"), "01", `-1`},
		{logical("long", "timestamp-millis"), "01", `"1969-12-31T23:59:59.999Z"`},
		{logical("long", "timestamp-millis"), "d20f", `"1970-01-01T00:00:01.001Z"`},
		{logical("long", "timestamp-micros"), "feffffffffffffffff01", `9223372036854775807`},
		{logical("long", "timestamp-nanos"), "02", `"1970-01-01T00:00:00.000000001Z"`},
		{`["null",` + logical("long", "timestamp-micros") + `]`, "0200", `"1970-01-01T00:00:00.000000Z"`},
		{logical("long", "local-timestamp-millis"), "02", `"1970-01-01T00:00:00.001"`},
		{logical("long", "unheard-of"), "02", `1`},
		{logical("string", "date"), "0278", `"x"`},
		{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, "000102030405060708090a0b0c0d0e0f", `"00010203-0405-0607-0809-0a0b0c0d0e0f"`},
		{`["null",{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}]`, "0202f6", `-0.10`},
		{`{"type":"fixed","name":"D","size":2,"logicalType":"decimal","precision":4}`, "0100", `256`},
		{logical("bytes", "big-decimal"), "06020f02", `1.5`},
		// Registries accept these, and the specification says to ignore an invalid logical type.
		{`{"type":"bytes","logicalType":"decimal","precision":1,"scale":2}`, "0241", `"A"`},
		{record("R", `{"name":"a","type":"string","default":null},{"name":"b","type":["null","int"],"default":"null"}`), "027800", `{"a":"x","b":null}`},
	} {
		roundTrip(t, "a.avsc", c[0], c[1], c[2])
	}
}

func TestProtobufValues(t *testing.T) {
	for _, c := range [][3]string{
		{`import "google/type/date.proto"; import "google/type/money.proto"; message M { google.type.Date d = 1; google.type.Money m = 2; }`,
			"0a02180312021005", `{"d":{"year":0,"month":0,"day":3},"m":{"currency_code":"","units":"5","nanos":0}}`},
		// This is how a registry prints the maps of a schema that was registered as a descriptor.
		{`message M { repeated .M.TagsEntry tags = 1; message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } }`,
			"0a050a01611002", `{"tags":{"a":2}}`},
		{`message M { uint64 u = 1; oneof o { string s = 2; int32 i = 3; } }`, "08ffffffffffffffffff011800", `{"u":"18446744073709551615","i":0}`},
		{`message M {}`, "", `{}`},
		{`import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; } message N { int32 n = 1; }`,
			"0a090a03782f4e12020801", `{"a":{"@type":"x/N","n":1}}`},
	} {
		roundTrip(t, "a.proto", `syntax = "proto3"; `+c[0], c[1], c[2])
	}
	for _, file := range builtinImports {
		mustLoad(t, "a.proto", `syntax = "proto3"; import "`+file.name+`"; message M {}`)
	}
}

func TestProtobufAnyHidesNothing(t *testing.T) {
	d := Decoder{Local: mustLoad(t, "a.proto", `syntax = "proto3"; import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }`)}
	pack := func(url string, value []byte) []byte {
		return protowire.AppendBytes([]byte{10}, protowire.AppendBytes(append(protowire.AppendString([]byte{10}, url), 18), value))
	}
	deep := []byte{}
	for range 2 * maxDepth {
		deep = pack("x/M", deep)
	}
	for want, payload := range map[string][]byte{
		`{"a":{"@type":"x/M","a":{"@type":"x/Other","value":"CAE="}}}`: pack("x/M", pack("x/Other", []byte{8, 1})),
		`{"a":{"@type":"x/M"}}`:                      pack("x/M", []byte{16, 1}),
		"error: it is nested deeper than 100 levels": deep,
	} {
		if got := show(d.Decode(t.Context(), payload, nil)); got != want {
			t.Errorf("decoded message = %.200s, want %s", got, want)
		}
	}
}

// Confluent's serializers count the messages in the schema's text, where a map has none.
func TestProtobufMessageIndexesSkipMaps(t *testing.T) {
	d := Decoder{Local: mustLoad(t, "a.proto", `syntax = "proto3"; message M { map<string, int32> m = 1; message A { int32 a = 1; } message B { int32 b = 1; } }`)}
	if got := show(d.Decode(t.Context(), []byte{0, 0, 0, 0, 1, 4, 0, 2, 8, 7}, nil)); got != `{"b":7}` {
		t.Errorf(`decoded message = %s, want {"b":7}`, got)
	}
}

func TestSmallAvroPayloadsCannotExpand(t *testing.T) {
	repeat := func(n int, item []byte) []byte {
		return append(append(binary.AppendVarint(nil, int64(n)), strings.Repeat(string(item), n)...), 0)
	}
	for items, payload := range map[string][]byte{
		`{"type":"array","items":"null"}`:                                        repeat(1200, repeat(4000, nil)),
		`{"type":"bytes","logicalType":"decimal","precision":5000,"scale":5000}`: repeat(4000, []byte{2, 1}),
	} {
		if got := (&Decoder{Local: mustLoad(t, "a.avsc", `{"type":"array","items":`+items+`}`)}).Decode(t.Context(), payload, nil); got.Err == nil || !strings.Contains(got.Err.Error(), "would decode to more than") {
			t.Errorf(`decoding %d bytes of %s: error = %v, want "would decode to more than"`, len(payload), items, got.Err)
		}
	}
}

func TestJSONSchemaDrafts(t *testing.T) {
	for _, c := range [][3]string{
		{`{"$schema":"http://json-schema.org/draft-04/schema#","minimum":1,"exclusiveMinimum":true}`, `2`, `1`},
		{`{"$schema":"http://json-schema.org/draft-06/schema#","const":1}`, `1`, `2`},
		{`{"$schema":"http://json-schema.org/draft-07/schema","items":[{"type":"string"}]}`, `["a",1]`, `[1]`},
		{`{"$schema":"https://json-schema.org/draft/2019-09/schema","items":[{"type":"string"}],"additionalItems":false}`, `["a"]`, `["a",1]`},
		{`{"properties":{"enum":{"items":[{"const":{"items":[]}}]}}}`, `{"enum":[{"items":[]}]}`, `{"enum":[1]}`},
		{`{"$ref":"name.json"}`, `"a"`, `1`},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{"a.json": c[0], "name.json": `{"type":"string"}`} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s, err := Load(filepath.Join(dir, "a.json"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Encode([]byte(c[1])); err != nil {
			t.Errorf("%s rejects %s: %v", c[0], c[1], err)
		}
		if _, err := s.Encode([]byte(c[2])); err == nil || !strings.Contains(err.Error(), "does not match the JSON schema") {
			t.Errorf(`encoding %s with %s: error = %v, want "does not match the JSON schema"`, c[2], c[0], err)
		}
	}
}

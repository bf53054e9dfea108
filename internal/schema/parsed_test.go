package schema

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/gofeaturespb"
	"google.golang.org/protobuf/types/known/structpb"
)

func mustParse(t testing.TB, format Format, text string, references ...Reference) *Parsed {
	t.Helper()
	p, err := Parse(Source{format, text, references})
	if err != nil {
		t.Fatalf("parsing the schema failed: %v\n%s", err, text)
	}
	return p
}

func reference(format Format, name, text string, references ...Reference) Reference {
	return Reference{Name: name, Source: Source{format, text, references}}
}

const shopProto = `// A comment.
syntax = "proto3";
option java_package = "com.shop"; option go_package = "shop";
package shop;
import "google/protobuf/timestamp.proto"; import "confluent/meta.proto";
enum State { NEW = 0; LOST = 7 [deprecated = true]; PAID = 1; reserved 2 to 4; }
message Order {
  message Line { sint32 n = 1; }
  oneof payment { string card = 6; bytes token = 5; }
  repeated int64 ids = 2 [packed = false, json_name = "IDs"];
  map<string, Line> lines = 1;
  optional google.protobuf.Timestamp at = 3 [(confluent.field_meta).tags = "PII", (confluent.field_meta).doc = "a \"b\""];
  State state = 4;
  reserved 9, 100 to max; reserved "old";
}
message Empty {}
service Shop { rpc Watch (Empty) returns (stream Order); }`

func TestProtobufIsPrintedInTheRegistrysLayout(t *testing.T) {
	const want = `syntax = "proto3";
package shop;

import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";

option java_package = "com.shop";
option go_package = "shop";

message Order {
  reserved 9;
  reserved 100 to max;
  reserved "old";

  repeated int64 ids = 2 [
    packed = false,
    json_name = "IDs"
  ];
  map<string, Line> lines = 1;
  optional google.protobuf.Timestamp at = 3 [
    (confluent.field_meta).tags = "PII",
    (confluent.field_meta).doc = "a \"b\""
  ];
  State state = 4;

  oneof payment {
    string card = 6;
    bytes token = 5;
  }

  message Line {
    sint32 n = 1;
  }
}
message Empty {}
enum State {
  reserved 2 to 4;
  NEW = 0;
  LOST = 7 [deprecated = true];
  PAID = 1;
}

service Shop {
  rpc Watch (Empty) returns (stream Order);
}
`
	if got := mustParse(t, Protobuf, shopProto).Canonical(); got != want {
		t.Errorf("canonical form:\n%s\nwant:\n%s", got, want)
	}
}

func compiled(file protoreflect.FileDescriptor) string {
	data, _ := proto.Marshal(protodesc.ToFileDescriptorProto(file))
	return base64.StdEncoding.EncodeToString(data)
}

func TestEveryPrintedFormHasTheSameMeaning(t *testing.T) {
	for _, s := range []Source{
		{Format: Protobuf, Text: shopProto},
		{Format: Protobuf, Text: `import "google/protobuf/descriptor.proto"; package a.b;
			extend google.protobuf.FieldOptions { repeated double weight = 5000; optional M.E level = 5001; }
			message M { enum E { option allow_alias = true; Y = 2; X = 1; Z = 1; }
			  required string s = 1 [default = "q\"\n", (weight) = -inf, (b.weight) = 2, (level) = X];
			  optional bytes b = 2 [default = "\000\377é"]; optional E e = 3 [default = X]; optional float f = 4 [default = -1.5e10];
			  repeated group Item = 5 { optional int32 n = 1 [default = -0x10]; } map<int32, E2> m = 6; oneof o { int32 i = 7; }
			  extensions 100 to 199; reserved "a, b"; extend M { optional int32 more = 100; } }
			enum E2 { ZERO = 0; }`},
		{Format: Protobuf, Text: `edition = "2023"; option features.field_presence = IMPLICIT;
			message M { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; M m = 2 [features.message_encoding = DELIMITED]; reserved x; }`},
		// protoc puts the entry of a map where its field is, and Python's message indexes count it.
		{Format: Protobuf, Text: `syntax = "proto3"; message M { repeated M.AEntry a = 1;
			message AEntry { option map_entry = true; string key = 1; string value = 2; } message N {} }`},
		{Format: Protobuf, Text: renamed(structpb.File_google_protobuf_struct_proto)},
		{Format: Protobuf, Text: renamed(descriptorpb.File_google_protobuf_descriptor_proto)},
		{Format: Protobuf, Text: compiled(gofeaturespb.File_google_protobuf_go_features_proto)},
		{Format: Avro, Text: avroOrder},
		{Format: JSON, Text: `{ "type": "object", "properties": {"b": {"const": 1.50}, "a": {"$ref": "#"}}, "title": "<é\u0001>" }`},
	} {
		p := mustParse(t, s.Format, s.Text)
		forms := []string{p.Canonical(), p.Normalized()}
		if s.Format == Protobuf {
			serialized, err := p.Serialized()
			if err != nil {
				t.Fatal(err)
			}
			forms = append(forms, serialized, mustParse(t, Protobuf, serialized).Canonical())
		}
		for _, form := range forms {
			again := mustParse(t, s.Format, form)
			if again.Normalized() != p.Normalized() {
				t.Errorf("%s\nis normalized to\n%s\nwant\n%s", form, again.Normalized(), p.Normalized())
			}
			if found := Incompatibilities(again, p); found != nil {
				t.Errorf("incompatibilities with the original = %q, want none for the form\n%s", found, form)
			}
		}
		if again := mustParse(t, s.Format, p.Canonical()).Canonical(); again != p.Canonical() && strings.Contains(s.Text, " ") {
			t.Errorf("%s\nis printed as\n%s", p.Canonical(), again)
		}
	}
}

// renamed returns a descriptor that protoc compiled, in a package where it collides with nothing.
func renamed(file protoreflect.FileDescriptor) string {
	data, _ := base64.StdEncoding.DecodeString(compiled(file))
	return base64.StdEncoding.EncodeToString([]byte(strings.ReplaceAll(string(data), "google.protobuf", "sample.protobuf")))
}

func TestNormalizationIgnoresOnlyWhatHasNoMeaning(t *testing.T) {
	const proto3 = `syntax = "proto3"; package p; `
	for _, c := range []struct {
		format Format
		a, b   string
		equal  bool
	}{
		{Avro, `{"type":"string"}`, `"string"`, true},
		{Avro, `{"type":"fixed","name":"a.F","size":1,"x":1,"y":{"p":1,"q":2}}`, `{"y":{"q":2,"p":1},"size":1,"x":1,"name":"F","namespace":"a","type":"fixed"}`, true},
		{Avro, `{"type":"enum","name":"E","symbols":["A","B"]}`, `{"type":"enum","name":"E","symbols":["B","A"]}`, false},
		{Avro, `{"type":"enum","name":"E","symbols":[],"doc":"a"}`, `{"type":"enum","name":"E","symbols":[]}`, false},
		{JSON, `{"type":"string","title":"a"}`, `{"title": "\u0061", "type": "string"}`, true},
		{JSON, `{"items":[true,false]}`, `{"items":[false,true]}`, false},
		{Protobuf, proto3 + `message M { M a = 1; int32 b = 2; }`, proto3 + `message M { int32 b = 0x2; /* c */ .p.M a = 1 [json_name = "a"]; }`, true},
		{Protobuf, `message M {}`, `syntax = "proto2"; message M {}`, true},
		{Protobuf, proto3 + `message M {} message N {}`, proto3 + `message N {} message M {}`, false},
		{Protobuf, proto3 + `message M { int32 a = 1; }`, proto3 + `message M { optional int32 a = 1; }`, false},
		{Protobuf, proto3 + `message M { option (unknown) = 1; }`, proto3 + `message M { option (unknown) = 2; }`, false},
	} {
		a, b := mustParse(t, c.format, c.a).Normalized(), mustParse(t, c.format, c.b).Normalized()
		if (a == b) != c.equal {
			t.Errorf("normalized forms are equal = %t, want %t:\n%s\n%s", a == b, c.equal, a, b)
		}
	}
}

func TestReferencesResolveTransitively(t *testing.T) {
	for _, c := range []struct {
		format                             Format
		root, middle, leaf, otherLeaf      string
		middleName, leafName, value, wrong string
	}{
		{Avro, `["null","a.M"]`, `{"type":"record","name":"a.M","fields":[{"name":"l","type":"L"}]}`,
			`{"type":"enum","name":"a.L","symbols":["X"]}`, `{"type":"enum","name":"a.L","symbols":["Y"]}`, "a.M", "a.L", `{"l":"X"}`, `{"l":"Y"}`},
		{Protobuf, "import \"m.proto\";\n\nmessage R {\n  optional M m = 1;\n}\n", `import "l.proto"; message M { optional L l = 1; }`,
			`message L { optional int32 n = 1; }`, `message L { optional string n = 1; }`, "m.proto", "l.proto", `{"m":{"l":{"n":1}}}`, `{"m":{"l":{"n":"x"}}}`},
		{JSON, `{"$id":"https://example.com/a/r.json","items":{"$ref":"m.json#/$defs/m"}}`, `{"$defs":{"m":{"$ref":"urn:l"}}}`,
			`{"type":"string"}`, `{"type":"null"}`, "m.json", "urn:l", `["x"]`, `[1]`},
	} {
		with := func(leaf string) *Parsed {
			return mustParse(t, c.format, c.root, reference(c.format, c.middleName, c.middle, reference(c.format, c.leafName, leaf)))
		}
		p := with(c.leaf)
		if p.Canonical() != c.root {
			t.Errorf("%s is printed as %s", c.root, p.Canonical())
		}
		if _, err := newSchema(p, 0).Encode([]byte(c.value)); err != nil {
			t.Errorf("%s: encoding a value with referenced types failed: %v", c.format, err)
		}
		if _, err := newSchema(p, 0).Encode([]byte(c.wrong)); err == nil || !strings.Contains(err.Error(), "does not match") {
			t.Errorf(`%s: encoding %s: error = %v, want "does not match"`, c.format, c.wrong, err)
		}
		if Incompatibilities(p, with(c.leaf)) != nil || Incompatibilities(p, with(c.otherLeaf)) == nil {
			t.Errorf("%s: the comparison ignores a reference", c.format)
		}
		if _, err := Parse(Source{Format: c.format, Text: c.root}); err == nil || !strings.Contains(err.Error(), c.middleName) {
			t.Errorf("%s: parsing without the references: error = %v, want %q", c.format, err, c.middleName)
		}
	}
}

func TestOnlyNewSchemasAreStrict(t *testing.T) {
	for _, c := range [][3]string{
		{"AVRO", avroRecord("R", `{"name":"a","type":"string","default":null}`), "field R.a: the default, null, is not a valid string"},
		{"AVRO", avroRecord("R", `{"name":"a-b","type":"int"}`), `"a-b" is not a name`},
		{"AVRO", `{"type":"enum","name":"E","symbols":["A"],"default":"B"}`, "not one of its symbols"},
		{"AVRO", doublingDefaults(40), "expanding the defaults takes more than"},
		{"JSON", `{"properties":{"a":{"type":"text"}}}`, `#/properties/a: "type" must be`},
		{"JSON", `{"properties":{"a":{"required":true}}}`, `"required" must be an array of strings`},
		{"JSON", `{"properties":{"a":"string"}}`, "is not a schema"},
		{"JSON", `{"$ref":"#/definitions/missing"}`, "no schema at that place"},
		{"JSON", `{"$ref":"https://example.com/a.json"}`, "not among the schema's references"},
		{"PROTOBUF", " ", "empty"},
	} {
		s := Source{Format: Format(c[0]), Text: c[1]}
		if _, err := Parse(s); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("parsing %.100s: error = %v, want %q", c[1], err, c[2])
		}
		if p, err := ParseStored(s); err != nil || Incompatibilities(p, p) != nil {
			t.Errorf("stored schema %.100s: error = %v, want it parsed and compatible with itself", c[1], err)
		}
	}
}

func avroRecord(name string, fields ...string) string {
	return `{"type":"record","name":"` + name + `","fields":[` + strings.Join(fields, ",") + `]}`
}

// doublingDefaults returns a schema whose default has 2^levels values.
func doublingDefaults(levels int) string {
	s := avroRecord("R0")
	for i := range levels {
		s = avroRecord(fmt.Sprint("R", i+1), `{"name":"a","default":{},"type":`+s+`}`, fmt.Sprintf(`{"name":"b","default":{},"type":"R%d"}`, i))
	}
	return s
}

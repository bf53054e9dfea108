package schema

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"barnabas/test/support/testseed"
)

func TestAvroStoresTheStatedValueOrNothing(t *testing.T) {
	const (
		money     = `{"type":"bytes","logicalType":"decimal","precision":18,"scale":2}`
		timestamp = `{"type":"long","logicalType":"timestamp-millis"}`
		at        = `"2026-03-01T09:30:00.000Z"`
	)
	id, named := `{"name":"id","type":"int"}`, func(name string) string { return avroRecord(name, `{"name":"id","type":"int"}`) }
	for _, c := range [][3]string{ // a schema, a value, and how it prints or why it is rejected
		{money, `"12.50"`, `12.50`}, {money, `12.5`, `12.50`}, {money, `-1.28e0`, `-1.28`}, {money, `0.000`, `0.00`},
		{`["null",` + money + `]`, `"12.50"`, `12.50`}, {`["null",` + money + `]`, `{"bytes":"12.50"}`, `12.50`},
		{money, `"12,50"`, "expected a number such as 12.50"}, {money, `""`, "expected a number"},
		{money, `12.505`, "more than 2 decimal places"}, {money, `1e16`, "out of range"}, {money, `1e999999999`, "out of range"},
		{`"float"`, `1e60`, "out of range"}, {`"float"`, `1e-60`, "out of range"}, {`"double"`, `1e400`, "out of range"},
		{`"double"`, `"1e400"`, "not a valid double"}, {`"float"`, `"NaN"`, `"NaN"`}, {`"double"`, `-0.0`, `-0`},
		{`["float","double"]`, `0.123456789012345`, `0.123456789012345`}, {`["float","double"]`, `1e60`, `1e+60`},
		{`["float","double"]`, `{"double":0.5}`, `{"double":0.5}`}, {`["double","long"]`, `9007199254740993`, `9007199254740993`},
		{`"int"`, `2147483648`, "out of range"}, {`"int"`, `1.5`, "not a whole number"}, {`"long"`, `1.0e3`, `1000`}, {`"int"`, `"1"`, "not a valid int"},
		{`"long"`, `9223372036854775808`, "out of range"}, {`"boolean"`, `1`, "not a valid boolean"}, {`"string"`, `"\ud800"`, "surrogate"},
		{`"bytes"`, `"€"`, "none may be above"}, {`{"type":"fixed","name":"F","size":2}`, `"a"`, "it has 1 bytes, not 2"},
		{`["bytes","string"]`, `"é"`, `"é"`}, {`{"type":"enum","name":"E","symbols":["A"],"default":"A"}`, `"B"`, "not one of the symbols"},
		{timestamp, `"2026-03-01 09:30:00"`, at}, {timestamp, `"2026-03-01 10:30:00+01"`, at}, {timestamp, `"2026-03-01T04:30:00-0500"`, at},
		{timestamp, `"03/01/2026 09:30"`, "text such as " + at}, {timestamp, `"2026-03-01T09:30:00.0001Z"`, "no more precise"},
		{`{"type":"long","logicalType":"local-timestamp-millis"}`, at, "text such as"},
		{`{"type":"int","logicalType":"date"}`, `"2026-02-30"`, "text such as"},
		{avroRecord("R", id), `{"id":1,"ID":2}`, "field ID: record R has no such field"}, {avroRecord("R", id), `{}`, "field id: it is missing"},
		{avroRecord("R", `{"name":"a","type":{"type":"array","items":`+named("L")+`}}`), `{"a":[{"id":1},{"id":null}]}`, "field a.1.id: null is not a valid int"},
		{avroRecord("R", `{"name":"p","type":`+money+`,"default":"\u0001"}`), `{}`, `{"p":0.01}`},
		{avroRecord("R", `{"name":"s","type":"string","default":null}`), `{}`, "its default cannot be used"},
		{`[` + named("a.Made") + `,` + named("a.Paid") + `]`, `{"id":1}`, "it fits both a.Made and a.Paid"},
		{`[` + named("a.Made") + `,` + named("a.Paid") + `]`, `{"Paid":{"id":1}}`, `{"a.Paid":{"id":1}}`},
		{`[` + avroRecord("Empty") + `,` + named("Paid") + `]`, `{"id":1}`, `{"Paid":{"id":1}}`},
	} {
		s := mustLoad(t, "a.avsc", c[0])
		payload, err := s.Encode([]byte(c[1]))
		if err != nil {
			if !strings.Contains(err.Error(), c[2]) || !strings.Contains(c[2], " ") && c[2] != "surrogate" {
				t.Errorf("%s as %s: %v, want %s", c[1], c[0], err, c[2])
			}
		} else if got, _, err := s.decode(payload, nil); string(got) != c[2] {
			t.Errorf("%s as %s is stored as %s, want %s: %v", c[1], c[0], got, c[2], err)
		}
	}
}

func seeded(t *testing.T) *rand.Rand {
	return rand.New(rand.NewPCG(testseed.New(t), 0))
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// avroGenerator makes schemas from few names, so that branches, fields and values collide.
type avroGenerator struct {
	*rand.Rand
	defined []string
}

func (g *avroGenerator) name() string {
	name := pick(g.Rand, "", "a.", "b.") + pick(g.Rand, "A", "B", "C", "D", "E")
	g.defined = append(g.defined, name)
	return `"name":"` + name + `"` + pick(g.Rand, "", "", "", `,"aliases":["A"]`, `,"aliases":["a.B"]`, `,"doc":"é\n"`, `,"x":[1.50,1e9]`)
}

func (g *avroGenerator) several(most int, one func(i int) string) string {
	var parts []string
	for i := range g.IntN(most + 1) {
		parts = append(parts, one(i))
	}
	return "[" + strings.Join(parts, ",") + "]"
}

// schema may be invalid.
func (g *avroGenerator) schema(depth int, inUnion bool) string {
	switch kind := g.IntN(13); {
	case kind < 3 && depth > 0:
		return `{"type":"record",` + g.name() + `,"fields":` + g.several(3, func(i int) string {
			name := pick(g.Rand, "xyz"[i:i+1], "xyz"[i:i+1], "xyz"[i:i+1], "int")
			more := pick(g.Rand, "", "", "", "", "", `,"aliases":["y"]`, `,"order":"descending"`, `,"default":null`, `,"default":1`, `,"default":"P"`, `,"default":{}`)
			return `{"name":"` + name + `","type":` + g.schema(depth-1, false) + more + `}`
		}) + `}`
	case kind < 6 && depth > 0 && !inUnion:
		return g.several(4, func(int) string { return g.schema(depth-1, true) })
	case kind == 6 && depth > 0:
		return pick(g.Rand, `{"type":"array","items":`, `{"type":"map","values":`) + g.schema(depth-1, false) + `}`
	case kind == 7:
		return `{"type":"enum",` + g.name() + pick(g.Rand, `,"symbols":["P","NaN"]}`, `,"symbols":["P"]}`, `,"symbols":["P"],"default":"P"}`)
	case kind == 8:
		return `{"type":"fixed",` + g.name() + pick(g.Rand, `,"size":1}`, `,"size":3}`, `,"size":16,"logicalType":"uuid"}`, `,"size":3,"logicalType":"decimal","precision":6}`)
	case kind == 9:
		return pick(g.Rand, `{"type":"int","logicalType":"date"}`, `{"type":"int","logicalType":"time-millis"}`,
			`{"type":"long","logicalType":"timestamp-micros"}`, `{"type":"long","logicalType":"local-timestamp-nanos"}`,
			`{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`, `{"type":"bytes","logicalType":"decimal","precision":20}`,
			`{"type":"bytes","logicalType":"big-decimal"}`)
	case kind == 10 && len(g.defined) > 0 && inUnion:
		return `"` + pick(g.Rand, g.defined...) + `"`
	}
	return `"` + pick(g.Rand, "null", "boolean", "int", "long", "float", "double", "bytes", "string") + `"`
}

// payload appends a value in the shortest encoding. It returns false if there is none within the depth.
func (g *avroGenerator) payload(out *[]byte, t *avroType, depth int) bool {
	long := func(n int64) { *out = binary.AppendVarint(*out, n) }
	whole := pick(g.Rand, 0, 1, -1, 5, 128, -129, 1<<24+1, math.MaxInt32, 1<<53+1, math.MinInt64, g.Int64())
	text := pick(g.Rand, "", "P", "NaN", "é\"\n", "12.50", "1970-01-02", "00:00:00.001", "int", "map", "A", "null", "x")
	unscaled := func(n int64) []byte {
		data := binary.BigEndian.AppendUint64(nil, uint64(n))
		for len(data) > 1 && int8(data[0]) == int8(data[1])>>7 {
			data = data[1:]
		}
		return data
	}
	real := pick(g.Rand, float64(whole), 0.5, 0.1, 0.123456789012345, 1e60, 5e-324, math.Inf(-1), math.Copysign(0, -1), g.NormFloat64())
	switch t.kind {
	case "boolean":
		*out = append(*out, byte(g.IntN(2)))
	case "int":
		long(int64(int32(whole)))
	case "long":
		long(whole)
	case "float":
		*out = binary.LittleEndian.AppendUint32(*out, pick(g.Rand, math.Float32bits(float32(real)), math.Float32bits(float32(real)), 0x7fc00000))
	case "double":
		*out = binary.LittleEndian.AppendUint64(*out, math.Float64bits(real))
	case "string", "bytes":
		if t.logical == "decimal" {
			text = string(unscaled(whole))
		} else if t.logical == "big-decimal" {
			text = string(binary.AppendVarint(appendSized(nil, unscaled(whole)), g.Int64N(7)-3))
		}
		*out = appendSized(*out, text)
	case "fixed":
		if data := []byte(text + strings.Repeat("\xff", t.size)); t.logical == "decimal" {
			*out = append(*out, big.NewInt(g.Int64N(1e6)).FillBytes(data[:t.size])...)
		} else {
			*out = append(*out, data[:t.size]...)
		}
	case "enum":
		long(g.Int64N(int64(len(t.symbols))))
	case "union":
		if len(t.children) == 0 {
			return false
		}
		i := g.IntN(len(t.children))
		long(int64(i))
		return g.payload(out, t.children[i], depth)
	case "array", "map":
		if g.IntN(3) > 0 {
			if long(1); t.kind == "map" {
				*out = appendSized(*out, text)
			}
			if !g.payload(out, t.children[0], depth) {
				return false
			}
		}
		long(0)
	case "record":
		return depth > 0 && !slices.ContainsFunc(t.fields, func(f avroField) bool { return !g.payload(out, f.of, depth-1) })
	}
	return true
}

func TestPrintedAvroEncodesToTheSameBytes(t *testing.T) {
	r := seeded(t)
	for checked := 0; checked < 20000 && !t.Failed(); {
		g := &avroGenerator{Rand: r}
		text := g.schema(3, false)
		p, err := Parse(Source{Text: text})
		if err != nil || !strings.Contains(text, "[") {
			continue
		}
		peer, peerRejects := avro.Parse(text)
		for range 10 {
			payload := []byte{}
			if !g.payload(&payload, p.codec.(*avroCodec).root, 5) {
				continue
			}
			if checked++; peerRejects == nil && !strings.Contains(text, "logicalType") {
				if rest, err := peer.Decode(payload, new(any)); err != nil || len(rest) > 0 {
					t.Errorf("%s\nanother implementation cannot read %x: %v", text, payload, err)
				}
			}
			checkRoundTrip(t, newSchema(p, 0), payload)
		}
	}
}

func checkRoundTrip(t *testing.T, s *Schema, payload []byte) {
	t.Helper()
	printed, _, err := s.decode(payload, nil)
	if err != nil {
		t.Errorf("decoding %x failed: %v\nschema: %s", payload, err, s.text)
	} else if again, err := s.Encode(printed); err != nil || !bytes.Equal(again, payload) {
		t.Errorf("%s\n%x prints as %s, which encodes to %x: %v", s.text, payload, printed, again, err)
	}
}

func TestPrintedProtobufEncodesToTheSameBytes(t *testing.T) {
	var fields string
	for i, of := range strings.Fields("int32 sint64 uint64 fixed32 sfixed64 float double bool string bytes E M") {
		fields += fmt.Sprintf("%s a%d = %d; optional %[1]s b%[2]d = 1%02[3]d; repeated %[1]s c%[2]d = 2%02[3]d; ", of, i, i+1)
		fields += fmt.Sprintf("map<string, %s> d%d = 3%02d; ", of, i, i+1)
	}
	s := mustLoad(t, "a.proto", `syntax = "proto3"; enum E { X = 0; Y = 1; } message M { `+fields+` oneof o { int32 p = 400; M q = 401; } }`)
	r := seeded(t)
	var fill func(m protoreflect.Message, depth int)
	value := func(f protoreflect.FieldDescriptor, empty protoreflect.Value, depth int) protoreflect.Value {
		n := pick(r, 0, 1, -1, math.MinInt64, 1<<53+1, r.Int64())
		real := pick(r, 0, 0.1, 1e60, 5e-324, math.Copysign(0, -1), r.NormFloat64())
		if f.Message() != nil {
			fill(empty.Message(), depth-1)
			return empty
		}
		return protoreflect.ValueOf(map[string]any{
			"int32": int32(n), "sint64": n, "uint64": uint64(n), "fixed32": uint32(n), "sfixed64": n, "float": float32(real), "double": real,
			"bool": n > 0, "string": pick(r, "", "é\"\x00"), "bytes": []byte{byte(n)}, "enum": protoreflect.EnumNumber(n),
		}[f.Kind().String()])
	}
	fill = func(m protoreflect.Message, depth int) {
		for range r.IntN(1 + 4*max(depth, 0)) {
			switch f := m.Descriptor().Fields().Get(r.IntN(m.Descriptor().Fields().Len())); {
			case f.IsMap():
				entries := m.Mutable(f).Map()
				entries.Set(protoreflect.ValueOfString(pick(r, "", "k")).MapKey(), value(f.MapValue(), entries.NewValue(), depth))
			case f.IsList():
				m.Mutable(f).List().Append(value(f, m.Mutable(f).List().NewElement(), depth))
			default:
				m.Set(f, value(f, m.NewField(f), depth))
			}
		}
	}
	for i := 0; i < 500 && !t.Failed(); i++ {
		m := dynamicpb.NewMessage(s.codec.(*protobufCodec).file.Messages().Get(0))
		fill(m, 3)
		payload, _ := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{}, m)
		checkRoundTrip(t, s, payload)
	}
	unknownAny, _ := hex.DecodeString("0a090a03782f4e12020801")
	checkRoundTrip(t, mustLoad(t, "a.proto", `syntax = "proto3"; import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }`), unknownAny)
}

func TestAProtobufFieldThatTheSchemaLacksHidesNoOther(t *testing.T) {
	d := Decoder{Local: mustLoad(t, "a.proto", `syntax = "proto3"; message M { int32 a = 1; M m = 2; }`)}
	for payload, want := range map[string]string{
		"\x08\x07\x1a\x01x": `{"a":7}the schema lacks field 3 of M`,
		"\x12\x02\x20\x01":  `{"a":0,"m":{"a":0}}the schema lacks field 4 of M`,
		"hi":                "error: the schema lacks field 13 of M",
		"\x0a\x01x":         "error: field 1 is not encoded as the int32 M.a",
	} {
		if got := d.Decode(t.Context(), []byte(payload), nil); show(got)+got.Omitted != want {
			t.Errorf("decoded %q = %s%s, want %s", payload, show(got), got.Omitted, want)
		}
	}
}

package schema

import (
	"fmt"
	"strings"
	"testing"
)

// rule is a change from a writer's schema to a reader's. forward and backward are parts of
// the reasons for which the writer's cannot read the reader's data, and the reverse.
type rule struct{ name, writer, reader, backward, forward string }

func checkRules(t *testing.T, format Format, complete func(string) string, rules []rule) {
	for _, r := range rules {
		t.Run(r.name, func(t *testing.T) {
			check := func(reader, writer, want string) {
				got := strings.Join(Incompatibilities(mustParse(t, format, complete(reader)), mustParse(t, format, complete(writer))), "\n")
				if (got == "") != (want == "") || !strings.Contains(got, want) {
					t.Errorf("%s reading %s:\n%s\nwant %q", reader, writer, got, want)
				}
			}
			check(r.reader, r.writer, r.backward)
			check(r.writer, r.reader, r.forward)
			check(r.reader, r.reader, "")
			check(r.writer, r.writer, "")
		})
	}
}

func TestAvroReasonsNameTheFieldAndTheChange(t *testing.T) {
	field := func(of string) string { return `{"name":"a","type":` + of + `}` }
	checkRules(t, Avro, func(fields string) string { return avroRecord("shop.Order", fields) }, []rule{
		{"field", ``, field(`"int"`), "field Order.a: the writer lacks it, and the reader gives it no default", ""},
		{"type", field(`"int"`), field(`"long"`), "", "field Order.a: the reader's int cannot read the writer's long"},
		{"branch", field(`["int"]`), field(`["null","int"]`), "", "field Order.a: the reader's union [int] has no branch for the writer's null"},
		{"symbol", field(`{"type":"enum","name":"E","symbols":["A"]}`), field(`{"type":"enum","name":"E","symbols":["A","B"]}`), "", "lacks the writer's B"},
		{"size", field(`{"type":"fixed","name":"F","size":1}`), field(`{"type":"fixed","name":"F","size":2}`), "2 bytes in the reader and 1", "FIXED_SIZE"},
		{"name", field(avroRecord("A")), field(`{"type":"record","name":"B","aliases":["A"],"fields":[]}`), "", "nor an alias of the writer's record shop.B"},
		{"in a branch", field(`["null",` + avroRecord("Line") + `]`), field(`["null",` + avroRecord("Line", field(`"int"`)) + `]`), "field Line.a", ""},
	})
	if Incompatibilities(mustParse(t, JSON, `{}`), mustParse(t, Avro, `"int"`)) == nil {
		t.Error("JSON Schema reads Avro")
	}
}

func TestProtobufRules(t *testing.T) {
	const scalar, named, label = "FIELD_SCALAR_KIND_CHANGED", "FIELD_NAMED_TYPE_CHANGED", "FIELD_NUMERIC_LABEL_CHANGED"
	file := func(text string) string {
		syntax := `syntax = "proto3"; `
		if strings.Contains(text, "proto2") {
			syntax, text = "", strings.TrimPrefix(text, "proto2")
		}
		if !strings.Contains(text, "message M") {
			text = "message M { " + text + " }"
		}
		return syntax + text + " message A {} message B {} enum E { X = 0; }"
	}
	checkRules(t, Protobuf, file, []rule{
		{"field added", ``, `int32 a = 1;`, "", ""},
		{"field renamed", `int32 a = 1;`, `int32 b = 1;`, "", ""},
		{"field renumbered", `int32 a = 1;`, `string a = 2;`, "", ""},
		{"map added", ``, `map<string, A> a = 1;`, "", ""},
		{"map renamed", `map<string, A> a = 1;`, `map<string, A> b = 1;`, "", ""},
		{"map value changed", `map<string, A> a = 1;`, `map<string, B> a = 1;`, "map<string, message B> cannot read the writer's map<string, message A>", named},
		{"map key changed", `map<string, A> a = 1;`, `map<int32, A> a = 1;`, scalar, scalar},
		{"message added", `message M {}`, `message M {} message N {}`, "", "message N: the writer has it and the reader does not"},
		{"nested message added", ``, `message N {}`, "", "message M.N"},
		{"message moved", `message N {} message M {}`, `message M {} message N {}`, "", ""},
		{"nested field changed", `message N { int32 a = 1; }`, `message N { string a = 1; }`, "field M.N.a (number 1): the reader's string cannot read the writer's int32", scalar},
		{"recursion", `M m = 1;`, `M m = 1; int32 a = 2;`, "", ""},
		{"package changed", `package a; message M {}`, `package b; message M {}`, "PACKAGE_CHANGED", "PACKAGE_CHANGED"},
		{"enum changed", `enum F { Y = 0; Z = 1; } F f = 1;`, `enum F { W = 0; V = 2; } F f = 1;`, "", ""},
		{"enum replaced", `enum F { Y = 0; } F f = 1;`, `E f = 1;`, "", ""},
		{"plain integers", `int32 a = 1; uint32 b = 2; bool c = 3;`, `int64 a = 1; uint64 b = 2; E c = 3;`, "", ""},
		{"zigzag integers", `sint32 a = 1;`, `sint64 a = 1;`, "", ""},
		{"string and bytes", `string a = 1;`, `bytes a = 1;`, "", ""},
		{"one fixed width", `fixed32 a = 1; fixed64 b = 2;`, `sfixed32 a = 1; sfixed64 b = 2;`, "", ""},
		{"plain to zigzag", `int32 a = 1;`, `sint32 a = 1;`, scalar, scalar},
		{"another fixed width", `fixed32 a = 1;`, `fixed64 a = 1;`, scalar, scalar},
		{"float to double", `float a = 1;`, `double a = 1;`, scalar, scalar},
		{"float to fixed", `float a = 1;`, `fixed32 a = 1;`, scalar, scalar},
		{"bytes to message", `bytes a = 1;`, `A a = 1;`, "FIELD_KIND_CHANGED", "FIELD_KIND_CHANGED"},
		{"another message", `A a = 1;`, `B a = 1;`, named, named},
		{"repeated number", `int32 a = 1;`, `repeated int32 a = 1;`, "it is repeated in the reader and optional in the writer", label},
		{"repeated string and message", `string a = 1; A b = 2;`, `repeated string a = 1; repeated A b = 2;`, "", ""},
		{"explicit presence", `int32 a = 1; int32 b = 2;`, `optional int32 a = 1; optional int32 b = 2;`, "", ""},
		{"required added", `proto2`, `proto2 required string a = 1;`, "REQUIRED_FIELD_ADDED", "REQUIRED_FIELD_REMOVED"},
		{"made required", `proto2 optional string a = 1;`, `proto2 required string a = 1;`, "REQUIRED_FIELD_ADDED", ""},
		{"oneof added", ``, `oneof o { int32 a = 1; int32 b = 2; }`, "", ""},
		{"oneof renamed", `oneof o { int32 a = 1; int32 b = 2; }`, `oneof p { int32 a = 1; int32 b = 2; }`, "", ""},
		{"oneof extended", `oneof o { int32 a = 1; }`, `oneof o { int32 a = 1; int32 b = 2; }`, "", "field M.b (number 2): the reader drops it from the oneof o"},
		{"type in a oneof", `oneof o { int32 a = 1; }`, `oneof o { string a = 1; }`, scalar, scalar},
		{"one field into a new oneof", `int32 a = 1;`, `oneof o { int32 a = 1; int32 b = 2; }`, "", "ONEOF_FIELD_REMOVED"},
		{"oneof renamed and extended", `oneof o { A x = 4; }`, `oneof p { A x = 4; B y = 5; }`, "", "ONEOF_FIELD_REMOVED"},
		{"oneof split", `oneof o { A x = 4; B y = 5; }`, `oneof o { A x = 4; } oneof p { B y = 5; }`, "", "fields x, y"},
		{"two fields into a new oneof", `int32 a = 1; int32 b = 2;`, `oneof o { int32 a = 1; int32 b = 2; }`, "oneof M.o: it holds the fields a, b", ""},
		{"field into an existing oneof", `oneof o { int32 a = 1; } int32 b = 2;`, `oneof o { int32 a = 1; int32 b = 2; }`, "FIELD_MOVED_TO_EXISTING_ONEOF", ""},
	})
}

func TestImportedMessageMayChangeItsPackage(t *testing.T) {
	order := func(pkg, cents string) *Parsed {
		const syntax = `syntax = "proto3"; `
		money := Source{Format: Protobuf, Text: syntax + "package " + pkg + "; message Money { " + cents + " cents = 1; }"}
		parsed, err := Parse(Source{Format: Protobuf, References: []Reference{{Name: "money.proto", Source: money}},
			Text: syntax + `import "money.proto"; message Order { ` + pkg + ".Money price = 1; }"})
		if err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	for cents, want := range map[string]int{"int64": 0, "string": 1} {
		if got := Incompatibilities(order("v2", cents), order("v1", "int32")); len(got) != want {
			t.Errorf("%s: got %q, want %d problems", cents, got, want)
		}
	}
}

func TestJSONSchemaRules(t *testing.T) {
	const (
		text, integer = `{"type":"string"}`, `{"type":"integer"}`
		closed        = `"additionalProperties":false`
		a             = `"properties":{"a":` + text + `}`
	)
	node := func(value string) string {
		return `"$ref":"#/$defs/n","$defs":{"n":{"properties":{"next":{"$ref":"#/$defs/n"},"v":` + value + `}}}`
	}
	rules := []rule{
		{"annotations", `"title":"a","format":"date","default":1`, `"description":"b","format":"email","x-y":1`, "", ""},
		{"type added", ``, `"type":"string"`, "#: the reader allows string, and the writer any type", ""},
		{"type changed", `"type":"string"`, `"type":"object"`, "TYPE_CHANGED", "TYPE_CHANGED"},
		{"integer to number", `"type":"integer"`, `"type":"number"`, "", "TYPE_NARROWED"},
		{"types extended", `"type":"string"`, `"type":["null","string"]`, "", "TYPE_NARROWED"},
		{"keyword of another type", `"type":"string"`, `"type":"string","maximum":1,"required":["a"]`, "", ""},
		{"false", `"items":true`, `"items":false`, "ADDITIONAL_ITEMS_REMOVED", ""},
		{"enum added", `"type":"string"`, `"enum":["a"]`, "only certain values", ""},
		{"enum extended", `"enum":["a",1]`, `"enum":[1.0,"b","a"]`, "", `does not allow the writer's "b"`},
		{"enum of all values", `"type":"boolean"`, `"enum":[true,false]`, "", ""},
		{"const changed", `"const":{"a":1}`, `"const":{"a":2}`, "ENUM_ARRAY_NARROWED", "ENUM_ARRAY_NARROWED"},
		{"const to enum", `"const":1`, `"enum":[1,2]`, "", "ENUM_ARRAY_NARROWED"},
		{"pattern added", ``, `"pattern":"a"`, "PATTERN_ADDED", ""},
		{"pattern changed", `"pattern":"a"`, `"pattern":"(?=b)"`, "PATTERN_CHANGED", "PATTERN_CHANGED"},
		{"minLength of zero", ``, `"minLength":0`, "", ""},
		{"maximum made exclusive", `"maximum":5`, `"exclusiveMaximum":5`, "exclusiveMaximum 5 is tighter than the writer's maximum 5", ""},
		{"minimum made exclusive", `"minimum":5`, `"exclusiveMinimum":5`, "MINIMUM_INCREASED", ""},
		{"exclusive in draft 4", `"minimum":5,"exclusiveMinimum":true`, `"exclusiveMinimum":5`, "", ""},
		{"multipleOf added", ``, `"multipleOf":2`, "MULTIPLE_OF_ADDED", ""},
		{"multipleOf divided", `"multipleOf":0.3`, `"multipleOf":0.1`, "", "MULTIPLE_OF_CHANGED"},
		{"multipleOf of integers", `"type":"integer"`, `"type":"integer","multipleOf":0.5`, "", ""},
		{"property added to an open object", ``, a, "#/properties/a: the reader restricts this property", ""},
		{"empty property added to an open object", ``, `"properties":{"a":{"title":"x"},"b":true}`, "", ""},
		{"property added to a closed object", closed, closed + "," + a, "", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		{"property covered by additionalProperties", `"additionalProperties":` + text, `"additionalProperties":` + text + "," + a, "", ""},
		{"property not covered by additionalProperties", `"additionalProperties":` + integer, `"additionalProperties":` + integer + "," + a, "#/properties/a", "#/properties/a"},
		{"property covered by a pattern", closed + "," + a, closed + `,"patternProperties":{"^a":` + text + `}`, "", "#/patternProperties/^a"},
		{"pattern property changed", `"patternProperties":{"a":` + text + `}`, `"patternProperties":{"a":` + integer + `}`, "TYPE_CHANGED", "TYPE_CHANGED"},
		{"property changed", a, `"properties":{"a":` + integer + `}`, "#/properties/a: the reader allows integer, and the writer string", "TYPE_CHANGED"},
		{"object closed", a, closed + "," + a, "ADDITIONAL_PROPERTIES_REMOVED", ""},
		{"additionalProperties narrowed", ``, `"additionalProperties":` + text, "#/additionalProperties", ""},
		{"required added", a, a + `,"required":["a"]`, "#/properties/a: the reader requires it", ""},
		{"required added with a default", a, `"properties":{"a":{"type":"string","default":""}},"required":["a"]`, "", ""},
		{"required property added to a closed object", closed, closed + "," + a + `,"required":["a"]`, "REQUIRED_ATTRIBUTE_ADDED", "CLOSED"},
		{"dependency added", ``, `"dependencies":{"a":["b"]}`, "DEPENDENCY_ARRAY_EXTENDED", ""},
		{"dependency extended", `"dependencies":{"a":["b"]}`, `"dependentRequired":{"a":["b","c"]}`, `requires "c" beside it`, ""},
		{"dependent schema added", ``, `"dependentSchemas":{"a":{"required":["b"]}}`, "#/dependentSchemas/a/properties/b", ""},
		{"dependent schema moved", `"dependencies":{"a":{"required":["b"]}}`, `"dependentSchemas":{"a":{"required":["b"]}}`, "", ""},
		{"propertyNames narrowed", `"propertyNames":{"maxLength":5}`, `"propertyNames":{"maxLength":4}`, "#/propertyNames", ""},
		{"unevaluatedProperties added", ``, `"unevaluatedProperties":false`, "UNEVALUATED_PROPERTIES_ADDED", ""},
		{"property added under unevaluatedProperties", `"unevaluatedProperties":false`, `"unevaluatedProperties":false,"allOf":[{` + a + `}]`, "", "#/properties/a"},
		{"items added", ``, `"items":` + text, "#/items", ""},
		{"items extended", `"items":` + integer, `"items":{"type":"number"}`, "", "#/items"},
		{"item added to an open tuple", `"items":[` + text + `]`, `"items":[` + text + `,` + text + `]`, "#/items/1: the reader restricts this item", ""},
		{"item added to a closed tuple", `"items":[],"additionalItems":false`, `"prefixItems":[` + text + `],"items":false`, "", "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		{"item covered by additionalItems", `"items":` + text, `"items":[` + text + `],"additionalItems":` + text, "", ""},
		{"item changed", `"prefixItems":[` + text + `]`, `"prefixItems":[` + integer + `]`, "#/items/0", "#/items/0"},
		{"tuple closed", `"items":[true]`, `"items":[true],"additionalItems":false`, "ADDITIONAL_ITEMS_REMOVED", ""},
		{"item added under unevaluatedItems", `"unevaluatedItems":false`, `"unevaluatedItems":false,"prefixItems":[` + text + `]`, "", "#/items/0"},
		{"uniqueItems added", `"uniqueItems":false`, `"uniqueItems":true`, "UNIQUE_ITEMS_ADDED", ""},
		{"contains added", ``, `"contains":` + text, "CONTAINS_ADDED", ""},
		{"minContains raised", `"contains":true`, `"contains":true,"minContains":3`, "MIN_CONTAINS_INCREASED", ""},
		{"minContains of zero", `"contains":true`, `"contains":true,"minContains":0`, "", "MIN_CONTAINS_INCREASED"},
		{"maxContains added", `"contains":true`, `"contains":true,"maxContains":3`, "MAX_CONTAINS_ADDED", ""},
		{"additionalItems alone", `"additionalItems":{}`, `"additionalItems":` + text, "#/additionalItems", ""},
		{"dependent schema of no object", `"dependencies":{"a":` + text + `}`, `"dependencies":{"a":false}`, "#/dependencies/a", ""},
		{"undeclared property required", ``, `"required":["a"]`, "REQUIRED_ATTRIBUTE_ADDED", ""},
		{"oneOf extended", `"oneOf":[` + text + `]`, `"oneOf":[` + integer + `,` + text + `]`, "", "no branch of the reader's oneOf accepts the writer's integer"},
		{"wrapped in anyOf", `"type":"string"`, `"anyOf":[{"type":"null"},` + text + `]`, "", "TYPE_CHANGED"},
		{"oneOf to anyOf", `"oneOf":[` + integer + `,` + text + `]`, `"anyOf":[` + text + `,` + integer + `]`, "", ""},
		{"types to anyOf", `"type":["string","integer"]`, `"anyOf":[` + text + `,` + integer + `]`, "", ""},
		{"branch narrowed", `"anyOf":[{"type":"null"},` + text + `]`, `"anyOf":[{"type":"null"},{"type":"string","maxLength":1}]`, "MAX_LENGTH_ADDED", ""},
		{"allOf extended", `"allOf":[` + text + `]`, `"allOf":[` + text + `,{"maxLength":1}]`, "MAX_LENGTH_ADDED", ""},
		{"allOf merged", `"allOf":[` + text + `,{"maxLength":1}]`, `"type":"string","maxLength":1`, "", ""},
		{"not added", ``, `"not":` + text, "NOT_TYPE_EXTENDED", ""},
		{"not narrowed", `"not":{"type":"number"}`, `"not":` + integer, "", "NOT_TYPE_EXTENDED"},
		{"condition added", ``, `"if":` + text + `,"then":{"maxLength":1}`, "CONDITION_CHANGED", ""},
		{"definition extracted", a, `"properties":{"a":{"$ref":"#/definitions/a~1b"}},"definitions":{"a/b":` + text + `}`, "", ""},
		{"anchor", a, `"properties":{"a":{"$ref":"#x"}},"$defs":{"b":{"$anchor":"x","type":"string"}}`, "", ""},
		{"recursion", node(integer), node(`{"type":"number"}`), "", "/properties/v: the reader allows integer"},
	}
	for keyword, kind := range map[string]string{"Length": "_LENGTH", "Items": "_ITEMS", "Properties": "_PROPERTIES", "imum": "IMUM"} {
		lower, upper := `"min`+keyword+`":`, `"max`+keyword+`":`
		rules = append(rules,
			rule{"min" + keyword + " added", ``, lower + "1", "MIN" + kind + "_ADDED", ""},
			rule{"min" + keyword + " increased", lower + "1", lower + "2", "MIN" + kind + "_INCREASED", ""},
			rule{"max" + keyword + " added", ``, upper + "1", "MAX" + kind + "_ADDED", ""},
			rule{"max" + keyword + " decreased", upper + "2", upper + "1", "MAX" + kind + "_DECREASED", ""})
	}
	checkRules(t, JSON, func(keywords string) string { return "{" + keywords + "}" }, rules)
}

func TestDefinitionsAreComparedWhereverTheyAreUsed(t *testing.T) {
	const ref = `{"$ref":"#/$defs/d"}`
	var rules []rule
	for use, backward := range map[string]string{
		`"if":{"minimum":1},"then":` + ref:                      "",
		`"if":{"minimum":1},"else":` + ref:                      "",
		`"contains":` + ref:                                     "",
		`"unevaluatedItems":` + ref:                             "",
		`"unevaluatedProperties":` + ref:                        "",
		`"then":{"minimum":1},"else":{"maximum":0},"if":` + ref: "CONDITION_CHANGED",
		`"maxContains":1,"contains":` + ref:                     "CONTAINS_CHANGED",
	} {
		with := func(definition string) string { return use + `,"$defs":{"d":{` + definition + `}}` }
		rules = append(rules,
			rule{"widened", with(`"type":"integer"`), with(`"type":"number"`), backward, "the reader"},
			rule{"described", with(`"type":"integer"`) + `,"maxLength":1`, with(`"type":"integer","title":"t"`), "", "MAX_LENGTH"})
	}

	patterns := func(more string) string {
		return `"additionalProperties":false,"patternProperties":{"^[a-z]+$":{"type":"string"}` + more + `}`
	}
	rules = append(rules,
		rule{"disjoint pattern", patterns(""), patterns(`,"^[0-9]+$":{"type":"null"}`), "", "patternProperties"},
		rule{"pattern in another part", patterns("") + `,"allOf":[{"patternProperties":{"id$":{}}}]`, patterns(""), "", ""},
		rule{"overlapping pattern", patterns(""), patterns(`,"id$":{"type":"null"}`), "TYPE_CHANGED", "patternProperties"})
	checkRules(t, JSON, func(keywords string) string { return "{" + keywords + "}" }, rules)
}

func TestTheLenientPolicyTellsTheBranchesOfAUnionApart(t *testing.T) {
	const (
		id, amount, text = `"id":{}`, `,"amount":{"type":"number"}`, `,"amount":{"type":"string"}`
		paid, sent       = `"kind":{"const":"paid"}`, `"kind":{"const":"sent"}`
	)
	union := func(branches [2]string) *Parsed {
		const closed = `{"type":"object","additionalProperties":false,"properties":{`
		return mustParse(t, JSON, `{"oneOf":[`+closed+branches[0]+`}},`+closed+branches[1]+`}}]}`)
	}
	for _, c := range []struct {
		writer, reader [2]string
		compatible     bool
	}{
		{[2]string{id + amount, id}, [2]string{id + text, id}, false},
		{[2]string{id + amount, id}, [2]string{id, id + text}, false},
		{[2]string{id + amount + `,"x":{}`, id}, [2]string{id, id + amount}, true},
		{[2]string{paid + amount, sent + text}, [2]string{paid, sent + text}, true},
		{[2]string{id + amount, sent + text}, [2]string{id, sent + text}, true},
	} {
		if found := Lenient.Incompatibilities(union(c.reader), union(c.writer)); (found == nil) != c.compatible {
			t.Errorf("%s reading %s: %q, want compatible = %t", c.reader, c.writer, found, c.compatible)
		}
	}
}

func TestCompatibleChangesThatBreakReadersHaveWarnings(t *testing.T) {
	const decimal = `["null",{"type":"bytes","logicalType":"decimal",`
	for _, c := range []struct {
		format               Format
		writer, reader, want string
	}{
		{Avro, decimal + `"precision":9,"scale":2}]`, decimal + `"precision":9,"scale":4}]`, "DECIMAL_SCALE_CHANGED"},
		{Avro, decimal + `"precision":9}]`, decimal + `"precision":5}]`, "DECIMAL_PRECISION_DECREASED"},
		{Avro, decimal + `"precision":5}]`, decimal + `"precision":9}]`, ""},
		{Avro, `{"type":"int","logicalType":"time-millis"}`, `{"type":"long","logicalType":"time-micros"}`, "LOGICAL_TYPE_CHANGED"},
		{JSON, `{}`, `{"properties":{"a":{"default":1}},"required":["a"]}`, "fill in no default"},
		{JSON, `{"properties":{"a":{}}}`, `{"additionalProperties":false}`, "the reader forbids it"},
		{JSON, `{}`, `{"properties":{"a":{"type":"null"}}}`, ""},
	} {
		reader, writer := mustParse(t, c.format, c.reader), mustParse(t, c.format, c.writer)
		if found := Lenient.Incompatibilities(reader, writer); found != nil {
			t.Errorf("%s reading %s: %q, want compatible", c.reader, c.writer, found)
		}
		got := strings.Join(Lenient.Warnings(reader, writer), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s reading %s: warnings %q, want %q", c.reader, c.writer, got, c.want)
		}
	}
}

func TestUnevaluatedPropertiesCountOnlyWhatAWriterCanWrite(t *testing.T) {
	union := func(more string) string {
		return `"unevaluatedProperties":false,"anyOf":[
			{"required":["kind"],"properties":{"kind":{"const":"paid"}` + more + `}},
			{"required":["kind"],"properties":{"kind":{"const":"sent"},"at":{"type":"string"}}}]`
	}
	const (
		at       = `,"at":{"type":"integer"}`
		integers = `"unevaluatedProperties":{"type":"integer"}`
	)
	checkRules(t, JSON, func(keywords string) string { return "{" + keywords + "}" }, []rule{
		{"property of another kind", union(""), union(at), "", "properties/at"},
		{"narrowed elsewhere", integers + `,"properties":{"a":{}},"allOf":[{"properties":{"a":{"type":"integer"}}}]`, integers, "", ""},
	})

	open := mustParse(t, JSON, `{"unevaluatedProperties":true}`)
	if found := Lenient.Incompatibilities(mustParse(t, JSON, "{"+integers+"}"), open); found != nil {
		t.Errorf("restricting undeclared properties under the lenient policy: %q, want compatible", found)
	}
}

func TestBranchesThatNoRecordReachesAreNotCompared(t *testing.T) {
	const (
		closed = `"unevaluatedProperties":false,`
		text   = `"properties":{"b":{"type":"string"}}`
		number = `"properties":{"b":{"type":"number"}}`
		ifKind = `"if":{"properties":{"kind":{"const":1}}}`
	)
	dependent := func(keywords string) string { return closed + `"dependentSchemas":{"a":{` + keywords + `}}` }
	union := func(keywords string) string { return closed + `"anyOf":[{` + text + `},{` + keywords + `}]` }
	cases := func(then string) string {
		return closed + `"properties":{"kind":{}},` + ifKind + `,"then":{` + then + `},"else":{` + text + `}`
	}
	taxed := func(all, some string) string {
		return `"properties":{"country":{"enum":[` + all + `]}},"$defs":{"taxed":{"enum":[` + some + `]}},
			"if":{"properties":{"country":{"$ref":"#/$defs/taxed"}}},"then":{"required":["tax"]}`
	}

	checkRules(t, JSON, func(keywords string) string { return "{" + keywords + "}" }, []rule{
		{"depends on a forbidden property", dependent(text), dependent(""), "", ""},
		{"depends on an allowed property", dependent(`"properties":{"a":{}}`), dependent(""), "properties/a", ""},
		{"else needs a forbidden property", closed + ifKind + `,"else":{` + text + `}`, closed + ifKind, "", ""},
		{"property of the other case", cases(""), cases(number), "", "properties/b"},
		{"property of another branch", union(""), union(number), "", "properties/b"},
		{"condition for fewer values", taxed("1,2", "1,2"), taxed("1,2", "1"), "", "CONDITION_CHANGED"},
		{"condition for a new value", taxed("1,2", "1"), taxed("1,2,3", "1,3"), "", "ENUM_ARRAY_NARROWED"},
	})
}

func TestADefinitionThatSelectsValuesMayAcceptMore(t *testing.T) {
	const (
		ref      = `{"$ref":"#/$defs/d"}`
		card     = `"type":"object","properties":{"kind":{"const":"card"}%s},"required":["kind"%s]`
		onlyOne  = `"maxContains":1,"contains":{"$ref":"#/$defs/d","required":["main"]}`
		cardOr   = `"if":` + ref + `,"then":{"required":["id"]},"else":`
		bank     = `{"properties":{"kind":{"const":"bank"}},"required":["kind"]}`
		optional = `,"note":{"type":"string"}`
	)
	for _, c := range []struct {
		name, use, property string
		policy              Policy
		compatible          bool
	}{
		{"all items had the old form", onlyOne + `,"items":` + ref, "", Strict, true},
		{"other items may now count", onlyOne, "", Strict, false},
		{"a leading item may now count", onlyOne + `,"prefixItems":[{}],"items":` + ref, "", Strict, false},
		{"else has another kind", cardOr + bank, "", Strict, true},
		{"else has any kind", cardOr + `{}`, "", Strict, false},
		{"old cards may have any note", cardOr + bank, optional, Strict, false},
		{"old cards have no note", cardOr + bank, optional, Lenient, true},
		{"old items have no note", onlyOne + `,"items":` + ref, optional, Lenient, true},
		{"old cards have another note", `"properties":{"note":{"type":"null"}},` + cardOr + bank, optional, Lenient, false},
	} {
		with := func(property, required string) *Parsed {
			return mustParse(t, JSON, "{"+c.use+`,"$defs":{"d":{`+fmt.Sprintf(card, property, required)+"}}}")
		}
		if found := c.policy.Incompatibilities(with(c.property, ""), with("", `,"number"`)); (found == nil) != c.compatible {
			t.Errorf("%s: %q, want compatible = %t", c.name, found, c.compatible)
		}
	}
}

func TestAClosedSchemaOfManyKindsMayGainAProperty(t *testing.T) {
	const kinds = 100
	const kind = `{"required":["kind"],"properties":{"kind":{"const":%[1]d},"a%[1]d":{"type":"string"},"b%[1]d":{"type":"string"}}}`
	for keyword, branch := range map[string]string{
		"oneOf": kind,
		"anyOf": kind,
		"allOf": `{"if":{"properties":{"kind":{"const":%[1]d}}},"then":` + kind + `}`,
	} {
		writer := fmt.Sprintf(`{"type":"object","unevaluatedProperties":false,%q:[%s]}`, keyword, numbered(kinds, branch, ","))
		reader := strings.Replace(writer, `"a7":`, `"new":{"type":"null"},"a7":`, 1)
		if found := Incompatibilities(mustParse(t, JSON, reader), mustParse(t, JSON, writer)); found != nil {
			t.Errorf("%s of %d kinds: %q, want compatible", keyword, kinds, found)
		}
	}
}

package schema

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// draftURIs has the $schema of each draft. "none" has none.
var draftURIs = map[string]string{
	"4":    "http://json-schema.org/draft-04/schema#",
	"6":    "http://json-schema.org/draft-06/schema#",
	"7":    "http://json-schema.org/draft-07/schema#",
	"2019": "https://json-schema.org/draft/2019-09/schema",
	"2020": "https://json-schema.org/draft/2020-12/schema",
	"iglu": "http://iglucentral.com/schemas/com.snowplowanalytics.self-desc/schema/jsonschema/1-0-0#",
	"none": "",
}

const (
	allDrafts = "4 6 7 2019 2020 iglu none"
	oldDrafts = "4 6 7"
	newDrafts = "2019 2020 iglu none" // that have the keywords of 2019-09
)

// keywordCases have the members of a schema, and records that are separated by two spaces.
var keywordCases = []struct{ drafts, schema, valid, invalid string }{
	{allDrafts, `"type":"integer"`, `1  -0  1.0  1e2  120e-1  1e9999999`, `1.5  1e-1  "1"  null  1e-9999999`},
	{allDrafts, `"type":["number","null"]`, `1  1.5  null`, `true  ""  []  {}`},
	{allDrafts, `"type":["boolean","string","array","object"]`, `false  ""  []  {}`, `0  null`},
	{allDrafts, `"enum":[1,"é",null,[0],{"a":1,"b":2}]`, `1.0  "\u00e9"  null  [-0.0]  {"b":2,"a":10e-1}`, `"1"  true  [false]  {"a":1}  [0,0]`},
	{allDrafts, `"const":["a","b"]`, `["a","b"]`, `["b","a"]  ["a\"b"]  ["ab"]`},
	{allDrafts, `"const":null`, `null`, `0  false  "n"`},
	{allDrafts, `"minimum":-1.5,"maximum":9007199254740992`, `-1.5  0  9007199254740992  "x"`, `-1.51  9007199254740993  1e9999999  -1e99999999999`},
	{allDrafts, `"exclusiveMinimum":0,"exclusiveMaximum":10`, `1e-400  9.999`, `0  -0.0  10  1e1`},
	{"4 none", `"minimum":0,"exclusiveMinimum":true,"maximum":1,"exclusiveMaximum":false`, `0.5  1`, `0  1.1`},
	{allDrafts, `"multipleOf":0.01`, `19.99  0  -3  1e308  "x"`, `19.995  1e-3`},
	{allDrafts, `"multipleOf":1024`, `1e10  1e9999999`, `1e9  1025`},
	{allDrafts, `"minLength":2,"maxLength":2.0`, `"é😀"  "\ud83d\ude00a"  "a\ud83d"  1`, `"😀"  "abc"`},
	{allDrafts, `"pattern":"b+$"`, `"ab"  "a\u0062"  1`, `"ba"  "b\n"  ""`},
	{allDrafts, `"format":"email","deprecated":"use id","examples":1,"contentMediaType":"x","Type":"null"`, `"no address"`, ``},

	{allDrafts, `"items":{"type":"null"},"minItems":1,"maxItems":2`, `[null]  [null,null]  {}`, `[]  [null,1]  [null,null,null]`},
	{"4 6 7 2019 none", `"items":[{"type":"null"}],"additionalItems":{"type":"string"}`, `[]  [null,""]`, `[""]  [null,null]`},
	{allDrafts, `"items":{},"additionalItems":false`, `[1,2]`, ``},
	{"2020 none", `"prefixItems":[{"type":"null"}],"items":false`, `[]  [null]`, `[1]  [null,null]`},
	{oldDrafts + " 2019", `"prefixItems":[false],"items":{"type":"null"}`, `[null]`, `[1]`},
	{allDrafts, `"uniqueItems":true`, `[1,"1",true,[1],{"1":1}]  [[1,2],[2,1]]`, `[1,1.0]  [{"a":1,"b":2},{"b":2,"a":1}]`},
	{allDrafts, `"contains":{"const":1}`, `[0,1]  {}`, `[]  [0]`},
	{newDrafts, `"contains":{"const":1},"minContains":2,"maxContains":3`, `[1,0,1]`, `[1]  [1,1,1,1]`},
	{newDrafts, `"contains":false,"minContains":0`, `[]  [1]`, ``},
	{oldDrafts, `"contains":true,"minContains":2,"maxContains":0,"unevaluatedItems":false`, `[1]`, `[]`},

	{allDrafts, `"properties":{"a":{"type":"null"},"b":false},"required":["a","c"]`, `{"c":1,"\u0061":null}  []`, `{"a":null}  {"a":1,"c":1}  {"a":null,"b":1,"c":1}`},
	{allDrafts, `"properties":{"a":{"type":"null"}}`, `{"a":null,"a":null}`, `{"a":1,"a":null}  {"a":null,"a":1}`},
	{allDrafts, `"minProperties":1,"maxProperties":1`, `{"a":{"b":1,"c":1}}  []`, `{}  {"a":1,"b":1}`},
	{allDrafts, `"properties":{"ab":{"minimum":1}},"patternProperties":{"^a":{"maximum":2}},"additionalProperties":{"type":"null"}`,
		`{"ab":1,"ac":0,"b":null}`, `{"ab":0}  {"ab":3}  {"b":1}`},
	{allDrafts, `"required":["a"],"additionalProperties":false`, `1`, `{"a":1}`},
	{allDrafts, `"propertyNames":{"maxLength":1}`, `{"a":"long"}`, `{"ab":1}`},
	{allDrafts, `"dependencies":{"a":["b"],"c":{"maxProperties":1},"d":[]}`, `{"b":1}  {"a":1,"b":1}  {"c":1}  {"d":1}`, `{"a":1}  {"b":1,"c":1}`},
	{newDrafts, `"dependentRequired":{"a":["b"]},"dependentSchemas":{"c":false}`, `{"a":1,"b":1}`, `{"a":1}  {"c":1}`},
	{oldDrafts, `"dependentRequired":{"a":["b"]},"dependentSchemas":{"a":false},"unevaluatedProperties":false`, `{"a":1}`, ``},

	{allDrafts, `"allOf":[{"minimum":1},{"maximum":2}]`, `1  2`, `0  3`},
	{allDrafts, `"anyOf":[{"maximum":1},{"multipleOf":2}]`, `0  1  4`, `3`},
	{allDrafts, `"oneOf":[{"maximum":1},{"multipleOf":2}]`, `1  4`, `0  3`},
	{allDrafts, `"not":{"type":"null"}`, `1`, `null`},
	{allDrafts, `"if":{"minimum":10},"then":{"multipleOf":10},"else":{"const":1}`, `1  20`, `2  21`},
	{allDrafts, `"then":false,"else":false`, `1`, ``},

	{newDrafts, `"anyOf":[{"properties":{"a":{"const":1}}},{"properties":{"b":true}}],"unevaluatedProperties":false`,
		`{"a":1,"b":1}`, `{"a":2,"b":1}  {"c":1}`},
	{newDrafts, `"if":{"properties":{"a":{"const":1}}},"not":{"not":{"properties":{"b":true}}},"unevaluatedProperties":false`,
		`{"a":1}`, `{"a":2}  {"b":1}`},
	{newDrafts, `"allOf":[{"properties":{"a":true}},{"unevaluatedProperties":false}]`, `{}`, `{"a":1}`},
	{newDrafts, `"allOf":[{"unevaluatedProperties":true}],"unevaluatedProperties":false`, `{"a":1}`, ``},
	{newDrafts, `"properties":{"a":{"properties":{"b":true}}},"unevaluatedProperties":false`, `{"a":{"c":1}}`, `{"a":{"b":1},"b":1}`},
	{"2019", `"items":[true],"contains":true,"unevaluatedItems":false`, `[1]`, `[1,2]`},
	{"2020 none", `"prefixItems":[true],"contains":{"const":2},"unevaluatedItems":false`, `[1,2,2]`, `[1,2,3]`},

	{allDrafts, `"$ref":"#/components/schemas/A","components":{"schemas":{"A":{"type":"null"}}}`, `null`, `1`},
	{allDrafts, `"allOf":[{"$ref":"#/$defs/a~1b"},{"$ref":"#/definitions/c%25"}],"$defs":{"a/b":{"minimum":1}},"definitions":{"c%":{"maximum":1}}`, `1`, `0  2`},
	{allDrafts, `"type":"array","items":{"$ref":"#"}`, `[[],[[]]]`, `[[[1]]]`},
	{oldDrafts + " none", `"$ref":"#/$defs/a","maximum":1,"$defs":{"a":{"minimum":1}}`, `1  2`, `0`},
	{"2019 2020", `"$ref":"#/$defs/a","maximum":1,"$defs":{"a":{"minimum":1}}`, `1`, `0  2`},
	{"4", `"items":{"$ref":"#a"},"definitions":{"x":{"id":"#a","type":"null"}}`, `[null]`, `[1]`},
	{"6 7", `"items":{"$id":"urn:other","$ref":"#a"},"definitions":{"x":{"$id":"#a","type":"null"}}`, `[null]`, `[1]`},
	{newDrafts, `"$ref":"urn:a#b","$defs":{"x":{"$id":"urn:a","$defs":{"y":{"$anchor":"b","type":"null"}}}}`, `null`, `1`},
	{"2019", `"$recursiveAnchor":true,"maxItems":1,"$ref":"urn:list","$defs":{"x":{"$id":"urn:list","$recursiveAnchor":true,"items":{"$recursiveRef":"#"}}}`,
		`[[1]]`, `[[1,2]]`},
	{"2020 none", `"$ref":"urn:list","$defs":{"own":{"$dynamicAnchor":"item","type":"null"},` +
		`"x":{"$id":"urn:list","items":{"$dynamicRef":"#item"},"$defs":{"any":{"$dynamicAnchor":"item"}}}}`, `[null]`, `[1]`},
}

func inDraft(draft, members string) string {
	if draftURIs[draft] == "" {
		return "{" + members + "}"
	}
	return `{"$schema":"` + draftURIs[draft] + `",` + members + "}"
}

func recordsIn(list string) []string {
	return slices.DeleteFunc(strings.Split(list, "  "), func(record string) bool { return record == "" })
}

func expectVerdicts(t *testing.T, schema, valid, invalid string) {
	t.Helper()
	check := checker(t, JSON, schema)
	for _, record := range recordsIn(valid) {
		if err := check([]byte(record), Full); err != nil {
			t.Errorf("%s for %s: error = %v, want none", record, schema, err)
		}
	}
	for _, record := range recordsIn(invalid) {
		if err := check([]byte(record), Full); err == nil || errors.Is(err, ErrTooCostly) || strings.Contains(err.Error(), "cannot be used") {
			t.Errorf("%s for %s: error = %v, want that it is invalid", record, schema, err)
		}
	}
}

func TestEachKeywordOfEachDraft(t *testing.T) {
	for _, c := range keywordCases {
		for draft := range strings.FieldsSeq(c.drafts) {
			expectVerdicts(t, inDraft(draft, c.schema), c.valid, c.invalid)
		}
	}
}

func TestAReferencedDocumentWithoutADraftHasThatOfItsReferrer(t *testing.T) {
	other := Reference{Name: "other.json", Source: Source{Format: JSON, Text: `{"$ref":"#/$defs/a","maximum":1,"$defs":{"a":{}}}`}}
	for draft, isValid := range map[string]bool{"7": true, "2020": false} {
		p, err := Parse(Source{Format: JSON, Text: inDraft(draft, `"$ref":"other.json"`), References: []Reference{other}})
		if err != nil {
			t.Fatalf("parsing in draft %s: %v", draft, err)
		}
		if _, err := newSchema(p, 0).Encode([]byte("2")); (err == nil) != isValid {
			t.Errorf("draft %s: error = %v, want valid = %t", draft, err, isValid)
		}
	}
}

func TestOnlyJSONIsValid(t *testing.T) {
	expectVerdicts(t, `true`, " 1\n  -1E+2  \"\\\\\"  [ {\"]\" : [ ] } ]", "{  1 1  01  [1,]  \"\xff\"  \"\n\"  \ufeff1  NaN  \t")
}

func TestPatternsOfECMAScriptAndJava(t *testing.T) {
	for _, c := range []struct{ pattern, valid, invalid string }{
		{`^\u00e9\u{1F600}+\ud83d\ude00$`, `"é😀😀"`, `"é😀"`},
		{`^[\u0020-\ud7ff\u005d]$`, `"é"  "]"`, `"😀"`},
		{`^\\s$`, `"\\s"`, `" "`},
		{`^[\s-_]+$`, `"\u00a0-_"`, `"A"`},
		{`^[[:digit:]\s][^]\s][[]$`, `"\u00a0a["`, `"1\u00a0["  "1]["`},
		{`^\p{Script=Greek}\p{Letter}\p{Alpha}$`, `"αéé"`, `"aéé"`},
		{`^\cJ[^]$`, `"\n\n"`, `"J\n"`},
		{`^(?<first>a|b)\k<first>(?<!bb)$`, `"aa"`, `"ab"  "bb"`},
		{`^\p{Alnum}[\p{Punct}]\Q.*\E$`, `"a$.*"`, `"é$.*"  "a$ab"`},
		{`^(?=a)\p{Alnum}++\d?$`, `"a1"`, `"b"`},
		{`^(?!0)\d\-[\w-.]+\@$`, `"1-a.b@"`, `"0-a@"`}, // valid in Java, and in ECMAScript without its flag u
		{`(?i)\bab\b`, `"x AB"`, `"xAB"`},
	} {
		expectVerdicts(t, `{"pattern":`+treeStyle{}.print(c.pattern)+`}`, c.valid, c.invalid)
	}
}

func TestWhiteSpaceIsThatOfECMAScript(t *testing.T) {
	r := jsonRun{left: maxCheckSteps}
	for pattern, wantsSpace := range map[string]bool{`\s`: true, `[\s]`: true, `[^\S]`: true, `\S`: false, `[\S]`: false, `[^\s]`: false} {
		compiled, err := compilePattern(pattern, stepBudget("compiling"))
		if err != nil {
			t.Fatalf("compiling %s: %v", pattern, err)
		}

		for c := range rune(0x10001) {
			isSpace := unicode.Is(unicode.Z, c) || strings.ContainsRune("\t\n\v\f\r\ufeff", c)
			if got := r.matches(compiled, []byte(string(c))); got != (isSpace == wantsSpace) {
				t.Errorf("%s matches %U = %t, want %t", pattern, c, got, !got)
			}
		}
	}
}

func TestAFailureNamesTheFieldOfTheClosestBranch(t *testing.T) {
	check := checker(t, JSON, `{"oneOf":[
		{"type":"string"},
		{"required":["action","issue"],"properties":{"action":{"const":"opened"},"issue":{"properties":{"labels":{"items":{"enum":["a","b"]}}}}}},
		{"required":["action","issue"],"properties":{"action":{"enum":["closed"]},"issue":{"required":["at"]}}},
		{"required":["ref"],"properties":{"action":false,"ref":{"maxLength":2},"a/b":{"not":{}}}},
		{"required":["ref","both"],"properties":{"both":true}}]}`)

	for record, want := range map[string]string{
		`{"issue":{"labels":["a","c"]},"action":"opened"}`: `/issue/labels/1: "c" fails enum: ["a", "b"]`,
		`{"action":"closed","issue":{}}`:                   `/issue: missing properties: ["at"]`,
		`{"ref":"long"}`:                                   `/ref: "long" fails maxLength: 2`,
		`{"ref":"","a/b":1}`:                               `/a~1b: 1 fits the schema under not`,
		`{"ref":"","both":1}`:                              `/: {"ref":"","both":1} fits several branches of oneOf`,
	} {
		if err := check([]byte(record), Brief); err == nil || err.Error() != want {
			t.Errorf("%s: error = %v, want %s", record, err, want)
		}
	}
}

func TestAStoredSchemaIsUnusableOnlyForAFlawThatARecordCanReach(t *testing.T) {
	metaSchema := Reference{Name: "urn:meta", Source: Source{Format: JSON, Text: `{"$vocabulary":{}}`}}
	for text, want := range map[string]string{
		`{"items":{"pattern":"("}}`:                                `pattern "("`,
		`{"items":{"$ref":"missing.json"}}`:                        "missing.json",
		`{"$schema":"urn:meta"}`:                                   "$vocabulary",
		`{"$defs":{"a":{"pattern":"("},"b":{"$ref":"gone.json"}}}`: "",
		`{"required":true,"type":"any","minimum":"1","items":1}`:   "",
	} {
		p, err := ParseStored(Source{Format: JSON, Text: text, References: []Reference{metaSchema}})
		if err != nil {
			t.Fatalf("parsing %s: %v", text, err)
		}
		if _, err := p.Compile(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("compiling %s: error = %v, want one with %q", text, err, want)
		}
	}
}

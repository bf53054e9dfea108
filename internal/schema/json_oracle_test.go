package schema

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/testseed"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// compileOracle gives a schema to another validator, which reads one without $schema as 2020-12.
func compileOracle(text string) (*jsonschema.Schema, error) {
	const uri = "schema:///s.json"
	tree, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, err
	}

	c := jsonschema.NewCompiler()
	c.UseLoader(jsonschema.SchemeURLLoader{}) // which opens nothing
	if err := c.AddResource(uri, tree); err != nil {
		return nil, err
	}
	return c.Compile(uri)
}

// compareWithOracle reports whether a record is valid, and fails unless both validators say so.
func compareWithOracle(t *testing.T, both judged, record string) (isValid bool) {
	t.Helper()
	value, want := jsonschema.UnmarshalJSON(strings.NewReader(record))
	if want == nil {
		want = both.validator.Validate(value)
	}

	got := both.codec.(*jsonCodec).check([]byte(record), Brief)
	if got == ErrNeedsFull {
		got = both.codec.(*jsonCodec).check([]byte(record), Full)
	}
	if (got == nil) != (want == nil) || errors.Is(got, ErrTooCostly) {
		t.Fatalf("%s for %s: error = %v, want that of the oracle: %v", record, both.Text(), got, want)
	}
	return got == nil
}

// forDraft rewrites a generated schema with the older keywords.
func forDraft(document jsonMap, draft string) {
	document["$schema"] = draftURIs[draft]
	if draft == "2020" {
		return
	}

	for _, s := range subschemas([]any{document, document["$defs"].(jsonMap)["d"]}) {
		if tuple, isSet := s["prefixItems"]; isSet {
			if rest, hasRest := s["items"]; hasRest {
				s["additionalItems"] = rest
			}
			s["items"] = tuple
			delete(s, "prefixItems")
		}
		if values, isSet := s["enum"].([]any); isSet {
			s["enum"] = slices.Compact(values) // the meta-schema of draft 7 forbids a repetition
		}
		if draft == "7" && s["dependentRequired"] != nil {
			s["dependencies"] = s["dependentRequired"]
		}
	}
}

// newComparedSchema adds the oneOf that jsonGenerator leaves out.
func newComparedSchema(t *testing.T, g jsonGenerator) judged {
	document := g.schema(2+g.IntN(2), true)
	document["$defs"] = jsonMap{"d": g.schema(1, false)}
	if g.IntN(4) == 0 {
		document["oneOf"] = []any{g.schema(1, true), g.schema(1, true)}
	}
	forDraft(document, g.pick("7", "2019", "2020", "2020").(string))
	return parseForBoth(t, document)
}

//race:off validates many records in one goroutine
func TestAnotherValidatorAgreesOnEachGeneratedRecord(t *testing.T) {
	const schemas, records = 1500, 30
	g := jsonGenerator{rand.New(rand.NewPCG(testseed.New(t), 0))}
	valid := 0
	for range schemas {
		both := newComparedSchema(t, g)
		for range records {
			text, _ := json.MarshalIndent(g.record(2), "", g.pick("", " ").(string))
			if compareWithOracle(t, both, string(text)) {
				valid++
			}
		}
	}

	if all := schemas * records; valid < all/5 || valid > 4*all/5 {
		t.Errorf("%d of %d records are valid, want between a fifth and four fifths", valid, all)
	}
}

// The fuzzer writes the record, and chooses the schema by its seed.
func FuzzValidateAgainstAnotherValidator(f *testing.F) {
	for i, c := range keywordCases {
		for _, record := range recordsIn(c.valid) {
			f.Add(uint64(i), record)
		}
	}
	hugeExponent := regexp.MustCompile(`[eE][-+]?\d{4}`) // on which the oracle panics

	f.Fuzz(func(t *testing.T, seed uint64, record string) {
		// The oracle takes the last value of a repeated name, and accepts invalid UTF-8.
		isAmbiguous := json.Valid([]byte(record)) && !jsontext.Value(record).IsValid()
		if !isAmbiguous && !hugeExponent.MatchString(record) {
			compareWithOracle(t, newComparedSchema(t, jsonGenerator{rand.New(rand.NewPCG(seed, 0))}), record)
		}
	})
}

// Package regexp agrees on each pattern that is left as it is written.
func FuzzPattern(f *testing.F) {
	f.Add(`(?m)^(a|b*)+\b.{2,3}$`, "x\nab cd")
	f.Add(`(?i)[^k]\pL|^$`, "K\u212aé")

	f.Fuzz(func(t *testing.T, pattern, text string) {
		compiled, err := compilePattern(pattern, stepBudget("compiling"))
		if err != nil || fromJava(fromECMAScript(propertyNames.Replace(pattern))) != pattern || compiled.program == nil {
			return
		}

		r := jsonRun{left: maxCheckSteps}
		if got, want := r.matches(compiled, []byte(text)), regexp.MustCompile(pattern).MatchString(text); got != want && r.left >= 0 {
			t.Fatalf("%q matches %q = %t, want %t", pattern, text, got, want)
		}
	})
}

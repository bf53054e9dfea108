package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp/syntax"
	"strings"

	"github.com/dlclark/regexp2"
	"github.com/google/jsonschema-go/jsonschema"
)

// decode does not validate: JSON can be read without its schema.
func (*jsonCodec) decode(payload []byte, _ []int) ([]byte, string, error) {
	return payload, "", json.Unmarshal(payload, new(json.RawMessage))
}

func (c *jsonCodec) encode(text []byte, _ []int) ([]byte, error) {
	validator, err := c.validator()
	if err != nil {
		return nil, fmt.Errorf("the schema cannot be used: %w", err)
	}
	tree, err := parseTree(string(text), valueBudget())
	if err != nil {
		return nil, err
	}
	own := newOwnKeywords(validator.backtracking)
	if err := c.weigh(c.root, tree, 0, stepBudget("validating it"), own); err != nil {
		return nil, err
	}
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		return nil, err
	}
	resolved := validator.usual
	if own.matter() {
		if resolved, err = c.compile(own); err != nil {
			return nil, fmt.Errorf("the schema cannot be used: %w", err)
		}
	}
	if err := resolved.Validate(value); err != nil {
		return nil, own.explain(err)
	}
	return text, nil
}

// jsonValidator is a schema that is compiled for validation.
type jsonValidator struct {
	usual        *jsonschema.Resolved       // for the records in which ownKeywords do not matter
	backtracking map[string]*regexp2.Regexp // the patterns that are beyond RE2
}

func (c *jsonCodec) newValidator() (_ *jsonValidator, err error) {
	if c.unresolved != nil {
		return nil, c.unresolved
	}
	v := &jsonValidator{backtracking: map[string]*regexp2.Regexp{}}
	steps := stepBudget("compiling its patterns")
	for _, pattern := range c.patterns {
		beyondRE2 := weighPattern(pattern, steps) != nil
		if err := steps.spend(0); err != nil {
			return nil, err
		}
		if beyondRE2 {
			if v.backtracking[pattern], err = compileBacktracking(pattern); err != nil {
				return nil, err
			}
		}
	}
	v.usual, err = c.compile(newOwnKeywords(v.backtracking))
	return v, err
}

// compile gives the schema to the library, with the results of own in place of those keywords.
func (c *jsonCodec) compile(own *ownKeywords) (*jsonschema.Resolved, error) {
	s, err := parseDraft(c.text, own)
	if err != nil {
		return nil, err
	}
	load := func(uri *url.URL) (*jsonschema.Schema, error) {
		text, ok := c.loaded[uri.String()]
		if !ok {
			return nil, fmt.Errorf("%s: %w", uri, errNoReference)
		}
		return parseDraft(text, own)
	}
	return s.Resolve(&jsonschema.ResolveOptions{BaseURI: localBase + rootFile, Loader: load})
}

// weighPattern charges the size of a compiled pattern, which repetitions multiply.
func weighPattern(pattern string, steps *budget) error {
	const classSize = 100 // of \pL and its like
	if err := steps.spend(4*len(pattern) + classSize*strings.Count(strings.ToLower(pattern), `\p`)); err != nil {
		return err
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return err
	}
	var size func(*syntax.Regexp) int
	size = func(re *syntax.Regexp) int {
		n := 1
		if re.Op == syntax.OpLiteral {
			n = len(re.Rune)
		}
		for _, sub := range re.Sub {
			n += size(sub)
		}
		return n * max(1, re.Min, re.Max)
	}
	return steps.spend(size(parsed))
}

// weigh visits at least the pairs of a schema and a value that the validator would. The
// validator has no limit of its own, and references can repeat a schema without end.
// It evaluates own for each pair.
func (c *jsonCodec) weigh(schema, value any, depth int, steps *budget, own *ownKeywords) (err error) {
	s, ok := schema.(*object)
	if err = steps.spend(1 + len(s.list("enum"))/16 + len(s.child("properties").names())/16); err != nil || !ok {
		return err
	}
	if depth > maxJSONDepth {
		return errors.New("the schema's references form a cycle, or the value is nested too deeply")
	}
	if err = own.evaluate(s, value, steps); err != nil {
		return err
	}

	visit := func(value any, schemas ...any) {
		for _, schema := range schemas {
			if err == nil && schema != nil {
				err = c.weigh(schema, value, depth+1, steps, own)
			}
		}
	}

	visit(value, c.targets[s], s.get("not"), s.get("if"), s.get("then"), s.get("else"))
	visit(value, c.dynamic[dynamicAnchor(s)]...)
	for _, keyword := range []string{"allOf", "anyOf", "oneOf"} {
		visit(value, s.list(keyword)...)
	}

	elements, _ := value.([]any)
	tuple, rest := itemSchemas(s)
	for i := 0; i < len(elements) && err == nil; i++ {
		if visit(elements[i], true, s.get("contains"), s.get("unevaluatedItems")); i < len(tuple) {
			visit(elements[i], tuple[i])
		} else {
			visit(elements[i], rest)
		}
	}

	o, _ := value.(*object)
	patterns := s.child("patternProperties")
	for i := 0; i < len(o.names()) && err == nil; i++ {
		name := o.keys[i]
		visit(name, true, s.get("propertyNames"))
		visit(value, s.child("dependencies").get(name), s.child("dependentSchemas").get(name))
		if declared := s.child("properties").get(name); declared != nil {
			visit(o.get(name), declared)
		} else {
			visit(o.get(name), s.get("additionalProperties"), s.get("unevaluatedProperties"))
		}
		for _, pattern := range patterns.names() {
			visit(o.get(name), patterns.get(pattern))
		}
	}
	return err
}

// parseDraft parses a schema as draft 7 or 2020-12, the two that the library validates.
// Registries also take drafts 4, 6 and 2019-09.
func parseDraft(text string, own *ownKeywords) (*jsonschema.Schema, error) {
	var tree any
	d := json.NewDecoder(strings.NewReader(text))
	if d.UseNumber(); d.Decode(&tree) != nil {
		return nil, errors.New("it is not JSON")
	}
	if root, ok := tree.(map[string]any); ok {
		draft, _ := root["$schema"].(string)
		old := strings.Contains(draft, "json-schema.org/draft-0") && !strings.Contains(draft, "draft-03")
		if old {
			root["$schema"] = "http://json-schema.org/draft-07/schema#"
		} else if strings.Contains(draft, "json-schema.org/draft/20") || strings.Contains(draft, "json-schema.org/schema") {
			root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
		}
		eachSchema(root, func(s map[string]any) {
			upgrade(s, old)
			own.replace(s)
		})
	}
	upgraded, _ := json.Marshal(tree) // it was JSON
	s := new(jsonschema.Schema)
	return s, json.Unmarshal(upgraded, s)
}

// eachSchema calls visit with each object that may be a schema, the inner ones first.
func eachSchema(node any, visit func(map[string]any)) {
	list, _ := node.([]any)
	for _, element := range list {
		eachSchema(element, visit)
	}
	s, ok := node.(map[string]any)
	if !ok {
		return
	}
	for keyword, value := range s {
		switch keyword {
		case "const", "enum", "default", "examples": // data
		case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas":
			named, _ := value.(map[string]any)
			for _, child := range named {
				eachSchema(child, visit)
			}
		default:
			eachSchema(value, visit)
		}
	}
	visit(s)
}

// upgrade rewrites the keywords whose form has changed: draft 4's boolean bounds and,
// unless the target is draft 7, tuples.
func upgrade(s map[string]any, draft7 bool) {
	move := func(from, to string) {
		if delete(s, to); s[from] != nil {
			s[to] = s[from]
		}
		delete(s, from)
	}
	for bound, flag := range map[string]string{"minimum": "exclusiveMinimum", "maximum": "exclusiveMaximum"} {
		if exclusive, ok := s[flag].(bool); exclusive {
			move(bound, flag)
		} else if ok {
			delete(s, flag)
		}
	}
	if _, tuple := s["items"].([]any); tuple && !draft7 {
		move("items", "prefixItems")
		move("additionalItems", "items")
	}
}

package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/google/jsonschema-go/jsonschema"
)

// parseTree parses one JSON value and keeps the digits of its numbers.
func parseTree(text []byte) (tree any, err error) {
	if !utf8.Valid(text) {
		return nil, errNotUTF8
	}
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return tree, d.Decode(&tree)
}

// jsonCodec validates only what it encodes: JSON can be read without its schema.
type jsonCodec struct {
	resolved func() (*jsonschema.Resolved, error)
}

func parseJSON(text string, references []document, dir string) (*jsonCodec, error) {
	tree, err := parseTree([]byte(text))
	if err != nil {
		return nil, err
	}
	if root, _ := tree.(map[string]any); root["type"] == "record" && root["fields"] != nil {
		return nil, errors.New("this is an Avro schema; give its file the extension .avsc")
	}
	load := func(uri *url.URL) (*jsonschema.Schema, error) {
		for _, r := range references {
			if name := uri.String(); name == r.name || strings.HasSuffix(name, "/"+strings.TrimPrefix(r.name, "./")) {
				return parseDraft(r.text)
			}
		}
		name, relative := strings.CutPrefix(uri.String(), localBase)
		if dir == "" || !relative || !filepath.IsLocal(name) {
			return nil, fmt.Errorf("%s is neither a schema reference of the registry nor a file below the schema's directory", uri)
		}
		text, err := readText(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		return parseDraft(text)
	}
	return &jsonCodec{sync.OnceValues(func() (*jsonschema.Resolved, error) {
		s, err := parseDraft(text)
		if err != nil {
			return nil, err
		}
		return s.Resolve(&jsonschema.ResolveOptions{BaseURI: localBase + rootFile, Loader: load})
	})}, nil
}

// localBase stands for the schema's directory in the URI of a relative $ref.
const localBase = "schema:///local/"

// parseDraft parses a schema as draft 7 or 2020-12, the two that the library validates.
// Registries also take drafts 4, 6 and 2019-09.
func parseDraft(text string) (*jsonschema.Schema, error) {
	tree, err := parseTree([]byte(text))
	if err != nil {
		return nil, err
	}
	if root, ok := tree.(map[string]any); ok {
		draft, _ := root["$schema"].(string)
		old := strings.Contains(draft, "json-schema.org/draft-0") && !strings.Contains(draft, "draft-03")
		if old {
			root["$schema"] = "http://json-schema.org/draft-07/schema#"
		} else if strings.Contains(draft, "json-schema.org/draft/20") || strings.Contains(draft, "json-schema.org/schema") {
			root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
		}
		upgrade(root, old)
	}
	upgraded, _ := json.Marshal(tree) // it was JSON
	s := new(jsonschema.Schema)
	return s, json.Unmarshal(upgraded, s)
}

// upgrade rewrites the keywords whose form has changed: draft 4's boolean bounds and,
// unless the target is draft 7, tuples.
func upgrade(node any, draft7 bool) {
	list, _ := node.([]any)
	for _, element := range list {
		upgrade(element, draft7)
	}
	s, _ := node.(map[string]any)
	for keyword, value := range s {
		switch keyword {
		case "const", "enum", "default", "examples": // data
		case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas":
			named, _ := value.(map[string]any)
			for _, child := range named {
				upgrade(child, draft7)
			}
		default:
			upgrade(value, draft7)
		}
	}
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

func (*jsonCodec) decode(payload []byte, _ []int) ([]byte, error) {
	return payload, json.Unmarshal(payload, new(json.RawMessage))
}

func (c *jsonCodec) encode(text []byte, _ []int) ([]byte, error) {
	schema, err := c.resolved()
	if err != nil {
		return nil, fmt.Errorf("the schema cannot be used: %w", err)
	}
	if !utf8.Valid(text) {
		return nil, errNotUTF8
	}
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		return nil, err
	}
	return text, schema.Validate(value)
}

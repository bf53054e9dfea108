package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"

	"github.com/google/jsonschema-go/jsonschema"
)

// jsonCodec validates only what it encodes: JSON can be read without its schema.
type jsonCodec struct {
	resolved func() (*jsonschema.Resolved, error)
}

func parseJSON(text string, references []document) (*jsonCodec, error) {
	var probe struct {
		Type   any
		Fields []any
	}
	if json.Unmarshal([]byte(text), &probe) == nil && probe.Type == "record" && probe.Fields != nil {
		return nil, errors.New("this is an Avro schema; give its file the extension .avsc")
	}
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil {
		return nil, err
	}
	load := func(uri *url.URL) (*jsonschema.Schema, error) {
		for _, r := range references {
			if name := uri.String(); name == r.name || strings.HasSuffix(name, "/"+r.name) {
				s := new(jsonschema.Schema)
				return s, json.Unmarshal([]byte(r.text), s)
			}
		}
		return nil, fmt.Errorf("%s is not a schema reference of the registry", uri)
	}
	return &jsonCodec{sync.OnceValues(func() (*jsonschema.Resolved, error) {
		var s jsonschema.Schema
		if err := json.Unmarshal([]byte(text), &s); err != nil {
			return nil, err
		}
		return s.Resolve(&jsonschema.ResolveOptions{BaseURI: "schema:///root", Loader: load})
	})}, nil
}

func (*jsonCodec) decode(payload []byte, _ []int) ([]byte, error) {
	return payload, json.Unmarshal(payload, new(json.RawMessage))
}

func (c *jsonCodec) encode(text []byte, _ []int) ([]byte, error) {
	schema, err := c.resolved()
	if err != nil {
		return nil, err
	}
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		return nil, err
	}
	return text, schema.Validate(value)
}

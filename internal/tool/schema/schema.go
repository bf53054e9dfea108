package schema

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"barnabas/internal/java/textfile"

	"github.com/twmb/franz-go/pkg/sr"
)

// The limits of invariant 2.
const (
	maxPayload    = 1 << 20
	maxOutput     = 16 << 20
	maxDepth      = 100
	maxSchema     = 4 << 20
	maxReferences = 100
)

var errTooLarge = fmt.Errorf("it would decode to more than %d MiB", maxOutput>>20)

// codec converts between a payload and JSON. index selects a Protobuf message.
type codec interface {
	decode(payload []byte, index []int) (text []byte, err error)
	encode(text []byte, index []int) (payload []byte, err error)
}

// Schema is a parsed schema. It may be used from any goroutine.
type Schema struct {
	source sr.Schema
	id     int // in the registry; 0 for a local file
	codec  codec
	index  []int // of the Protobuf message to use where a payload names none
}

// document is the text of a schema, under the name by which others refer to it.
type document struct{ name, text string }

// parse parses a schema. Its references come in dependency order, and dir, if not empty,
// holds the files that a Protobuf schema imports.
func parse(source sr.Schema, references []document, dir string) (s *Schema, err error) {
	s = &Schema{source: source}
	switch source.Type {
	case sr.TypeProtobuf:
		s.codec, err = parseProtobuf(source.Schema, references, dir)
		s.index = []int{0}
	case sr.TypeJSON:
		s.codec, err = parseJSON(source.Schema, references)
	default:
		s.codec, err = parseAvro(source.Schema, references)
	}
	if err != nil {
		return nil, fmt.Errorf("invalid %s schema: %w", s.Format(), err)
	}
	return s, nil
}

// Extensions are the endings of the files that Load reads.
var Extensions = []string{".avsc", ".proto", ".json"}

// Load reads a schema file. Its extension gives the format.
func Load(file string) (*Schema, error) {
	var source sr.Schema
	switch strings.ToLower(filepath.Ext(file)) {
	case ".avsc":
		source.Type = sr.TypeAvro
	case ".proto":
		source.Type = sr.TypeProtobuf
	case ".json":
		source.Type = sr.TypeJSON
	default:
		return nil, fmt.Errorf("schema file %s: expected a name that ends in .avsc (Avro), .proto (Protobuf) or .json (JSON Schema)", file)
	}
	var err error
	if source.Schema, err = readText(file); err != nil {
		return nil, err
	}
	s, err := parse(source, nil, filepath.Dir(file))
	if err != nil {
		return nil, fmt.Errorf("schema file %s: %w", file, err)
	}
	return s, nil
}

func readText(file string) (string, error) {
	text, err := textfile.Read(file, maxSchema)
	return string(text), err
}

// Format returns Avro, Protobuf or JSON.
func (s *Schema) Format() string {
	switch s.source.Type {
	case sr.TypeProtobuf:
		return "Protobuf"
	case sr.TypeJSON:
		return "JSON"
	}
	return "Avro"
}

// Text returns the schema as it was written.
func (s *Schema) Text() string { return s.source.Schema }

// WithMessage returns a Protobuf schema that uses the named message instead of its first.
func (s *Schema) WithMessage(name string) (*Schema, error) {
	p, ok := s.codec.(*protobufCodec)
	if !ok {
		return nil, errors.New("only a Protobuf schema has messages")
	}
	selected := *s
	var err error
	selected.index, err = p.find(name)
	return &selected, err
}

// Encode converts JSON to a payload, which is framed if the schema is in a registry.
func (s *Schema) Encode(text []byte) ([]byte, error) {
	payload, err := s.codec.encode(text, s.index)
	if err != nil {
		return nil, fmt.Errorf("does not match the %s schema: %w", s.Format(), err)
	}
	if s.id == 0 {
		return payload, nil
	}
	header, err := new(sr.ConfluentHeader).AppendEncode(nil, s.id, s.index)
	return append(header, payload...), err
}

// decode converts a payload to JSON. framed means that it followed a schema id.
func (s *Schema) decode(payload []byte, framed bool) ([]byte, error) {
	index := s.index
	if framed && s.source.Type == sr.TypeProtobuf {
		var err error
		if index, payload, err = new(sr.ConfluentHeader).DecodeIndex(payload, maxDepth); err != nil {
			return nil, fmt.Errorf("invalid Protobuf message index: %w", err)
		}
	}
	if len(payload) > maxPayload {
		return nil, fmt.Errorf("it is larger than %d MiB", maxPayload>>20)
	}
	return s.codec.decode(payload, index)
}

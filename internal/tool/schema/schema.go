package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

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

var (
	errTooLarge = fmt.Errorf("it would decode to more than %d MiB", maxOutput>>20)
	errTooDeep  = fmt.Errorf("it is nested deeper than %d levels", maxDepth)
	errNotUTF8  = errors.New("it is not UTF-8")
)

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
// holds the files that a Protobuf or JSON schema refers to.
func parse(source sr.Schema, references []document, dir string) (s *Schema, err error) {
	s = &Schema{source: source}
	switch source.Type {
	case sr.TypeProtobuf:
		s.codec, err = parseProtobuf(source.Schema, references, dir)
		s.index = []int{0}
	case sr.TypeJSON:
		s.codec, err = parseJSON(source.Schema, references, dir)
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
	if source.Type == sr.TypeAvro {
		source.Schema = withoutComments(source.Schema)
	}
	if source.Type != sr.TypeProtobuf {
		if err := checkSyntax(source.Schema); err != nil {
			return nil, fmt.Errorf("schema file %s: %w", file, err)
		}
	}
	s, err := parse(source, nil, filepath.Dir(file))
	if err != nil {
		return nil, fmt.Errorf("schema file %s: %w", file, err)
	}
	if p, ok := s.codec.(*protobufCodec); ok && p.file.Messages().Len() == 0 {
		return nil, fmt.Errorf("schema file %s defines no message", file)
	}
	return s, nil
}

// readText ends lines with LF, without which a comment would not end.
func readText(file string) (string, error) {
	text, err := textfile.Read(file, maxSchema)
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), err
}

// withoutComments removes the comments that Java's Avro allows, and keeps the line numbers.
func withoutComments(text string) string {
	return regexp.MustCompile(`"(?:[^"\\]|\\.)*"|//.*|(?s:/\*.*?\*/)`).ReplaceAllStringFunc(text, func(token string) string {
		if token[0] == '"' {
			return token
		}
		return " " + strings.Repeat("\n", strings.Count(token, "\n"))
	})
}

// checkSyntax names the line in which a text stops being JSON.
func checkSyntax(text string) error {
	if i := slices.IndexFunc(strings.Split(text, "\n"), func(line string) bool { return !utf8.ValidString(line) }); i >= 0 {
		return fmt.Errorf("line %d is not UTF-8; save the file as UTF-8", i+1)
	}
	if err, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
		return fmt.Errorf("line %d: invalid JSON: %w", 1+strings.Count(text[:max(0, err.Offset-1)], "\n"), err)
	}
	return nil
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

// decodeFramed decodes what follows a schema id.
func (s *Schema) decodeFramed(data []byte) ([]byte, error) {
	index, payload, err := s.splitIndex(data)
	if err != nil {
		return nil, err
	}
	return s.decode(payload, index)
}

// splitIndex removes the message index, which only Protobuf has.
func (s *Schema) splitIndex(data []byte) (index []int, rest []byte, err error) {
	if s.source.Type != sr.TypeProtobuf {
		return nil, data, nil
	}
	if index, rest, err = new(sr.ConfluentHeader).DecodeIndex(data, maxDepth); err != nil {
		err = fmt.Errorf("invalid Protobuf message index: %w", err)
	}
	return index, rest, err
}

// decode converts a payload to JSON. A nil index selects the schema's own message.
func (s *Schema) decode(payload []byte, index []int) ([]byte, error) {
	if len(payload) > maxPayload {
		return nil, fmt.Errorf("it is larger than %d MiB", maxPayload>>20)
	}
	if index == nil {
		index = s.index
	}
	return s.codec.decode(payload, index)
}

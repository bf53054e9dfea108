package schema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Schema is a parsed schema with what a payload needs beside it: its id, and a message.
// It may be used from any goroutine.
type Schema struct {
	*Parsed
	id    int        // in the registry; 0 for a local file
	index []int      // of the Protobuf message to use where a payload names none
	path  ImportPath // from which Load has read it

	lengthPrefix bool    // see WithLengthPrefix
	doubt        idDoubt // see Decoded.Doubt
}

func newSchema(p *Parsed, id int) *Schema {
	s := &Schema{Parsed: p, id: id}
	if p.format == Protobuf {
		s.index = []int{0}
	}
	return s
}

// Messages returns the full names of a Protobuf schema's messages.
func (s *Schema) Messages() (names []string) {
	if p, ok := s.codec.(*protobufCodec); ok {
		eachMessage(p.file.Messages(), nil, func(m protoreflect.MessageDescriptor, _ []int) {
			names = append(names, string(m.FullName()))
		})
	}
	return names
}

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

// WithLengthPrefix returns a schema that encodes what Decoder.LengthPrefix reads.
func (s *Schema) WithLengthPrefix() *Schema {
	prefixed := *s
	prefixed.lengthPrefix = true
	return &prefixed
}

// isAvroBytes reports whether the whole schema is Avro's bytes. Confluent's serializers write such
// a value as it is, without the length that Avro puts before it.
func (s *Schema) isAvroBytes() bool {
	c, isAvro := s.codec.(*avroCodec)
	return isAvro && c.root.kind == "bytes"
}

// Encode converts JSON to a payload, which is framed if the schema is in a registry.
func (s *Schema) Encode(text []byte) ([]byte, error) {
	payload, err := s.codec.encode(text, s.index)
	if _, invalid := errors.AsType[*json.SyntaxError](err); invalid {
		return nil, fmt.Errorf("is not one JSON value: %w", err)
	} else if errors.Is(err, ErrTooCostly) && s.format == JSON {
		return nil, fmt.Errorf("cannot be checked against the %s schema: %w", s.format.Title(), err)
	} else if err != nil {
		return nil, fmt.Errorf("does not match the %s schema: %w", s.format.Title(), err)
	}
	if s.id == 0 {
		return payload, nil
	}

	if s.isAvroBytes() && !s.lengthPrefix {
		_, size := binary.Varint(payload)
		payload = payload[size:]
	}
	header, err := new(sr.ConfluentHeader).AppendEncode(nil, s.id, s.index)
	return append(header, payload...), err
}

// splitIndex removes the message index, which only Protobuf has.
func (s *Schema) splitIndex(data []byte) (index []int, rest []byte, err error) {
	if s.format != Protobuf {
		return nil, data, nil
	}
	if index, rest, err = new(sr.ConfluentHeader).DecodeIndex(data, maxDepth); err != nil {
		err = fmt.Errorf("invalid Protobuf message index: %w", err)
	}
	return index, rest, err
}

// decode converts a payload to JSON. A nil index selects the schema's own message.
func (s *Schema) decode(payload []byte, index []int) (text []byte, omitted string, err error) {
	if len(payload) > maxPayload {
		return nil, "", fmt.Errorf("it is larger than %d MiB", maxPayload>>20)
	}
	if index == nil {
		index = s.index
	}
	return s.codec.decode(payload, index)
}

package schema

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
)

// wireScan walks an encoded message without allocating, and charges what decoding it would
// cost. Two bytes of input can stand for a message of several hundred in memory.
type wireScan struct {
	left  *budget
	types *dynamicpb.Types // optional; resolves extensions and the content of an Any

	fieldCost     int  // of each value
	messageCost   int  // of each message, beside its fields
	groupByteCost int  // of each byte of a group
	printing      bool // whether to add what JSON repeats: bytes, and the names of fields and symbols

	known, unknown int    // fields seen
	firstUnknown   string // describes one
}

func (s *wireScan) field(m protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if f := m.Fields().ByNumber(number); f != nil || s.types == nil || !m.ExtensionRanges().Has(number) {
		return f
	}
	if extension, err := s.types.FindExtensionByNumber(m.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}

func wireType(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}

func (s *wireScan) message(data []byte, m protoreflect.MessageDescriptor, depth int) error {
	if depth > maxDepth {
		return errTooDeep
	}

	cost := s.messageCost
	for i := 0; s.printing && i < m.Fields().Len(); i++ {
		f := m.Fields().Get(i)
		if cost += len(f.Name()) + printedField; f.Enum() != nil {
			cost += len(f.Enum().Values().Get(0).Name())
		}
	}
	err := s.left.spend(cost)

	isAny := s.printing && m == anypb.File_google_protobuf_any_proto.Messages().Get(0)
	var parts [3][]byte // of an Any, by field number
	for len(data) > 0 && err == nil {
		number, wire, n := protowire.ConsumeTag(data)
		if n < 0 {
			return protowire.ParseError(n)
		}
		size := protowire.ConsumeFieldValue(number, wire, data[n:])
		if size < 0 {
			return protowire.ParseError(size)
		}

		value, f := data[n:n+size], s.field(m, number)
		if data = data[n+size:]; f == nil {
			if s.unknown++; s.unknown == 1 {
				s.firstUnknown = fmt.Sprintf("field %d of %s", number, m.FullName())
			}
			continue
		}
		s.known++
		if err = s.value(value, wire, f, depth); isAny && err == nil {
			parts[number], _ = protowire.ConsumeBytes(value)
		}
	}

	// Printing expands the content of an Any, so that content is measured too.
	if isAny && err == nil {
		if content, unknown := s.types.FindMessageByURL(string(parts[1])); unknown == nil {
			return s.message(parts[2], content.Descriptor(), depth+1)
		}
	}
	return err
}

// printedField is the memory that a field takes in JSON, beside its name and its value.
const printedField = 16

// value checks that one encoded value has the wire type of field f, and charges its cost to the
// budget. It scans a packed list element by element, and descends into a message or a group.
func (s *wireScan) value(value []byte, wire protowire.Type, f protoreflect.FieldDescriptor, depth int) error {
	expected, cost := wireType(f.Kind()), s.fieldCost
	switch {
	case wire == expected:
	case wire == protowire.BytesType && f.IsList() && f.Message() == nil:
		packed, _ := protowire.ConsumeBytes(value)
		for len(packed) > 0 {
			n := protowire.ConsumeFieldValue(f.Number(), expected, packed)
			if n < 0 {
				return protowire.ParseError(n)
			}
			if err := s.value(packed[:n], expected, f, depth); err != nil {
				return err
			}
			packed = packed[n:]
		}
		return nil
	default:
		return fmt.Errorf("field %d is not encoded as the %s %s", f.Number(), f.Kind(), f.FullName())
	}

	switch {
	case !s.printing:
	case f.Enum() != nil:
		n, _ := protowire.ConsumeVarint(value)
		if symbol := f.Enum().Values().ByNumber(protoreflect.EnumNumber(n)); symbol != nil {
			cost += len(symbol.Name())
		}
	case f.Message() == nil:
		cost += len(value)
	}
	if s.printing && f.IsExtension() {
		cost += len(f.FullName())
	}
	if err := s.left.spend(cost); err != nil || f.Message() == nil {
		return err
	}

	content, _ := protowire.ConsumeBytes(value)
	if wire == protowire.StartGroupType {
		// A group has no length, so each level of nested groups reads all that is within it again.
		if err := s.left.spend(s.groupByteCost * len(value)); err != nil {
			return err
		}
		content, _ = protowire.ConsumeGroup(f.Number(), value)
	}
	return s.message(content, f.Message(), depth+1)
}

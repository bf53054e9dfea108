package schema

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// ErrNoField is wrapped by the error for a column that the schema does not allow.
var ErrNoField = errors.New("the schema has no field")

// Column returns the conversion for a column. Its field has the same name, or else is the only one that differs just in case.
func (s *Schema) Column(name string) (*Column, error) {
	fields, others, err := s.cellTypes()
	if err != nil {
		return nil, err
	}
	if t, ok := fields[name]; ok {
		return &Column{Field: name, cellType: t}, nil
	}

	names := slices.Sorted(maps.Keys(fields))
	alike := slices.DeleteFunc(slices.Clone(names), func(field string) bool { return !strings.EqualFold(field, name) })
	switch {
	case len(alike) == 1:
		return &Column{Field: alike[0], cellType: fields[alike[0]]}, nil
	case others.types != 0:
		return &Column{Field: name, cellType: others}, nil
	}
	return nil, fmt.Errorf("%w %q, only %.300s", ErrNoField, name, strings.Join(names, ", "))
}

// WholeColumn returns the conversion for cells of which each is a whole value of the schema, as a key is.
func (s *Schema) WholeColumn() (*Column, error) {
	switch c := s.codec.(type) {
	case *avroCodec:
		return &Column{cellType: avroCell(c.root)}, nil
	case *jsonCodec:
		program, err := c.compiled()
		if err != nil {
			return nil, fmt.Errorf("the schema cannot be used: %w", err)
		}
		return &Column{cellType: jsonCell(func(except string) jsonTypes { return valueTypes(program.root, except) }, false)}, nil
	}
	return &Column{types: typeObject}, nil
}

// cellTypes returns the types of the schema's fields, and that of any other name. The latter has no types if none is allowed.
func (s *Schema) cellTypes() (fields map[string]cellType, others cellType, err error) {
	switch c := s.codec.(type) {
	case *avroCodec:
		return avroCells(c.root)
	case *protobufCodec:
		m, err := c.message(s.index)
		if err != nil {
			return nil, others, err
		}
		return c.cells(m.Descriptor()), others, nil
	}

	program, err := s.codec.(*jsonCodec).compiled()
	if err != nil {
		return nil, others, fmt.Errorf("the schema cannot be used: %w", err)
	}
	fields, others = jsonCells(program.root)
	return fields, others, nil
}

func avroCells(root *avroType) (fields map[string]cellType, others cellType, err error) {
	// A topic with tombstones may have a union of null and its record.
	candidates := []*avroType{root}
	if root.kind == "union" {
		candidates = slices.DeleteFunc(slices.Clone(root.children), func(t *avroType) bool { return t.kind == "null" })
	}
	if len(candidates) != 1 || !candidates[0].isObject() {
		return nil, others, fmt.Errorf("a row needs the schema of one record, not %s", root)
	}
	if candidates[0].kind == "map" {
		return nil, avroCell(candidates[0].children[0]), nil
	}

	fields = map[string]cellType{}
	for _, f := range candidates[0].fields {
		t := avroCell(f.of)
		_, hasDefault := f.fallback()
		t.optional = hasDefault && !t.verbatim // empty text is a value, which a default must not replace
		fields[f.name] = t
	}
	return fields, others, nil
}

func avroCell(t *avroType) (cell cellType) {
	branches := []*avroType{t}
	if t.kind == "union" {
		branches = t.children
	}

	for _, branch := range branches {
		_, isTime := branch.time()
		switch kind := branch.kind; {
		case isTime: // never a number, which a spreadsheet counts from another day and in other units
			cell.types |= typeString
			if len(branches) == 1 || len(branches) == 2 && slices.ContainsFunc(branches, func(b *avroType) bool { return b.kind == "null" }) {
				cell.parse = branch.checkTime
			}
		case branch.isDecimal(), kind == "float", kind == "double":
			cell.types |= typeNumber
		case kind == "int", kind == "long":
			cell.types |= typeInteger
		case kind == "enum", branch.logical == "uuid":
			cell.types |= typeString
		case kind == "string", kind == "bytes", kind == "fixed":
			cell.types |= typeString
			cell.verbatim = true
		case branch.isObject():
			cell.types |= typeObject
		default: // null, boolean and array have JSON's names
			cell.types |= typeNamed(kind)
		}
	}

	cell.check = func(value []byte) error {
		_, err := (&avroCodec{t}).encode(value, nil)
		return err
	}
	return cell
}

// checkTime returns a cell as it is. The encoder's own error would offer a number.
func (t *avroType) checkTime(text string) (string, error) {
	f, _ := t.time()
	if _, ok := f.parse(text); !ok {
		return "", notATime(text, f.layout)
	}
	return text, nil
}

func notATime(text, layout string) error {
	example := time.Date(2026, 3, 14, 9, 30, 0, 0, time.UTC).Format(layout)
	return fmt.Errorf("%s is not a date or time in the form %s, or is more precise", brief(text), example)
}

// cells has each field of a message under both of its names.
func (c *protobufCodec) cells(message protoreflect.MessageDescriptor) map[string]cellType {
	fields := map[string]cellType{}
	for i := range message.Fields().Len() {
		f := message.Fields().Get(i)
		cell := protobufCell(f)

		// Without presence, a number that is left out would read as 0.
		cell.optional = f.HasPresence() && f.Cardinality() != protoreflect.Required || f.Cardinality() == protoreflect.Repeated
		cell.check = func(value []byte) error {
			options := protojson.UnmarshalOptions{AllowPartial: true, Resolver: bytesForUnknown{c.types}}
			if options.Unmarshal(fmt.Appendf(nil, "{%q:%s}", f.JSONName(), value), dynamicpb.NewMessage(message)) != nil {
				return fmt.Errorf("%.60s is not a valid %s", value, protobufTypeName(f))
			}
			return nil
		}

		fields[string(f.Name())] = cell
		if !strings.EqualFold(f.JSONName(), string(f.Name())) {
			fields[f.JSONName()] = cell
		}
	}
	return fields
}

func protobufTypeName(f protoreflect.FieldDescriptor) string {
	switch {
	case f.Message() != nil:
		return string(f.Message().FullName())
	case f.Enum() != nil:
		return string(f.Enum().FullName())
	}
	return f.Kind().String()
}

// protobufCell follows Protobuf's JSON mapping.
func protobufCell(f protoreflect.FieldDescriptor) cellType {
	if f.IsList() {
		return cellType{types: typeArray}
	}
	if m := f.Message(); m != nil {
		switch m.ParentFile().Path() {
		case "google/protobuf/wrappers.proto":
			return protobufCell(m.Fields().ByName("value"))
		case "google/protobuf/timestamp.proto":
			return cellType{types: typeString, parse: toRFC3339}
		case "google/protobuf/duration.proto", "google/protobuf/field_mask.proto":
			return cellType{types: typeString}
		}
		return cellType{types: typeObject}
	}

	switch f.Kind() {
	case protoreflect.StringKind:
		return textCell
	case protoreflect.BytesKind, protoreflect.EnumKind:
		return cellType{types: typeString}
	case protoreflect.BoolKind:
		return cellType{types: typeBoolean}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return cellType{types: typeNumber}
	}
	return cellType{types: typeInteger}
}

// toRFC3339 takes the forms that an Avro timestamp does.
func toRFC3339(text string) (string, error) {
	at, err := parseTime(time.DateOnly+"T"+time.TimeOnly, text, true)
	if err != nil {
		return "", notATime(text, time.RFC3339Nano)
	}
	return at.Format(time.RFC3339Nano), nil
}

func jsonCells(root *jsonNode) (fields map[string]cellType, others cellType) {
	names, required := map[string]bool{}, map[string]bool{}
	admittedTypes(root, func(n *jsonNode) jsonTypes {
		if n.object != nil {
			for name, rule := range n.object.members {
				names[name] = true
				required[name] = required[name] || rule.required > 0
			}
		}
		return typeAny
	})

	fields = map[string]cellType{}
	for name := range names {
		fields[name] = jsonCell(func(except string) jsonTypes { return memberTypes(root, &name, except) }, !required[name])
	}
	return fields, jsonCell(func(except string) jsonTypes { return memberTypes(root, nil, except) }, false)
}

// jsonCell takes a function that returns a value's types, without the strings of one format.
// Validation ignores formats, so only the conversion can keep 01/02/2026 out of a date.
func jsonCell(typesExcept func(format string) jsonTypes, optional bool) cellType {
	cell := cellType{types: typesExcept(""), optional: optional}
	switch {
	case cell.types == typeAny:
		return textCell
	case cell.types&typeString == 0:
	case typesExcept("date")&typeString == 0:
		cell.parse = (&avroType{logical: "date"}).checkTime
	case typesExcept("date-time")&typeString == 0:
		cell.parse = toRFC3339
	default:
		cell.verbatim = true
	}
	return cell
}

// memberTypes returns the types of an object's member. A nil name stands for one that no schema lists.
func memberTypes(root *jsonNode, name *string, exceptFormat string) jsonTypes {
	return admittedTypes(root, func(n *jsonNode) jsonTypes {
		switch {
		case n.types&typeObject == 0:
			return 0
		case n.object == nil:
			return typeAny
		case name != nil && n.object.members[*name].schema != nil:
			return valueTypes(n.object.members[*name].schema, exceptFormat)
		case len(n.object.patterns) > 0:
			return typeAny
		}
		return valueTypes(n.object.additional, exceptFormat)
	})
}

func valueTypes(schema *jsonNode, exceptFormat string) jsonTypes {
	return admittedTypes(schema, func(n *jsonNode) jsonTypes {
		types := n.types
		if exceptFormat != "" && n.source.text("format") == exceptFormat {
			types &^= typeString
		}
		for _, enum := range n.enums {
			types &= enum.types
		}
		return types
	})
}

// admittedTypes combines what own returns for a schema and for those that it applies to the same value.
// It ignores conditions, so it may admit too much. The validation of the row rejects that.
func admittedTypes(schema *jsonNode, own func(*jsonNode) jsonTypes) jsonTypes {
	known := map[*jsonNode]jsonTypes{nil: typeAny}

	var visit func(n *jsonNode) jsonTypes
	visit = func(n *jsonNode) jsonTypes {
		if types, ok := known[n]; ok {
			return types
		}
		known[n] = typeAny // ends a cycle of references

		types := own(n)
		if rules := n.inPlace; rules != nil {
			types &= visit(rules.ref)
			for _, part := range rules.allOf {
				types &= visit(part)
			}
			for _, branches := range [][]*jsonNode{rules.anyOf, rules.oneOf} {
				var either jsonTypes
				for _, branch := range branches {
					either |= visit(branch)
				}
				if len(branches) > 0 {
					types &= either
				}
			}
		}
		known[n] = types
		return types
	}
	return visit(schema)
}

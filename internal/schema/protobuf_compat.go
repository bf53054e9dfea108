package schema

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufComparison matches messages by name and their fields by number. It visits each
// pair of messages once.
type protobufComparison struct {
	findings
	seen map[[2]protoreflect.FullName]bool
}

func compareProtobuf(reader, writer protoreflect.FileDescriptor) findings {
	c := protobufComparison{seen: map[[2]protoreflect.FullName]bool{}}
	if reader.Package() != writer.Package() {
		c.add("the package", "PACKAGE_CHANGED",
			"it is %q in the reader and %q in the writer", reader.Package(), writer.Package())
	} else {
		c.messages(reader.Messages(), writer.Messages())
	}
	return c.findings
}

func (c *protobufComparison) messages(reader, writer protoreflect.MessageDescriptors) {
	for i := range writer.Len() {
		w := writer.Get(i)
		switch r := reader.ByName(w.Name()); {
		case w.IsMapEntry(): // it comes and goes with its field
		case r == nil:
			c.add("message "+string(w.FullName()), "MESSAGE_REMOVED", "the writer has it and the reader does not")
		default:
			c.message(r, w)
			c.messages(r.Messages(), w.Messages())
		}
	}
}

func fieldName(f protoreflect.FieldDescriptor) string {
	return fmt.Sprintf("field %s (number %d)", f.FullName(), f.Number())
}

// oneofOf ignores the oneof that stands for an optional field of proto3.
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o
	}
	return nil
}

func (c *protobufComparison) message(reader, writer protoreflect.MessageDescriptor) {
	pair := [2]protoreflect.FullName{reader.FullName(), writer.FullName()}
	if c.seen[pair] {
		return
	}
	c.seen[pair] = true

	for i := range writer.Fields().Len() {
		w := writer.Fields().Get(i)
		r := reader.Fields().ByNumber(w.Number())
		if r != nil {
			c.field(r, w)
		} else if w.Cardinality() == protoreflect.Required {
			c.add(fieldName(w), "REQUIRED_FIELD_REMOVED", "the writer requires it and the reader lacks it")
		}
	}
	for i := range writer.Oneofs().Len() {
		if o := writer.Oneofs().Get(i); !o.IsSynthetic() {
			c.oneofRemovals(reader, o)
		}
	}

	for i := range reader.Fields().Len() {
		r := reader.Fields().Get(i)
		w := writer.Fields().ByNumber(r.Number())
		if r.Cardinality() == protoreflect.Required && (w == nil || w.Cardinality() != protoreflect.Required) {
			c.add(fieldName(r), "REQUIRED_FIELD_ADDED", "the reader requires it and the writer does not")
		}
	}
	for i := range reader.Oneofs().Len() {
		if o := reader.Oneofs().Get(i); !o.IsSynthetic() {
			c.oneof(o, writer)
		}
	}
}

// oneofRemovals rejects dropping a part of the writer's oneof: the reader would take such a
// value for none. Its fields may move, and it may be dropped as a whole.
func (c *protobufComparison) oneofRemovals(reader protoreflect.MessageDescriptor, o protoreflect.OneofDescriptor) {
	var dropped []protoreflect.FieldDescriptor
	for i := range o.Fields().Len() {
		if w := o.Fields().Get(i); reader.Fields().ByNumber(w.Number()) == nil {
			dropped = append(dropped, w)
		}
	}
	if len(dropped) == o.Fields().Len() && reader.Oneofs().ByName(o.Name()) == nil {
		return
	}
	for _, w := range dropped {
		c.add(fieldName(w), "ONEOF_FIELD_REMOVED", "the reader drops it from the oneof %s", o.Name())
	}
}

// oneof rejects a oneof of fields that the writer may set together.
func (c *protobufComparison) oneof(o protoreflect.OneofDescriptor, writer protoreflect.MessageDescriptor) {
	origins := map[protoreflect.Descriptor]bool{}
	var names []string
	for i := range o.Fields().Len() {
		w := writer.Fields().ByNumber(o.Fields().Get(i).Number())
		if w == nil {
			continue
		}
		var origin protoreflect.Descriptor = w
		if from := oneofOf(w); from != nil {
			origin = from
		}
		origins[origin], names = true, append(names, string(w.Name()))
	}
	kind := "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
	if writer.Oneofs().ByName(o.Name()) != nil {
		kind = "FIELD_MOVED_TO_EXISTING_ONEOF"
	}
	if len(origins) > 1 {
		c.add("oneof "+string(o.FullName()), kind,
			"it holds the fields %s, which the writer may set together", strings.Join(names, ", "))
	}
}

// kindGroup returns one kind for all those that read each other's values.
func kindGroup(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int64Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int32Kind
	case protoreflect.Sint64Kind:
		return protoreflect.Sint32Kind
	case protoreflect.BytesKind:
		return protoreflect.StringKind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	}
	return kind
}

func describeType(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map<" + describeType(f.MapKey()) + ", " + describeType(f.MapValue()) + ">"
	case f.Message() != nil:
		return f.Kind().String() + " " + string(f.Message().FullName())
	case f.Enum() != nil:
		return "enum " + string(f.Enum().FullName())
	}
	return f.Kind().String()
}

// nameInPackage identifies a field's type, so that an imported message may move to another package.
func nameInPackage(m protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

// typeChange returns the kind of an incompatible change of a field's type, or nothing.
func (c *protobufComparison) typeChange(r, w protoreflect.FieldDescriptor) string {
	switch {
	case r.IsMap() && w.IsMap():
		if change := c.typeChange(r.MapKey(), w.MapKey()); change != "" {
			return change
		}
		return c.typeChange(r.MapValue(), w.MapValue())
	case kindGroup(r.Kind()) != kindGroup(w.Kind()):
		if r.Message() == nil && w.Message() == nil {
			return "FIELD_SCALAR_KIND_CHANGED"
		}
		return "FIELD_KIND_CHANGED"
	case r.Message() == nil:
	case nameInPackage(r.Message()) != nameInPackage(w.Message()):
		return "FIELD_NAMED_TYPE_CHANGED"
	default:
		c.message(r.Message(), w.Message()) // it may come from another version of a reference
	}
	return ""
}

func (c *protobufComparison) field(r, w protoreflect.FieldDescriptor) {
	isNumber := w.Message() == nil && wireType(w.Kind()) != protowire.BytesType
	if change := c.typeChange(r, w); change != "" {
		c.add(fieldName(r), change, "the reader's %s cannot read the writer's %s", describeType(r), describeType(w))
	} else if isNumber && r.Cardinality() != w.Cardinality() {
		c.add(fieldName(r), "FIELD_NUMERIC_LABEL_CHANGED",
			"it is %s in the reader and %s in the writer", r.Cardinality(), w.Cardinality())
	}
}

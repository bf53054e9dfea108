package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

type protobufCodec struct {
	file  protoreflect.FileDescriptor
	types *dynamicpb.Types
}

// find returns the index of a message, by its full or its simple name.
func (c *protobufCodec) find(name string) ([]int, error) {
	var names []string
	var found [][]int
	var walk func(protoreflect.MessageDescriptors, []int)
	walk = func(messages protoreflect.MessageDescriptors, parent []int) {
		for i := range messages.Len() {
			m, index := messages.Get(i), append(slices.Clone(parent), i)
			if names = append(names, string(m.FullName())); string(m.FullName()) == name || string(m.Name()) == name {
				found = append(found, index)
			}
			walk(m.Messages(), index)
		}
	}
	if walk(c.file.Messages(), nil); len(found) != 1 {
		return nil, fmt.Errorf("%q is not exactly one of the messages %s", name, strings.Join(names, ", "))
	}
	return found[0], nil
}

func (c *protobufCodec) message(index []int) (*dynamicpb.Message, error) {
	var m protoreflect.MessageDescriptor
	messages := c.file.Messages()
	for _, i := range index {
		if i < 0 || i >= messages.Len() {
			return nil, fmt.Errorf("the schema has no message at index %v", index)
		}
		m = messages.Get(i)
		messages = m.Messages()
	}
	return dynamicpb.NewMessage(m), nil
}

func (c *protobufCodec) decode(payload []byte, index []int) ([]byte, error) {
	m, err := c.message(index)
	if err != nil {
		return nil, err
	}
	if err := (proto.UnmarshalOptions{RecursionLimit: maxDepth, Resolver: c.types}).Unmarshal(payload, m); err != nil {
		return nil, err
	}
	if err := c.inspect(m, 0, new(int)); err != nil {
		return nil, err
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true, Resolver: bytesForUnknown{c.types}}.Marshal(m)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer // protojson varies its spaces on purpose
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

var errUnknownFields = errors.New("it has fields that the Protobuf message lacks")

// fieldCost approximates the memory of a decoded field, beside its name.
const fieldCost = 32

// bytesForUnknown makes JSON show an Any whose type the schema lacks in base64.
type bytesForUnknown struct{ *dynamicpb.Types }

func (t bytesForUnknown) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	if found, err := t.Types.FindMessageByURL(url); err == nil {
		return found, nil
	}
	return new(wrapperspb.BytesValue).ProtoReflect().Type(), nil
}

// inspectAny inspects the message in an Any, which protojson would unpack without limits.
// It wraps a value of an unknown type for bytesForUnknown.
func (c *protobufCodec) inspectAny(m protoreflect.Message, depth int, output *int) (err error) {
	fields := m.Descriptor().Fields()
	url, value := m.Get(fields.ByName("type_url")).String(), m.Get(fields.ByName("value")).Bytes()
	*output += len(value)
	var content proto.Message = wrapperspb.Bytes(value)
	if known, err := c.types.FindMessageByURL(url); err == nil {
		content = known.New().Interface()
		if err := (proto.UnmarshalOptions{RecursionLimit: maxDepth, Resolver: c.types}).Unmarshal(value, content); err != nil {
			return err
		}
		if err := c.inspect(content.ProtoReflect(), depth+1, output); err != nil {
			return err
		}
	}
	value, err = proto.Marshal(content)
	m.Set(fields.ByName("value"), protoreflect.ValueOfBytes(value))
	return err
}

// inspect rejects a message whose JSON would omit data, or would be too large.
func (c *protobufCodec) inspect(m protoreflect.Message, depth int, output *int) (err error) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		*output += len(fields.Get(i).Name()) + fieldCost
	}
	switch {
	case *output > maxOutput:
		return errTooLarge
	case len(m.GetUnknown()) > 0:
		return fmt.Errorf("%w: %s", errUnknownFields, m.Descriptor().FullName())
	case depth > maxDepth:
		return errTooDeep
	case m.Descriptor() == anypb.File_google_protobuf_any_proto.Messages().Get(0):
		return c.inspectAny(m, depth, output)
	}
	var enum protoreflect.EnumDescriptor // of the current field
	visit := func(v protoreflect.Value) bool {
		switch v := v.Interface().(type) {
		case protoreflect.Message:
			err = c.inspect(v, depth+1, output)
		case protoreflect.EnumNumber:
			if symbol := enum.Values().ByNumber(v); symbol != nil {
				if *output += len(symbol.Name()); *output > maxOutput {
					err = errTooLarge
				}
			}
		}
		return err == nil
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if enum = f.Enum(); f.IsMap() {
			enum = f.MapValue().Enum()
		}
		switch {
		case f.IsMap():
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool { return visit(v) })
		case f.IsList():
			for i := 0; i < v.List().Len() && visit(v.List().Get(i)); {
				i++
			}
		default:
			visit(v)
		}
		return err == nil
	})
	return err
}

func (c *protobufCodec) encode(text []byte, index []int) ([]byte, error) {
	m, err := c.message(index)
	if err != nil {
		return nil, err
	}
	if err := (protojson.UnmarshalOptions{RecursionLimit: maxDepth, Resolver: c.types}).Unmarshal(text, m); err != nil {
		return nil, err
	}
	// Deterministic, so that equal keys stay equal. An empty message is not a null.
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{}, m)
}

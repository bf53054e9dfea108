package schema

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// The parser leaves options as they were written. This file interprets them, so that a
// text and its compiled descriptor print alike. Registries accept options that are unknown
// or mistyped, so those stay as they are.

type option = descriptorpb.UninterpretedOption

func uninterpretedField(options protoreflect.Message) protoreflect.FieldDescriptor {
	return options.Descriptor().Fields().ByName("uninterpreted_option")
}

// eachOptions calls visit with each element of a descriptor that has options, and its full name.
func eachOptions(element protoreflect.Message, scope protoreflect.FullName,
	visit func(element, options protoreflect.Message, scope protoreflect.FullName)) {
	switch e := element.Interface().(type) {
	case *descriptorpb.FileDescriptorProto:
		scope = protoreflect.FullName(e.GetPackage())
	case *descriptorpb.DescriptorProto:
		scope = scope.Append(protoreflect.Name(e.GetName()))
	}
	eachChild(element, func(f protoreflect.FieldDescriptor, child protoreflect.Message) {
		if f.Name() == "options" {
			visit(element, child, scope)
		} else {
			eachOptions(child, scope, visit)
		}
	})
}

// interpret removes the uninterpreted options that apply accepts.
func interpret(options protoreflect.Message, apply func(*option) bool) {
	list, kept := options.Mutable(uninterpretedField(options)).List(), 0
	for i := range list.Len() {
		if v := list.Get(i); !apply(v.Message().Interface().(*option)) {
			list.Set(kept, v)
			kept++
		}
	}
	list.Truncate(kept)
}

// setOption sets an option by way of Protobuf's text format. extension resolves a name in
// parentheses.
func setOption(options protoreflect.Message, o *option, types *dynamicpb.Types, extension func(string) string) bool {
	var path []string
	for _, part := range o.Name {
		name := part.GetNamePart()
		if part.GetIsExtension() {
			name = "[" + extension(name) + "]"
		}
		path = append(path, name)
	}
	if len(path) == 0 || len(path) > maxProtoDepth || path[0] == "uninterpreted_option" {
		return false
	}
	value := writtenValue(o)
	if o.AggregateValue != nil {
		value = asTextFormat(value, extension)
	}
	text := strings.Join(path, "{") + ":" + value + strings.Repeat("}", len(path)-1)
	set := options.New().Interface()
	if (prototext.UnmarshalOptions{AllowPartial: true, Resolver: types}).Unmarshal([]byte(text), set) != nil {
		return false
	}
	proto.Merge(options.Interface(), set)
	return true
}

// aggregateParts matches a string, a minus sign, or the name of an extension with the token after it.
var aggregateParts = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|- |\[ [\w ./]+ \] [:{<\[]`)
})

// asTextFormat joins the tokens of an option's value that the parser has separated, and gives
// extensions their full names.
func asTextFormat(aggregate string, extension func(string) string) string {
	return aggregateParts().ReplaceAllStringFunc(aggregate, func(part string) string {
		switch part[0] {
		case '-':
			return "-"
		case '[':
			name, after, _ := strings.Cut(strings.ReplaceAll(part[1:], " ", ""), "]")
			return "[" + extension(name) + "]" + after
		}
		return part
	})
}

// interpretStandardOptions comes before linking, which depends on some of them.
func interpretStandardOptions(file *descriptorpb.FileDescriptorProto) (err error) {
	none := dynamicpb.NewTypes(new(protoregistry.Files))
	eachOptions(file.ProtoReflect(), "", func(element, options protoreflect.Message, _ protoreflect.FullName) {
		field, _ := element.Interface().(*descriptorpb.FieldDescriptorProto)
		interpret(options, func(o *option) bool {
			switch name := writtenName(o); {
			case strings.Contains(name, "("):
				return false
			case field != nil && name == "json_name":
				if o.StringValue == nil {
					err = fmt.Errorf("the json_name of field %s is not a string", field.GetName())
				}
				field.JsonName = new(string(o.StringValue))
			case field != nil && name == "default" && field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_STRING:
				field.DefaultValue = new(string(o.StringValue))
			case field != nil && name == "default":
				field.DefaultValue = new(strings.TrimSuffix(strings.TrimPrefix(writtenValue(o), `"`), `"`))
			case name == "features" && strings.Contains(o.GetAggregateValue(), "["):
				// Linking needs the standard features now, and those of a language can be read only after it.
				set := options.New().Interface()
				text := "features:" + asTextFormat(writtenValue(o), strings.Clone)
				if (prototext.UnmarshalOptions{DiscardUnknown: true, Resolver: none}).Unmarshal([]byte(text), set) == nil {
					proto.Merge(options.Interface(), set)
				}
				return false
			default:
				return setOption(options, o, none, strings.Clone)
			}
			return true
		})
	})
	return err
}

// interpretCustomOptions also decodes those that a compiled descriptor has as unknown fields.
func interpretCustomOptions(file *descriptorpb.FileDescriptorProto, types *dynamicpb.Types, left *budget) (err error) {
	eachOptions(file.ProtoReflect(), "", func(_, options protoreflect.Message, scope protoreflect.FullName) {
		if unknown := options.GetUnknown(); len(unknown) > 0 && err == nil {
			scan := wireScan{left: left, fieldCost: 1, types: types}
			if err = scan.message(unknown, options.Descriptor(), maxDepth-maxProtoDepth); err == nil {
				options.SetUnknown(nil)
				decode := proto.UnmarshalOptions{Merge: true, AllowPartial: true, Resolver: types}
				err = decode.Unmarshal(unknown, options.Interface())
			}
		}

		extension := extensionsFrom(scope, types)
		interpret(options, func(o *option) bool { return setOption(options, o, types, extension) })
	})
	return err
}

// extensionsFrom returns a function that gives an extension its full name, as seen from a scope.
func extensionsFrom(scope protoreflect.FullName, types *dynamicpb.Types) func(string) string {
	return func(name string) string {
		for outer := scope; outer != "" && !strings.HasPrefix(name, "."); outer = outer.Parent() {
			full := outer + "." + protoreflect.FullName(name)
			if _, err := types.FindExtensionByName(full); err == nil {
				return string(full)
			}
		}
		return strings.TrimPrefix(name, ".")
	}
}

// optionName returns a field as a part of an option's name.
func optionName(f protoreflect.FieldDescriptor) string {
	if f.IsExtension() {
		return "(" + string(f.FullName()) + ")"
	}
	return string(f.Name())
}

func writtenName(o *option) string {
	var parts []string
	for _, part := range o.Name {
		if part.GetIsExtension() {
			parts = append(parts, "("+part.GetNamePart()+")")
		} else {
			parts = append(parts, part.GetNamePart())
		}
	}
	return strings.Join(parts, ".")
}

func writtenValue(o *option) string {
	switch {
	case o.IdentifierValue != nil:
		return o.GetIdentifierValue()
	case o.PositiveIntValue != nil:
		return strconv.FormatUint(o.GetPositiveIntValue(), 10)
	case o.NegativeIntValue != nil:
		return strconv.FormatInt(o.GetNegativeIntValue(), 10)
	case o.DoubleValue != nil:
		return protoFloat(o.GetDoubleValue(), 64)
	case o.AggregateValue != nil:
		return "{ " + strings.TrimSpace(o.GetAggregateValue()) + " }"
	}
	return protoString(string(o.StringValue))
}

func protoFloat(f float64, bits int) string {
	text := strconv.FormatFloat(f, 'g', -1, bits)
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return strings.TrimPrefix(strings.ToLower(text), "+")
	}
	if !strings.ContainsAny(text, ".e") {
		return text + ".0"
	}
	return text
}

func protoString(s string) string {
	out, isText := []byte{'"'}, utf8.ValidString(s)
	for _, c := range []byte(s) {
		if i := strings.IndexByte("\"\\\t\n\r", c); i >= 0 {
			out = append(out, '\\', `"\tnr`[i])
		} else if c < ' ' || (c >= 0x7f && !isText) {
			out = fmt.Appendf(out, `\%03o`, c)
		} else {
			out = append(out, c)
		}
	}
	return string(append(out, '"'))
}

// setFields returns the fields that a message has, by number.
func setFields(m protoreflect.Message) (fields []protoreflect.FieldDescriptor) {
	for f := range m.Range {
		fields = append(fields, f)
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	return fields
}

// fieldValues prints each value of a field.
func fieldValues(f protoreflect.FieldDescriptor, v protoreflect.Value) (values []string) {
	switch {
	case f.IsList():
		for i := range v.List().Len() {
			values = append(values, optionValue(f, v.List().Get(i)))
		}
	case f.IsMap():
		for key, value := range v.Map().Range {
			k, v := optionValue(f.MapKey(), key.Value()), optionValue(f.MapValue(), value)
			values = append(values, "{ key: "+k+", value: "+v+" }")
		}
		slices.Sort(values)
	default:
		values = []string{optionValue(f, v)}
	}
	return values
}

func optionValue(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch v := v.Interface().(type) {
	case string:
		return protoString(v)
	case []byte:
		return protoString(string(v))
	case float32:
		return protoFloat(float64(v), 32)
	case float64:
		return protoFloat(v, 64)
	case protoreflect.EnumNumber:
		if symbol := f.Enum().Values().ByNumber(v); symbol != nil {
			return string(symbol.Name())
		}
	case protoreflect.Message:
		var members []string
		for _, member := range setFields(v) {
			value := strings.Join(fieldValues(member, v.Get(member)), ", ")
			if member.Cardinality() == protoreflect.Repeated {
				value = "[" + value + "]"
			}
			members = append(members, member.TextName()+": "+value)
		}
		return "{ " + strings.Join(members, ", ") + " }"
	}
	return fmt.Sprint(v.Interface())
}

// printOptions returns each option as NAME = VALUE.
func printOptions(options proto.Message) (printed []string) {
	m := options.ProtoReflect()
	for _, f := range setFields(m) {
		if f == uninterpretedField(m) {
			continue
		}
		for _, value := range fieldValues(f, m.Get(f)) {
			printed = append(printed, optionName(f)+" = "+value)
		}
	}
	for _, o := range options.(interface{ GetUninterpretedOption() []*option }).GetUninterpretedOption() {
		printed = append(printed, writtenName(o)+" = "+writtenValue(o))
	}
	return printed
}

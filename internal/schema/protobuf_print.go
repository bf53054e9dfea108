package schema

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

type (
	protoMessage = descriptorpb.DescriptorProto
	protoField   = descriptorpb.FieldDescriptorProto
	protoEnum    = descriptorpb.EnumDescriptorProto
)

// protoPrinter prints a descriptor as a .proto file, in the layout of Confluent's registry.
// Messages keep their order, since a payload names its message by position.
type protoPrinter struct {
	normalize bool
	written   bool // whether the descriptor is as the parser left it, with names unresolved
	syntax    string
}

// protoScope is a file or a message, with the messages in it that are printed as part of a
// field: groups and map entries.
type protoScope struct {
	name    string // as a resolved type has it, with a leading dot
	inlined map[string]*protoMessage
}

func (c *protobufCodec) print(normalize bool) string {
	file, p := c.resolved, protoPrinter{normalize: normalize}
	if c.written != nil && !normalize {
		file, p.written = c.written, true
	}
	p.syntax = cmp.Or(file.GetSyntax(), "proto2")

	var head, imports []string
	if p.syntax == "editions" {
		head = append(head, fmt.Sprintf("edition = %q;", strings.TrimPrefix(file.GetEdition().String(), "EDITION_")))
	} else if file.Syntax != nil || !p.written {
		head = append(head, fmt.Sprintf("syntax = %q;", p.syntax))
	}
	name := ""
	if file.GetPackage() != "" {
		head, name = append(head, "package "+file.GetPackage()+";"), "."+file.GetPackage()
	}

	var public []string
	for i, path := range file.Dependency {
		if slices.Contains(file.PublicDependency, int32(i)) {
			public = append(public, "import public "+protoString(path)+";")
		} else {
			imports = append(imports, "import "+protoString(path)+";")
		}
	}
	if normalize {
		slices.Sort(imports)
		slices.Sort(public)
	}

	scope, messages := p.scope(name, file.MessageType, file.Extension)
	lines := sections(head, append(imports, public...), p.statements(file.Options),
		append(messages, p.enums(file.EnumType)...), p.extensions(scope, file.Extension), p.services(file.Service))
	return strings.Join(lines, "\n") + "\n"
}

// sections joins groups of lines with an empty line.
func sections(groups ...[]string) (lines []string) {
	for _, group := range groups {
		if len(group) > 0 && len(lines) > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, group...)
	}
	return lines
}

func block(head string, body []string) []string {
	if len(body) == 0 {
		return []string{head + " {}"}
	}
	lines := []string{head + " {"}
	for _, line := range body {
		if line != "" {
			line = "  " + line
		}
		lines = append(lines, line)
	}
	return append(lines, "}")
}

// inOrder sorts a copy of a list if the text is normalized.
func inOrder[T any, K cmp.Ordered](p protoPrinter, list []T, key func(T) K) []T {
	if !p.normalize {
		return list
	}
	return slices.SortedStableFunc(slices.Values(list), func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}

func (p protoPrinter) options(options proto.Message, more ...string) []string {
	return inOrder(p, append(printOptions(options), more...), func(o string) string {
		name, _, _ := strings.Cut(o, " = ")
		return name
	})
}

func (p protoPrinter) statements(options proto.Message) (lines []string) {
	for _, o := range p.options(options) {
		lines = append(lines, "option "+o+";")
	}
	return lines
}

// withOptions appends options in brackets, and an end, to a declaration.
func withOptions(declaration string, options []string, end string) []string {
	switch len(options) {
	case 0:
		return []string{declaration + end}
	case 1:
		return []string{declaration + " [" + options[0] + "]" + end}
	}
	lines := []string{declaration + " ["}
	for _, o := range options[:len(options)-1] {
		lines = append(lines, "  "+o+",")
	}
	return append(lines, "  "+options[len(options)-1], "]"+end)
}

func (p protoPrinter) typeName(scope protoScope, m *protoMessage) string {
	if p.written {
		return m.GetName()
	}
	return scope.name + "." + m.GetName()
}

// scope prints the messages of a file or a message. A compiled map entry stays a message,
// as in Confluent's registry; a normalized one only if another message's index counts it.
func (p protoPrinter) scope(name string, messages []*protoMessage, fields []*protoField) (s protoScope, lines []string) {
	s = protoScope{name, map[string]*protoMessage{}}
	groups, repeated := map[string]bool{}, map[string]bool{}
	for _, f := range fields {
		groups[f.GetTypeName()] = groups[f.GetTypeName()] || f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
		repeated[f.GetTypeName()] = f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED
	}
	last := p.written || p.normalize
	for _, m := range slices.Backward(messages) {
		full := p.typeName(s, m)
		if last = last && m.Options.GetMapEntry() && repeated[full] && len(m.Field) == 2; last || groups[full] {
			s.inlined[full] = m
		}
	}
	for _, m := range messages {
		if s.inlined[p.typeName(s, m)] == nil {
			lines = append(lines, block("message "+m.GetName(), p.message(s, m))...)
		}
	}
	return s, lines
}

func (p protoPrinter) message(outer protoScope, m *protoMessage) []string {
	scope, nested := p.scope(outer.name+"."+m.GetName(), m.NestedType, slices.Concat(m.Field, m.Extension))
	var plain, oneofs, extensionRanges []string
	var order []int32
	members := map[int32][]string{}
	for _, f := range inOrder(p, m.Field, (*protoField).GetNumber) {
		if f.OneofIndex == nil || f.GetProto3Optional() {
			plain = append(plain, p.field(scope, f)...)
			continue
		}
		if members[*f.OneofIndex] == nil {
			order = append(order, *f.OneofIndex)
		}
		members[*f.OneofIndex] = append(members[*f.OneofIndex], p.field(scope, f)...)
	}

	for _, i := range order {
		o := m.OneofDecl[i]
		oneofs = append(oneofs, block("oneof "+o.GetName(), sections(p.statements(o.Options), members[i]))...)
	}

	var reserved [][2]int32
	for _, r := range m.ReservedRange {
		reserved = append(reserved, [2]int32{r.GetStart(), r.GetEnd() - 1})
	}
	const last = int32(protowire.MaxValidNumber)
	for _, r := range inOrder(p, m.ExtensionRange, (*descriptorpb.DescriptorProto_ExtensionRange).GetStart) {
		declaration := "extensions " + numberRange(r.GetStart(), r.GetEnd()-1, last)
		extensionRanges = append(extensionRanges, withOptions(declaration, p.options(r.Options), ";")...)
	}

	return sections(p.reserved(reserved, last, m.ReservedName), p.statements(m.Options), plain, oneofs,
		extensionRanges, p.extensions(scope, m.Extension), append(nested, p.enums(m.EnumType)...))
}

func numberRange(from, to, last int32) string {
	switch {
	case from == to:
		return fmt.Sprint(from)
	case to >= last:
		return fmt.Sprint(from, " to max")
	}
	return fmt.Sprint(from, " to ", to)
}

func (p protoPrinter) reserved(ranges [][2]int32, last int32, names []string) (lines []string) {
	for _, r := range inOrder(p, ranges, func(r [2]int32) int32 { return r[0] }) {
		lines = append(lines, "reserved "+numberRange(r[0], r[1], last)+";")
	}
	for _, name := range inOrder(p, names, strings.Clone) {
		if p.syntax != "editions" {
			name = protoString(name)
		}
		lines = append(lines, "reserved "+name+";")
	}
	return lines
}

func fieldType(f *protoField) string {
	return cmp.Or(f.GetTypeName(), strings.ToLower(strings.TrimPrefix(f.GetType().String(), "TYPE_")))
}

// jsonName returns the name in JSON of a field that does not choose one.
func jsonName(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words[1:] {
		if word != "" {
			words[i+1] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

func (p protoPrinter) field(scope protoScope, f *protoField) []string {
	var pseudo []string
	if f.DefaultValue != nil {
		value := f.GetDefaultValue()
		switch f.GetType() {
		case descriptorpb.FieldDescriptorProto_TYPE_STRING:
			value = protoString(value)
		case descriptorpb.FieldDescriptorProto_TYPE_BYTES:
			value = `"` + value + `"` // it is escaped
		}
		pseudo = append(pseudo, "default = "+value)
	}
	if f.JsonName != nil && f.Extendee == nil && f.GetJsonName() != jsonName(f.GetName()) {
		pseudo = append(pseudo, "json_name = "+protoString(f.GetJsonName()))
	}

	options := p.options(f.Options, pseudo...)
	label := strings.ToLower(strings.TrimPrefix(f.GetLabel().String(), "LABEL_")) + " "
	explicit := f.GetProto3Optional() || (p.syntax == "proto2" && f.OneofIndex == nil)
	if label == "optional " && !explicit {
		label = ""
	}

	kind, inlined := label+fieldType(f), scope.inlined[f.GetTypeName()]
	if inlined != nil && f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP {
		lines := withOptions(fmt.Sprintf("%sgroup %s = %d", label, inlined.GetName(), f.GetNumber()), options, "")
		return append(lines[:len(lines)-1], block(lines[len(lines)-1], p.message(scope, inlined))...)
	}
	if inlined != nil && inlined.Options.GetMapEntry() {
		kind = "map<" + fieldType(inlined.Field[0]) + ", " + fieldType(inlined.Field[1]) + ">"
	}
	return withOptions(fmt.Sprintf("%s %s = %d", kind, f.GetName(), f.GetNumber()), options, ";")
}

func (p protoPrinter) extensions(scope protoScope, fields []*protoField) (lines []string) {
	fields = inOrder(p, inOrder(p, fields, (*protoField).GetNumber), (*protoField).GetExtendee)
	var body []string
	for i, f := range fields {
		if body = append(body, p.field(scope, f)...); i+1 == len(fields) || fields[i+1].GetExtendee() != f.GetExtendee() {
			lines, body = append(lines, block("extend "+f.GetExtendee(), body)...), nil
		}
	}
	return lines
}

func (p protoPrinter) enums(enums []*protoEnum) (lines []string) {
	for _, e := range inOrder(p, enums, (*protoEnum).GetName) {
		var reserved [][2]int32
		for _, r := range e.ReservedRange {
			reserved = append(reserved, [2]int32{r.GetStart(), r.GetEnd()})
		}
		body := append(p.reserved(reserved, math.MaxInt32, e.ReservedName), p.statements(e.Options)...)
		// The first value is the default.
		rest := inOrder(p, e.Value[1:], (*descriptorpb.EnumValueDescriptorProto).GetNumber)
		for _, v := range slices.Concat(e.Value[:1], rest) {
			body = append(body, withOptions(fmt.Sprint(v.GetName(), " = ", v.GetNumber()), p.options(v.Options),
				";")...)
		}
		lines = append(lines, block("enum "+e.GetName(), body)...)
	}
	return lines
}

func (p protoPrinter) services(services []*descriptorpb.ServiceDescriptorProto) (lines []string) {
	stream := map[bool]string{true: "stream "}
	for _, s := range services {
		body := p.statements(s.Options)
		for _, m := range s.Method {
			head := fmt.Sprintf("rpc %s (%s%s) returns (%s%s)", m.GetName(),
				stream[m.GetClientStreaming()], m.GetInputType(), stream[m.GetServerStreaming()], m.GetOutputType())
			if options := p.statements(m.Options); len(options) > 0 {
				body = append(body, block(head, options)...)
			} else {
				body = append(body, head+";")
			}
		}
		lines = append(lines, block("service "+s.GetName(), body)...)
	}
	return lines
}

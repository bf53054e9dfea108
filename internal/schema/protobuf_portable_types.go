package schema

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// This file respells the names in brackets within an option's value, which takes the types of the
// schema and its imports (invariant 5):
//
//	(a) = { b: 1, [c]: 2 }           (a).b = 1, (a).(c) = 2
//	(a) = { [host/M]: { b: 1 } }     (a) = { type_url: "host/M", value: "\010\001" }

// HasBracketedNames reports whether a text that this package has printed needs [Parsed.Portable].
func HasBracketedNames(text string) bool {
	inText := func(end string) bool { return strings.Contains(text, end) }
	if !slices.ContainsFunc([]string{"]:", "] :", "] {", "] <", "] ["}, inText) {
		return false
	}
	r := respell(text)
	return r.bracketed && !r.foreign
}

// Portable is RepairProtobuf for a schema whose options name extensions or expand an Any.
func (p *Parsed) Portable() string {
	c, isProtobuf := p.codec.(*protobufCodec)
	if !isProtobuf || c.written == nil {
		return p.text
	}

	portable := *c
	portable.written = proto.CloneOf(c.written)
	changed := false
	eachOptions(portable.written.ProtoReflect(), "", func(_, options protoreflect.Message, scope protoreflect.FullName) {
		field := uninterpretedField(options)
		written := options.Get(field).List()
		respelled := options.NewField(field)
		for i := range written.Len() {
			replacements := c.withoutBrackets(written.Get(i).Message().Interface().(*option), options.New(), scope)
			if replacements == nil {
				respelled.List().Append(written.Get(i))
			}
			for _, o := range replacements {
				respelled.List().Append(protoreflect.ValueOfMessage(o.ProtoReflect()))
				changed = true
			}
		}
		options.Set(field, respelled)
	})

	if !changed {
		return RepairProtobuf(p.text)
	}
	return RepairProtobuf(portable.print(false))
}

// withoutBrackets returns the options that replace one, or nil if it stays. It interprets the option into empty.
func (c *protobufCodec) withoutBrackets(o *option, empty protoreflect.Message, scope protoreflect.FullName) []*option {
	if o.AggregateValue == nil || !setOption(empty, o, c.types, extensionsFrom(scope, c.types)) {
		return nil
	}

	// Each part of the name has set one field.
	var field protoreflect.FieldDescriptor
	value := protoreflect.ValueOfMessage(empty)
	for range o.Name {
		m, isMessage := value.Interface().(protoreflect.Message)
		if !isMessage || len(setFields(m)) != 1 {
			return nil
		}
		field = setFields(m)[0]
		value = m.Get(field)
	}

	isTypeURL := func(part string) bool { return part[0] == '[' && strings.Contains(part, "/") }
	expandsAny := slices.ContainsFunc(aggregateParts().FindAllString(o.GetAggregateValue(), -1), isTypeURL)
	if !expandsAny && !leadsToExtension(value) {
		return nil
	}
	return splitOption(writtenName(o), field, value)
}

// leadsToExtension reports whether a value has an extension that an option's name can reach.
// No name leads into a repeated field.
func leadsToExtension(value protoreflect.Value) bool {
	m, isMessage := value.Interface().(protoreflect.Message)
	return isMessage && slices.ContainsFunc(setFields(m), func(f protoreflect.FieldDescriptor) bool {
		return f.IsExtension() || leadsToExtension(m.Get(f))
	})
}

// splitOption returns options that together set a field. They are good only for printing.
func splitOption(name string, field protoreflect.FieldDescriptor, value protoreflect.Value) (options []*option) {
	if len(name) > maxRepeatedName || !leadsToExtension(value) {
		parts := []*descriptorpb.UninterpretedOption_NamePart{{NamePart: &name}}
		for _, text := range fieldValues(field, value) {
			options = append(options, &option{Name: parts, IdentifierValue: &text})
		}
		return options
	}

	for _, member := range setFields(value.Message()) {
		options = append(options, splitOption(name+"."+optionName(member), member, value.Message().Get(member))...)
	}
	return options
}

package wire

import (
	"bytes"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// field is the wire layout of one untagged field of a request.
type field struct {
	kind   fieldKind
	size   int     // fixedField: its bytes on the wire; arrayField: an element's bytes in memory
	fields []field // structField: its fields; arrayField: the element
}

type fieldKind int8

const (
	fixedField fieldKind = iota
	stringField
	bytesField
	arrayField
	structField
	nullableField // a byte that is -1 for null, or else followed by its one field
)

var layouts sync.Map // [2]int16{key, version} to *field

// layoutOf returns the layout of a request. kmsg does not export its schemas, so
// each is derived on first use by changing one field at a time and observing the
// encoding. New APIs and versions therefore need no table here.
func layoutOf(key, version int16) *field {
	id := [2]int16{key, version}
	if known, ok := layouts.Load(id); ok {
		return known.(*field)
	}
	r := kmsg.RequestForKey(key)
	r.SetVersion(version)
	layout := &field{kind: structField, fields: prober{r}.fields(reflect.ValueOf(r).Elem(), true)}
	layouts.Store(id, layout)
	return layout
}

// prober changes the fields of a request in place, and restores them.
type prober struct{ request kmsg.Request }

func (p prober) encode() []byte { return p.request.AppendTo(nil) }

func (p prober) fields(v reflect.Value, root bool) (fields []field) {
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; name == "UnknownTags" || root && name == "Version" {
			continue
		}
		if f, ok := p.field(v.Field(i)); ok {
			fields = append(fields, f)
		}
	}
	return fields
}

// field returns false if the version lacks the field or has it as a tagged field.
// A tagged field is omitted at its default, so setting it also adds a tag and a size.
func (p prober) field(v reflect.Value) (field, bool) {
	before, saved := p.encode(), reflect.New(v.Type()).Elem()
	saved.Set(v)
	defer v.Set(saved)
	growth := func() int { return len(p.encode()) - len(before) }

	switch t := v.Type(); {
	case t.Kind() == reflect.Struct:
		fields := p.fields(v, false)
		return field{kind: structField, fields: fields}, len(fields) > 0
	case t.Kind() == reflect.String:
		v.SetString(v.String() + "x")
		return field{kind: stringField}, growth() == 1
	case t == reflect.TypeFor[*string]():
		v.Set(reflect.ValueOf(new("x")))
		return field{kind: stringField}, growth() == 1
	case t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct:
		v.Set(reflect.New(t.Elem()))
		inner, ok := p.field(v.Elem())
		return field{kind: nullableField, fields: []field{inner}}, ok
	case t == reflect.TypeFor[[]byte]():
		v.SetBytes([]byte("x"))
		return field{kind: bytesField}, growth() == 1
	case t.Kind() == reflect.Slice:
		setDefaults(v, 2)
		two := growth()
		if setDefaults(v, 1); two == 0 || two != 2*growth() {
			return field{}, false
		}
		element, ok := p.field(v.Index(0))
		return field{kind: arrayField, size: int(t.Elem().Size()), fields: []field{element}}, ok
	case t.Kind() == reflect.Array: // a UUID
		v.Index(0).SetUint(1)
	case t.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		v.SetInt(v.Int() ^ 1)
	case v.CanUint():
		v.SetUint(v.Uint() ^ 1)
	case v.CanFloat():
		v.SetFloat(v.Float() + 1)
	}
	return field{kind: fixedField, size: int(v.Type().Size())}, growth() == 0 && !bytes.Equal(p.encode(), before)
}

// setDefaults makes v a slice of n elements with their default values.
func setDefaults(v reflect.Value, n int) {
	v.Set(reflect.MakeSlice(v.Type(), n, n))
	for i := range n {
		if element, ok := v.Index(i).Addr().Interface().(interface{ Default() }); ok {
			element.Default()
		}
	}
}

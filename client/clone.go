package client

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// clone returns a copy that later changes to r do not affect. Keys and values keep their
// types, which partitioners and OnFailed rely on.
func (r *Record) clone() *Record {
	c := *r
	c.Key = cloneValue(r.Key)
	c.Value = cloneValue(r.Value)
	c.PartitionKey = cloneValue(r.PartitionKey)
	if r.Partition != nil {
		c.Partition = new(*r.Partition)
	}
	c.Headers = slices.Clone(r.Headers)
	for i, h := range c.Headers {
		c.Headers[i].Value = bytes.Clone(h.Value)
	}
	return &c
}

func cloneValue(value any) any {
	switch v := value.(type) {
	case nil, string, int, int32, int64:
		return value
	case []byte:
		return bytes.Clone(v)
	}
	return copies{}.of(reflect.ValueOf(value)).Interface()
}

// copies holds the copy of each pointer, map and slice met so far, which ends cycles.
type copies map[reference]reflect.Value

type reference struct {
	kind    reflect.Type
	address uintptr
	length  int
}

// of returns a deep copy of v.
func (c copies) of(v reflect.Value) reflect.Value {
	result := reflect.New(v.Type()).Elem()
	result.Set(v)
	c.unshare(result)
	return result
}

// unshare replaces what v refers to with copies. It cannot reach unexported fields, and
// must not read what a serializer skips or a lock guards: another goroutine may be writing that.
func (c copies) unshare(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, i := range layoutOf(v.Type()).copied {
			c.unshare(v.Field(i))
		}
	case reflect.Array:
		c.unshareElements(v)
	case reflect.Interface:
		if v.CanSet() && !v.IsNil() {
			v.Set(c.of(v.Elem()))
		}
	case reflect.Pointer, reflect.Map, reflect.Slice:
		if v.CanSet() && !v.IsNil() && !holdsLock(v.Type().Elem()) {
			v.Set(c.ofReference(v))
		}
	}
}

func (c copies) unshareElements(v reflect.Value) {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		return
	}
	for i := range v.Len() {
		c.unshare(v.Index(i))
	}
}

func (c copies) ofReference(v reflect.Value) reflect.Value {
	key := reference{kind: v.Type(), address: v.Pointer()}
	if v.Kind() == reflect.Slice {
		key.length = v.Len()
	}
	if known, ok := c[key]; ok {
		return known
	}
	switch v.Kind() {
	case reflect.Pointer:
		c[key] = reflect.New(v.Type().Elem())
		c[key].Elem().Set(v.Elem())
		c.unshare(c[key].Elem())
	case reflect.Slice:
		c[key] = reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(c[key], v)
		c.unshareElements(c[key])
	default:
		c[key] = reflect.MakeMapWithSize(v.Type(), v.Len())
		for name, element := range v.Seq2() {
			c[key].SetMapIndex(name, c.of(element))
		}
	}
	return c[key]
}

// structLayout is how a struct type is copied.
type structLayout struct {
	locked bool  // it holds a lock
	copied []int // the fields whose referents are copied
}

// structLayouts caches layoutOf by reflect.Type.
var structLayouts sync.Map

func layoutOf(t reflect.Type) *structLayout {
	if known, ok := structLayouts.Load(t); ok {
		return known.(*structLayout)
	}

	layout := new(structLayout)
	for i := range t.NumField() {
		field := t.Field(i)
		pointsToLock := field.Type.Kind() == reflect.Pointer && field.Type.Elem().PkgPath() == "sync"
		if pointsToLock || holdsLock(field.Type) {
			layout = &structLayout{locked: true}
			break
		}
		if !strings.Contains(string(field.Tag), `:"-"`) {
			layout.copied = append(layout.copied, i)
		}
	}

	structLayouts.Store(t, layout)
	return layout
}

// holdsLock reports whether a value of the type is, or has a field that is, a lock or an atomic.
func holdsLock(t reflect.Type) bool {
	switch {
	case t.PkgPath() == "sync", t.PkgPath() == "sync/atomic":
		return true
	case t.Kind() == reflect.Array:
		return t.Len() > 0 && holdsLock(t.Elem()) // a Protobuf message has a [0]sync.Mutex, only for go vet
	}
	return t.Kind() == reflect.Struct && layoutOf(t).locked
}

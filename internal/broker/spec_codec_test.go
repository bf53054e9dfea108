//go:build interop

package broker_test

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"

	"barnabas/internal/protocol/wire"
)

// This file encodes and decodes by a spec. It shares no code with the codecs under test.

var intSizes = map[string]int{"int8": 1, "int16": 2, "uint16": 2, "int32": 4, "int64": 8}

// lengthSize returns the bytes of a field's length in a version that is not flexible.
func lengthSize(f *field) int {
	if f.Type == "string" {
		return 2
	}
	return 4
}

func tagOf(f *field) uint64 {
	tag, _ := strconv.ParseUint(f.Tag.String(), 10, 32)
	return tag
}

func appendInt(b []byte, n int64, size int) []byte {
	return append(b, binary.BigEndian.AppendUint64(nil, uint64(n))[8-size:]...)
}

func (l layout) encode(m message) []byte { return l.appendStruct(nil, l.Fields, m) }

func (l layout) appendStruct(b []byte, fields []*field, m message) []byte {
	var tagged []*field
	for _, f := range l.present(fields) {
		if !f.TaggedVersions.has(l.version) {
			b = l.appendValue(b, f, m[f.Name])
		} else if !reflect.DeepEqual(m[f.Name], l.defaultOf(f)) {
			tagged = append(tagged, f)
		}
	}
	if !l.flexible() {
		return b
	}

	slices.SortFunc(tagged, func(a, b *field) int { return cmp.Compare(tagOf(a), tagOf(b)) })
	b = binary.AppendUvarint(b, uint64(len(tagged)))
	for _, f := range tagged {
		value := l.appendValue(nil, f, m[f.Name])
		b = binary.AppendUvarint(b, tagOf(f))
		b = binary.AppendUvarint(b, uint64(len(value)))
		b = append(b, value...)
	}
	return b
}

func (l layout) appendLength(b []byte, f *field, n int) []byte {
	if l.flexible() {
		return binary.AppendUvarint(b, uint64(n+1))
	}
	return appendInt(b, int64(n), lengthSize(f))
}

func (l layout) appendValue(b []byte, f *field, value any) []byte {
	element, isArray := f.element()
	switch value := value.(type) {
	case nil:
		if f.Fields != nil && !isArray {
			return append(b, 0xff)
		}
		return l.appendLength(b, f, -1)
	case bool:
		if value {
			return append(b, 1)
		}
		return append(b, 0)
	case int64:
		return appendInt(b, value, intSizes[f.Type])
	case float64:
		return binary.BigEndian.AppendUint64(b, math.Float64bits(value))
	case wire.UUID:
		return append(b, value[:]...)
	case string:
		return append(l.appendLength(b, f, len(value)), value...)
	case list:
		b = l.appendLength(b, f, len(value))
		for _, each := range value {
			b = l.appendValue(b, element, each)
		}
		return b
	}

	if f.NullableVersions.has(l.version) {
		b = append(b, 1)
	}
	return l.appendStruct(b, f.Fields, value.(message))
}

// decode reads a whole body. Like Kafka, it skips unknown tags and rejects a null that the spec forbids.
func (l layout) decode(body []byte) (message, error) {
	d := &decoder{layout: l, rest: body}
	m := d.readStruct(l.Fields)
	d.expectEnd()
	return m, d.err
}

type decoder struct {
	layout
	rest []byte
	err  error // the first
}

func (d *decoder) fail(format string, args ...any) {
	d.err = cmp.Or(d.err, fmt.Errorf(format, args...))
	d.rest = nil
}

func (d *decoder) expectEnd() {
	if len(d.rest) > 0 {
		d.fail("%d bytes are left over", len(d.rest))
	}
}

// take returns up to 16 zeros after an error, which is enough for any value of a fixed size.
func (d *decoder) take(n int) []byte {
	if n > len(d.rest) {
		d.fail("%d bytes are missing", n-len(d.rest))
		return make([]byte, min(n, 16))
	}
	taken := d.rest[:n]
	d.rest = d.rest[n:]
	return taken
}

func (d *decoder) readInt(size int) int64 {
	b := d.take(size)
	n := int64(int8(b[0]))
	for _, next := range b[1:] {
		n = n<<8 | int64(next)
	}
	return n
}

func (d *decoder) readUvarint() int {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 || n > math.MaxInt32 {
		d.fail("invalid varint")
		return 0
	}
	d.take(size)
	return int(n)
}

func (d *decoder) readStruct(fields []*field) message {
	m, tagged := message{}, map[uint64]*field{}
	for _, f := range d.present(fields) {
		if f.TaggedVersions.has(d.version) {
			m[f.Name] = d.defaultOf(f)
			tagged[tagOf(f)] = f
		} else {
			m[f.Name] = d.readValue(f)
		}
	}
	if !d.flexible() {
		return m
	}

	for n := d.readUvarint(); n > 0 && d.err == nil; n-- {
		f := tagged[uint64(d.readUvarint())]
		inner := &decoder{layout: d.layout, rest: d.take(d.readUvarint())}
		if f != nil {
			m[f.Name] = inner.readValue(f)
			inner.expectEnd()
			d.err = cmp.Or(d.err, inner.err)
		}
	}
	return m
}

func (d *decoder) readValue(f *field) any {
	element, isArray := f.element()
	switch {
	case isArray:
	case f.Fields != nil && f.NullableVersions.has(d.version) && d.readInt(1) < 0:
		return nil
	case f.Fields != nil:
		return d.readStruct(f.Fields)
	case f.Type == "bool":
		return d.readInt(1) != 0
	case f.Type == "float64":
		return math.Float64frombits(uint64(d.readInt(8)))
	case f.Type == "uuid":
		return wire.UUID(d.take(16))
	case intSizes[f.Type] > 0:
		return d.readInt(intSizes[f.Type])
	}

	var n int
	if d.flexible() {
		n = d.readUvarint() - 1
	} else {
		n = int(d.readInt(lengthSize(f)))
	}
	if n < 0 {
		if !f.NullableVersions.has(d.version) {
			d.fail("%s is null", f.Name)
		}
		return nil
	}
	if !isArray {
		return string(d.take(n))
	}

	all := list{}
	for ; n > 0 && d.err == nil; n-- {
		all = append(all, d.readValue(element))
	}
	return all
}

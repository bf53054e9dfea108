package schema

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"barnabas/internal/java/jackson"
)

// avroReader converts Avro's binary encoding to JSON in one pass. A payload can choose
// the size of its value, since an array of nulls takes no bytes. Every value adds to out, so
// that maxOutput bounds both memory and time.
type avroReader struct {
	in, out []byte
	depth   int
	steps   *budget
	err     error // the first; later reads return zeros
}

var errTruncated = errors.New("it ends within an Avro value")

func (c *avroCodec) decode(payload []byte, _ []int) ([]byte, string, error) {
	r := &avroReader{in: payload, out: make([]byte, 0, 2*len(payload)), steps: stepBudget("decoding its unions")}
	if r.value(c.root); len(r.in) > 0 {
		r.fail(fmt.Errorf("%d bytes follow the Avro value", len(r.in)))
	}
	return r.out, "", r.err
}

func (r *avroReader) fail(err error) {
	if r.err == nil && err != nil {
		r.in, r.err = nil, err
	}
}

func (r *avroReader) long() int64 {
	n, size := binary.Varint(r.in)
	if size <= 0 {
		r.fail(errTruncated)
		return 0
	}
	r.in = r.in[size:]
	return n
}

func (r *avroReader) take(n int64) (data []byte) {
	if n < 0 || n > int64(len(r.in)) {
		r.fail(errTruncated)
		return make([]byte, 16) // enough for any type of a fixed size that is interpreted
	}
	data, r.in = r.in[:n], r.in[n:]
	return data
}

// index reads the position of a symbol or a branch.
func (r *avroReader) index(t *avroType, count int) (int64, bool) {
	i := r.long()
	if i < 0 || i >= int64(count) {
		r.fail(fmt.Errorf("%s has no index %d", t.name, i))
	}
	return i, r.err == nil
}

func (r *avroReader) write(text string) { r.out = append(r.out, text...) }

func (r *avroReader) value(t *avroType) {
	switch t.kind {
	case "null":
		r.write("null")
	case "boolean":
		b := r.take(1)[0]
		if r.out = strconv.AppendBool(r.out, b == 1); b > 1 {
			r.fail(fmt.Errorf("%d is not a boolean", b))
		}
	case "int", "long":
		r.integer(t)
	case "float":
		f := math.Float32frombits(binary.LittleEndian.Uint32(r.take(4)))
		r.float(f, float64(f))
	case "double":
		f := math.Float64frombits(binary.LittleEndian.Uint64(r.take(8)))
		r.float(f, f)
	case "string":
		r.text(string(r.take(r.long())))
	case "bytes":
		r.bytes(t, r.take(r.long()))
	case "fixed":
		r.bytes(t, r.take(int64(t.size)))
	case "enum":
		if i, ok := r.index(t, len(t.symbols)); ok {
			r.text(t.symbols[i])
		}
	case "union":
		r.union(t)
	case "array", "map":
		r.blocks(t)
	default:
		r.record(t)
	}

	if len(r.out) > maxOutput {
		r.fail(errTooLarge)
	}
}

func (r *avroReader) integer(t *avroType) {
	n := r.long()
	if t.kind == "int" && n != int64(int32(n)) {
		r.fail(fmt.Errorf("%d is not an int", n))
	}
	if f, ok := t.time(); ok {
		if text, ok := f.format(n); ok {
			r.text(text)
			return
		}
	}
	r.out = strconv.AppendInt(r.out, n, 10)
}

func (r *avroReader) float(exact any, f float64) {
	switch {
	case math.IsNaN(f):
		r.text("NaN")
	case math.IsInf(f, 1):
		r.text("Infinity")
	case math.IsInf(f, -1):
		r.text("-Infinity")
	default:
		text, _ := json.Marshal(exact) // fails only for the cases above
		r.out = append(r.out, text...)
	}
}

// text writes a JSON string. As in Java, invalid UTF-8 becomes U+FFFD.
func (r *avroReader) text(s string) {
	r.write(`"`)
	for _, c := range s {
		r.character(c)
	}
	r.write(`"`)
}

func (r *avroReader) character(c rune) {
	switch {
	case c == '"' || c == '\\':
		r.out = append(r.out, '\\', byte(c))
	case c == '\n':
		r.write(`\n`)
	case c < ' ' || c >= 0x7f && c < 0xa0:
		r.out = fmt.Appendf(r.out, `\u%04x`, c)
	default:
		r.out = utf8.AppendRune(r.out, c)
	}
}

func (r *avroReader) bytes(t *avroType, data []byte) {
	var err error
	switch t.logical {
	case "decimal":
		r.out, err = printDecimal(r.out, data, int64(t.scale))
	case "big-decimal":
		inner := &avroReader{in: data}
		unscaled, scale := inner.take(inner.long()), inner.long()
		if r.out, err = printDecimal(r.out, unscaled, scale); inner.err != nil || len(inner.in) > 0 || scale < math.MinInt32 {
			err = errors.New("invalid big-decimal")
		}
	case "uuid":
		r.text(formatUUID(data))
	default: // Avro's JSON has one code point for each byte
		r.write(`"`)
		for _, b := range data {
			if b < utf8.RuneSelf {
				r.character(rune(b))
			} else {
				r.out = fmt.Appendf(r.out, `\u%04x`, b)
			}
		}
		r.write(`"`)
	}
	r.fail(err)
}

func (r *avroReader) union(t *avroType) {
	i, ok := r.index(t, len(t.children))
	if !ok {
		return
	}
	branch, start := t.children[i], len(r.out)
	if r.value(branch); r.err == nil && r.needsName(t, branch, r.out[start:]) {
		name := append(jackson.AppendQuote([]byte("{"), branch.name), ':')
		r.out = append(slices.Insert(r.out, start, name...), '}')
	}
}

// needsName reports whether avroWriter would take a branch's text for another branch.
func (r *avroReader) needsName(union, branch *avroType, text []byte) bool {
	_, nullable := union.position["null"]
	alone := len(union.children) == 1 || (nullable && len(union.children) == 2)
	switch {
	case branch.isObject() && union.tagged:
		return true
	case branch.kind == "null", branch.kind == "array", branch.kind == "record" && len(branch.fields) != 1:
		return false
	case alone && !branch.isObject():
		return false
	}
	r.fail(r.steps.spend(len(union.children) / 4))
	if branch.isObject() {
		key, _, _ := bytes.Cut(bytes.TrimPrefix(text, []byte(`{"`)), []byte(`"`))
		_, named := union.branchNamed(string(key))
		return named
	}
	p := treeParser{left: valueBudget()}
	p.in.Reset(text)
	i, err := union.scalarBranch(p.value(0), false)
	return err != nil || union.children[i] != branch
}

func (r *avroReader) member(name string, t *avroType) {
	r.text(name)
	r.write(":")
	r.value(t)
}

func (r *avroReader) record(t *avroType) {
	if r.depth++; r.depth > maxDepth {
		r.fail(errTooDeep)
	}
	r.write("{")
	for i := 0; i < len(t.fields) && r.err == nil; i++ {
		if i > 0 {
			r.write(",")
		}
		r.member(t.fields[i].name, t.fields[i].of)
	}
	r.write("}")
	r.depth--
}

// blocks reads an array or a map.
func (r *avroReader) blocks(t *avroType) {
	brackets, separator := "[]", ""
	if t.kind == "map" {
		brackets = "{}"
	}
	r.write(brackets[:1])
	for count := r.long(); count != 0; count = r.long() {
		if count < 0 {
			count = -count
			r.long() // the block's size
		}
		for ; count != 0 && r.err == nil; count-- {
			if r.write(separator); t.kind == "map" {
				r.member(string(r.take(r.long())), t.children[0])
			} else {
				r.value(t.children[0])
			}
			separator = ","
		}
	}
	r.write(brackets[1:])
}

package schema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
)

// avroWriter converts JSON to Avro's binary encoding (invariant 4).
type avroWriter struct {
	out   []byte
	steps *budget
	depth int
	// inDefault is set within a default, which has Avro's own JSON: no names of branches,
	// and logical types in their underlying form.
	inDefault bool
}

func (c *avroCodec) encode(text []byte, _ []int) ([]byte, error) {
	tree, err := parseTree(string(text), valueBudget())
	if err != nil {
		return nil, err
	}
	w := &avroWriter{out: []byte{}, steps: stepBudget("encoding it")}
	if err = w.value(c.root, tree); w.steps.spend(0) != nil {
		err = w.steps.spend(0)
	}
	return w.out, err
}

// mismatch is the error for a value that a type does not have. It is formatted only when
// it is shown, since the branches of a union make many.
type mismatch struct {
	t      *avroType
	value  any
	detail string
}

func (m mismatch) Error() string {
	text := fmt.Sprintf("%s is not a valid %s", brief(m.value), m.t)
	if m.detail != "" {
		return text + ": " + m.detail
	}
	return text
}

func (w *avroWriter) long(n int) { w.out = binary.AppendVarint(w.out, int64(n)) }

// value appends the Avro encoding of a parsed JSON value as type t. An array or a map is one block,
// if it has elements, followed by a count of zero. Each value costs one step of the budget, and a
// scalar another for every 64 bytes.
func (w *avroWriter) value(t *avroType, value any) error {
	before := len(w.out)
	if err := w.steps.spend(1); err != nil {
		return err
	}
	if before > maxOutput {
		return fmt.Errorf("it would encode to more than %d MiB", maxOutput>>20)
	}

	list, isList := value.([]any)
	o, isObject := value.(*object)
	switch {
	case t.kind == "union":
		return w.union(t, value)
	case t.kind == "record" && isObject:
		return w.record(t, o)
	case t.kind == "array" && isList:
		if len(list) > 0 {
			w.long(len(list))
		}
		for i, element := range list {
			if err := w.value(t.children[0], element); err != nil {
				return inField(strconv.Itoa(i), err)
			}
		}
		w.long(0)
	case t.kind == "map" && isObject:
		if len(o.keys) > 0 {
			w.long(len(o.keys))
		}
		for _, key := range o.keys {
			w.out = appendSized(w.out, key)
			if err := w.value(t.children[0], o.get(key)); err != nil {
				return inField(key, err)
			}
		}
		w.long(0)
	default:
		out, _, err := t.appendScalar(w.out, value, w.inDefault)
		if err != nil {
			return err
		}
		w.out = out
		return w.steps.spend((len(out) - before) / 64)
	}
	return nil
}

func appendSized[T string | []byte](out []byte, data T) []byte {
	return append(binary.AppendVarint(out, int64(len(data))), data...)
}

func (w *avroWriter) record(t *avroType, o *object) error {
	w.depth++
	inDefault := w.inDefault
	defer func() { w.depth, w.inDefault = w.depth-1, inDefault }()
	if w.depth > maxDepth {
		return errTooDeep
	}

	if err := w.steps.spend(len(o.keys)); err != nil {
		return err
	}
	for _, key := range o.keys {
		if _, ok := t.position[key]; !ok && !inDefault {
			return inField(key, fmt.Errorf("%s has no such field", t))
		}
	}

	for _, f := range t.fields {
		value, ok := f.valueIn(o)
		if !ok {
			return inField(f.name, errors.New("it is missing and has no default"))
		}
		w.inDefault = inDefault || !o.has(f.name)
		if err := w.value(f.of, value); err != nil {
			if w.inDefault && !inDefault {
				err = fmt.Errorf("it is missing, and its default cannot be used: %w", err)
			}
			return inField(f.name, err)
		}
	}
	return nil
}

// branchNamed finds the branch that {"NAME": value} selects, by its full or its simple name.
func (t *avroType) branchNamed(name string) (index int, ok bool) {
	if index, ok = t.position[name]; ok {
		return index, true
	}
	matches := 0
	for i, branch := range t.children {
		if _, simple := splitName(branch.name); simple == name {
			index, matches = i, matches+1
		}
	}
	return index, matches == 1
}

// branch writes a value as one branch of a union, or nothing.
func (w *avroWriter) branch(t *avroType, i int, value any) error {
	start := len(w.out)
	w.long(i)
	err := w.value(t.children[i], value)
	if err != nil {
		w.out = w.out[:start]
	}
	return err
}

func (w *avroWriter) union(t *avroType, value any) error {
	if err := w.steps.spend(len(t.children) / 4); err != nil {
		return err
	}
	switch value := value.(type) {
	case *object:
		return w.unionObject(t, value)
	case []any:
		if i, ok := t.position["array"]; ok {
			return w.branch(t, i, value)
		}
		return mismatch{t: t, value: value}
	}
	i, err := t.scalarBranch(value, w.inDefault)
	if err != nil {
		return err
	}
	return w.branch(t, i, value)
}

// unionObject writes an object that names a branch, or else as the map or record that it fits.
func (w *avroWriter) unionObject(t *avroType, o *object) error {
	var problems []error
	if len(o.keys) == 1 && !w.inDefault {
		if i, ok := t.branchNamed(o.keys[0]); ok {
			err := w.branch(t, i, o.get(o.keys[0]))
			if err == nil || t.tagged {
				return err
			}
			problems = append(problems, err)
		}
	}

	// The search goes on after a record fits, because an object that fits two records is ambiguous and is rejected.
	start, fitting := len(w.out), -1
	for i, branch := range t.children {
		rival := fitting >= 0 && !w.inDefault && branch.kind == "record" && t.children[fitting].kind == "record"
		if !branch.isObject() || (fitting >= 0 && !rival) {
			continue
		}
		if err := w.branch(t, i, o); err != nil {
			problems = append(problems, err)
		} else if rival {
			w.out = w.out[:start]
			return fmt.Errorf(`it fits both %s and %s; name one, as in {%[1]q: {...}}`, t.children[fitting].name,
				branch.name)
		} else {
			fitting = i
		}
	}

	switch {
	case fitting >= 0:
		return nil
	case t.tagged:
		return mismatch{t, o, `name its branch, as in {"NAME": {...}}, to see why`}
	case len(problems) > 0:
		return problems[0]
	}
	return mismatch{t: t, value: o}
}

// fit ranks the ways in which a type can take a scalar. Lower is better.
type fit int

const (
	exactFit  fit = iota
	parsedFit     // from a string: a time, a UUID, a decimal, NaN
	looseFit      // a rounded number, or a string as bytes
)

// scalarBranch returns the first of the branches that fit a scalar best. avroReader names
// the branch of each value for which this would choose another.
func (t *avroType) scalarBranch(value any, inDefault bool) (int, error) {
	if i, ok := t.position["null"]; ok && value == nil {
		return i, nil
	}
	best, bestFit, problem := -1, looseFit+1, mismatch{t: t, value: value}
	for i, branch := range t.children {
		if branch.isObject() {
			continue
		}
		_, fit, err := branch.appendScalar(nil, value, inDefault)
		if m, ok := err.(mismatch); ok && m.detail != "" {
			problem = m
		}
		if err == nil && (fit == exactFit || inDefault) {
			return i, nil
		}
		if err == nil && fit < bestFit {
			best, bestFit = i, fit
		}
	}
	if best < 0 {
		return 0, problem
	}
	return best, nil
}

// appendScalar encodes a value that is neither an array nor an object. Its error is a mismatch.
func (t *avroType) appendScalar(out []byte, value any, inDefault bool) (_ []byte, how fit, err error) {
	err = errWrongType
	switch v := value.(type) {
	case nil:
		if t.kind == "null" {
			err = nil
		}
	case bool:
		if t.kind == "boolean" {
			out, err = binary.Append(out, binary.LittleEndian, v)
		}
	case json.Number:
		out, how, err = t.appendNumber(out, string(v))
	case string:
		out, how, err = t.appendText(out, v, inDefault)
	}
	if err != nil {
		return nil, 0, mismatch{t, value, err.Error()}
	}
	return out, how, nil
}

var (
	errWrongType  = errors.New("") // the mismatch says it all
	errOutOfRange = errors.New("it is out of range")
)

func (t *avroType) appendNumber(out []byte, text string) ([]byte, fit, error) {
	isFloat := t.kind == "float" || t.kind == "double"
	if !isFloat && !t.isDecimal() && t.kind != "int" && t.kind != "long" {
		return nil, 0, errWrongType
	}

	d, ok := parseDecimal(text)
	switch {
	case !ok:
		return nil, 0, errOutOfRange
	case t.isDecimal():
		out, err := t.appendDecimal(out, d)
		return out, exactFit, err
	case isFloat:
		f, err := strconv.ParseFloat(text, t.bits())
		if err != nil || (f == 0 && d.digits != "") {
			return nil, 0, errOutOfRange
		}
		if shortest, _ := parseDecimal(strconv.FormatFloat(f, 'e', -1, t.bits())); shortest.reduced() != d.reduced() {
			return t.appendFloat(out, f), looseFit, nil
		}
		return t.appendFloat(out, f), exactFit, nil
	}

	if d.reduced().scale > 0 {
		return nil, 0, errors.New("it is not a whole number")
	}
	whole, ok := d.unscaled(0, 19)
	n, err := strconv.ParseInt(whole, 10, t.bits())
	if !ok || err != nil {
		return nil, 0, errOutOfRange
	}
	return binary.AppendVarint(out, n), exactFit, nil
}

func (t *avroType) appendFloat(out []byte, f float64) []byte {
	if t.kind == "float" {
		return binary.LittleEndian.AppendUint32(out, math.Float32bits(float32(f)))
	}
	return binary.LittleEndian.AppendUint64(out, math.Float64bits(f))
}

func (t *avroType) appendText(out []byte, text string, inDefault bool) ([]byte, fit, error) {
	if t.logical != "" && !inDefault {
		out, err := t.appendLogical(out, text)
		return out, parsedFit, err
	}

	switch t.kind {
	case "string":
		return appendSized(out, text), exactFit, nil
	case "enum":
		if i, ok := t.position[text]; ok {
			return binary.AppendVarint(out, int64(i)), exactFit, nil
		}
		return nil, 0, errors.New("it is not one of the symbols")
	case "float", "double":
		f, err := strconv.ParseFloat(text, t.bits())
		if math.IsNaN(f) {
			f = math.Float64frombits(0x7ff8 << 48) // Java's
		}
		if err == nil && (inDefault || math.IsNaN(f) || math.IsInf(f, 0)) {
			return t.appendFloat(out, f), parsedFit, nil
		}
	case "bytes", "fixed":
		var data []byte
		for _, c := range text {
			if c > 0xff {
				return nil, 0, errors.New(`each character stands for a byte, so none may be above \u00ff`)
			}
			data = append(data, byte(c))
		}
		if t.kind == "bytes" {
			return appendSized(out, data), looseFit, nil
		}
		if len(data) != t.size {
			return nil, 0, fmt.Errorf("it has %d bytes, not %d", len(data), t.size)
		}
		return append(out, data...), looseFit, nil
	}
	return nil, 0, errWrongType
}

package schema

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
)

// checkDefaults applies Java's rules. It expands the defaults that a default leaves out, as
// every client would, so that a few kilobytes that expand without end are rejected here.
func (a *avroParser) checkDefaults() error {
	steps := stepBudget("expanding the defaults")
	for _, t := range a.records {
		for _, f := range t.fields {
			value, ok := f.fallback()
			if !ok {
				continue
			}
			check := defaultCheck{record: t, steps: steps}
			valid := check.allows(f.of, value, 0) && check.recursive == nil
			if err := steps.spend(0); err != nil {
				return err
			}
			switch {
			case valid || !a.rejects("default", t.name, f.name, treeStyle{}.print(value)):
			case check.recursive != nil:
				return fmt.Errorf("field %s.%.100s: the default expands into the enclosing %s", t.name, f.name, check.recursive)
			default:
				return fmt.Errorf("field %s.%.100s: the default, %s, is not a valid %s", t.name, f.name, brief(value), f.of)
			}
		}
	}
	return nil
}

// defaultCheck is the check of one field's default.
type defaultCheck struct {
	record *avroType // that has the field
	steps  *budget
	// recursive is an enclosing record as which an object was tried. Java checks a default before
	// those records have their fields, and fails there even if a later branch of a union fits.
	recursive *avroType
}

func (c *defaultCheck) encloses(t *avroType) bool {
	for outer := c.record; outer != nil; outer = outer.outer {
		if outer == t {
			return true
		}
	}
	return false
}

func (c *defaultCheck) allows(t *avroType, value any, depth int) bool {
	cost := 1
	if depth > maxJSONDepth { // it contains itself
		cost = maxSteps
	}
	if c.steps.spend(cost) != nil {
		return false
	}

	allows := func(t *avroType, value any) bool { return c.allows(t, value, depth+1) }
	text, isText := value.(string)
	number, isNumber := value.(json.Number)
	o, isObject := value.(*object)
	switch t.kind {
	case "null":
		return value == nil
	case "boolean":
		return value == true || value == false
	case "int", "long":
		_, err := strconv.ParseInt(string(number), 10, t.bits())
		return err == nil
	case "float", "double":
		_, err := strconv.ParseFloat(text, 64)
		return isNumber || (depth == 0 && err == nil)
	case "union":
		return slices.ContainsFunc(t.children, func(branch *avroType) bool { return allows(branch, value) })
	case "array":
		list, ok := value.([]any)
		return ok && !slices.ContainsFunc(list, func(element any) bool { return !allows(t.children[0], element) })
	case "map":
		return isObject && !slices.ContainsFunc(o.keys, func(key string) bool { return !allows(t.children[0], o.get(key)) })
	case "record":
		if isObject && c.encloses(t) {
			c.recursive = t
			return false
		}
		return isObject && !slices.ContainsFunc(t.fields, func(f avroField) bool {
			value, ok := f.valueIn(o)
			return !ok || !allows(f.of, value)
		})
	}
	return isText
}

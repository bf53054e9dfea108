package schema

import (
	"cmp"
	"encoding/json"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// This file has the rules of jsonComparison for strings, numbers and arrays.

// bound is a limit on a number or a length.
type bound struct {
	value     *big.Rat
	exclusive bool
	text      string // as in "maximum 10"
}

// rational returns nil for anything but a number of a size that a schema could mean.
func rational(value any) *big.Rat {
	text, _ := value.(json.Number)
	if d, ok := parseDecimal(string(text)); !ok || len(text) > 400 || max(d.scale, -d.scale) > 400 {
		return nil
	}
	n, _ := new(big.Rat).SetString(string(text))
	return n
}

// bounds returns the limits that a keyword sets, with its exclusive form of any draft.
func bounds(s *object, keyword string) (found []bound) {
	exclusive := "exclusiveM" + keyword[1:]
	for _, name := range []string{keyword, exclusive} {
		if n := rational(s.get(name)); n != nil {
			found = append(found, bound{n, name == exclusive || s.get(exclusive) == true,
				name + " " + brief(s.get(name))})
		}
	}
	return found
}

// limit checks a keyword that begins with min or max. name is its part of the change's kind.
func (c *jsonComparison) limit(r *object, w written, path, keyword, name string) (found findings) {
	direction, change := 1, "_DECREASED"
	if strings.HasPrefix(keyword, "min") {
		direction, change = -1, "_INCREASED"
	}
	for _, limit := range bounds(r, keyword) {
		var others []bound
		for _, part := range w.parts {
			others = append(others, bounds(part, keyword)...)
		}
		within := func(other bound) bool {
			order := direction * other.value.Cmp(limit.value)
			return order < 0 || (order == 0 && (other.exclusive || !limit.exclusive))
		}
		isCount := keyword != "minimum" && keyword != "maximum"
		switch {
		case slices.ContainsFunc(others, within), isCount && direction < 0 && limit.value.Sign() == 0:
		case len(others) == 0:
			found.add(path, name+"_ADDED", "the reader has %s, and the writer no such limit", limit.text)
		default:
			found.add(path, name+change, "the reader's %s is tighter than the writer's %s", limit.text, others[0].text)
		}
	}
	return found
}

func (c *jsonComparison) strings(r *object, w written, path string) (found findings) {
	found.merge(c.limit(r, w, path, "minLength", "MIN_LENGTH"))
	found.merge(c.limit(r, w, path, "maxLength", "MAX_LENGTH"))
	if r.has("pattern") {
		found.merge(c.unchanged(r, w, path, "PATTERN"+w.change("pattern"), "pattern"))
	}
	return found
}

// change returns the end of the kind of a change to a keyword.
func (w written) change(keyword string) string {
	if slices.ContainsFunc(w.parts, func(part *object) bool { return part.has(keyword) }) {
		return "_CHANGED"
	}
	return "_ADDED"
}

func (c *jsonComparison) numbers(r *object, w written, path string) (found findings) {
	found.merge(c.limit(r, w, path, "minimum", "MINIMUM"))
	found.merge(c.limit(r, w, path, "maximum", "MAXIMUM"))
	divisor := rational(r.get("multipleOf"))
	if divisor == nil || divisor.Sign() == 0 {
		return found
	}
	divides := func(n *big.Rat) bool { return n != nil && n.Quo(n, divisor).IsInt() }
	implied := w.types&typeFraction == 0 && divides(big.NewRat(1, 1))
	if !implied && !slices.ContainsFunc(w.parts, func(part *object) bool { return divides(rational(part.get("multipleOf"))) }) {
		found.add(path, "MULTIPLE_OF"+w.change("multipleOf"),
			"the reader has multipleOf %s, and the writer allows other numbers", brief(r.get("multipleOf")))
	}
	return found
}

// itemSchema returns the schema of an array's item, or nil.
func itemSchema(s *object, i int) any {
	tuple, rest := itemSchemas(s)
	if i < len(tuple) {
		return tuple[i]
	}
	return rest
}

func (c *jsonComparison) arrays(r *object, w written, path string) (found findings) {
	found.merge(c.limit(r, w, path, "minItems", "MIN_ITEMS"))
	found.merge(c.limit(r, w, path, "maxItems", "MAX_ITEMS"))
	isUnique := func(s *object) bool { return s.get("uniqueItems") == true }
	if isUnique(r) && !slices.ContainsFunc(w.parts, isUnique) {
		found.add(path, "UNIQUE_ITEMS_ADDED", "the reader has uniqueItems, and the writer does not")
	}
	if r.has("contains") {
		found.merge(c.contains(r, w, path))
	}
	for _, part := range w.parts {
		// Without "items" the keyword has no effect, but Confluent's registry compares it.
		if own := part.get("additionalItems"); own != nil && !part.has("items") && !r.has("items") {
			found.merge(c.compare(r.get("additionalItems"), c.written(own), path+"/additionalItems"))
		}
	}
	found.merge(c.items(r, w, path))
	found.merge(c.unevaluated(r, w, path, unevaluatedItems, "UNEVALUATED_ITEMS_ADDED"))
	return found
}

// writtenItem returns the alternatives of what the writer may put at a position of an array.
func (c *jsonComparison) writtenItem(w written, i int) []written {
	var schemas []any
	for _, part := range w.parts {
		schemas = append(schemas, itemSchema(part, i))
	}
	evaluators := func(s *object) []any {
		tuple, rest := itemSchemas(s)
		if i < len(tuple) && slices.Contains(w.parts, s) {
			return []any{tuple[i]}
		}
		// The last position that is compared stands for all further ones.
		return slices.Concat(tuple[min(i, len(tuple)):], []any{rest, s.get("contains")})
	}
	return c.closedBy(unevaluatedItems, w, c.written(schemas...), evaluators)
}

// compareEach is compare for several alternatives of what is written.
func (c *jsonComparison) compareEach(reader any, alternatives []written, path string) (found findings) {
	for _, w := range alternatives {
		found.merge(c.compare(reader, w, path))
	}
	return found
}

// isOpen reports whether the writer gives a member no schema.
func isOpen(alternatives []written) bool {
	return !slices.ContainsFunc(alternatives, func(w written) bool { return len(w.parts) > 0 })
}

func (c *jsonComparison) items(r *object, w written, path string) (found findings) {
	tuple, _ := itemSchemas(r)
	length := 0 // of the writer's tuple
	for _, part := range w.parts {
		own, _ := itemSchemas(part)
		length = max(length, len(own))
	}

	last := max(length, len(tuple)) // stands for all further items
	for i := 0; i <= last && c.spend(1); i++ {
		item := c.writtenItem(w, i)
		reader := itemSchema(r, i)
		where := path + "/items"
		if i < last {
			where += "/" + strconv.Itoa(i)
		}

		switch reasons := c.compareEach(reader, item, where); {
		case len(reasons) == 0:
		case reader == false && i == last:
			found.add(path, "ADDITIONAL_ITEMS_REMOVED", "the reader allows no further items, and the writer does")
		case reader == false:
			found.add(where, "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
				"the writer has this item, and the reader forbids it")
		case i >= length && i < last && isOpen(item):
			found.add(where, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
				"the reader restricts this item, which the writer leaves open")
		default:
			found.merge(reasons)
		}
	}
	return found
}

// contains requires that the reader counts the items that the writer counts, within its limits.
func (c *jsonComparison) contains(r *object, w written, path string) (found findings) {
	found.add(path, "CONTAINS"+w.change("contains"), `the reader adds or changes "contains"`)
	least := func(s *object) *big.Rat { return cmp.Or(rational(s.get("minContains")), big.NewRat(1, 1)) }

	for _, part := range w.parts {
		if !part.has("contains") || !c.countsAlike(r, part, w, path) {
			continue
		}

		found = c.limit(r, written{parts: []*object{part}}, path, "maxContains", "MAX_CONTAINS")
		if reader, writer := least(r), least(part); reader.Cmp(writer) > 0 {
			found.add(path, "MIN_CONTAINS_INCREASED", "the reader's minContains %s is tighter than the writer's %s",
				reader.RatString(), writer.RatString())
		}
		if len(found) == 0 {
			return nil
		}
	}
	return found
}

// countsAlike compares the "contains" of two schemas. The reader's may match more, but if it has
// a maximum, then no further item that the writer allows.
func (c *jsonComparison) countsAlike(r, writer *object, w written, path string) bool {
	if c.equivalent(r.get("contains"), writer.get("contains")) {
		return true
	}

	item := c.written()
	for _, part := range w.parts {
		if tuple, rest := itemSchemas(part); len(tuple) == 0 {
			item = c.narrowed(item, rest)
		}
	}
	if len(c.compare(r.get("contains"), c.narrowed(item, writer.get("contains")), path+"/contains")) > 0 {
		return false
	}
	if !r.has("maxContains") {
		return true
	}

	exact := c.exactly()
	return exact.implies(exact.narrowed(item, r.get("contains")), writer.get("contains"))
}

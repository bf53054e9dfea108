package schema

import (
	"cmp"
	"slices"
	"strings"
)

// avroComparison applies the specification's rules of schema resolution as Java's
// SchemaCompatibility does. Like it, it leaves logical types out of the verdict.
type avroComparison struct {
	// records holds the result of each pair of records. A pair that is being compared has
	// none yet, which ends a recursion.
	records  map[[2]*avroType]findings
	steps    *budget
	warnings *findings
}

func compareAvro(reader, writer *avroType, steps *budget) (problems, warnings findings) {
	c := avroComparison{map[[2]*avroType]findings{}, steps, &warnings}
	problems = c.compare(reader, writer, "the schema")
	return problems, warnings
}

// compareLogical warns if the same bytes stand for another value in the reader.
func (c avroComparison) compareLogical(r, w *avroType, where string) {
	decimals := r.logical == "decimal" && w.logical == "decimal"
	bothLogical := r.logical != "" && w.logical != ""
	oneDecimal := r.logical == "decimal" || w.logical == "decimal"

	switch {
	case decimals && r.scale != w.scale:
		c.warnings.add(where, "DECIMAL_SCALE_CHANGED",
			"the reader's %s has another scale than the writer's %s, which moves the decimal point of each value", r, w)
	case decimals && r.precision < w.precision:
		c.warnings.add(where, "DECIMAL_PRECISION_DECREASED", "the reader's %s has fewer digits than the writer's %s", r, w)
	case r.logical != w.logical && (bothLogical || oneDecimal):
		c.warnings.add(where, "LOGICAL_TYPE_CHANGED", "the reader takes the writer's %s for %s without converting it", w, r)
	}
}

func promotes(writer, reader string) bool {
	numbers := []string{"int", "long", "float", "double"}
	if from := slices.Index(numbers, writer); from >= 0 {
		return slices.Index(numbers, reader) > from
	}
	return (writer == "string" && reader == "bytes") || (writer == "bytes" && reader == "string")
}

// readsName reports whether a reader's type goes by the name of a writer's.
func (t *avroType) readsName(writer *avroType) bool {
	_, own := splitName(t.name)
	_, other := splitName(writer.name)
	return own == other || slices.Contains(t.aliases, writer.name)
}

func (c avroComparison) compare(r, w *avroType, where string) (found findings) {
	if c.steps.spend(1+len(r.aliases)) != nil {
		return nil
	}
	if r.kind != "union" && w.kind != "union" {
		c.compareLogical(r, w, where)
	}

	switch {
	case w.kind == "union":
		for _, branch := range w.children {
			found.merge(c.compare(r, branch, where))
		}
	case r.kind == "union":
		return c.branches(r, w, where)
	case r.kind != w.kind:
		if !promotes(w.kind, r.kind) {
			found.add(where, "TYPE_MISMATCH", "the reader's %s cannot read the writer's %s", r, w)
		}
	case r.isNamed() && !r.readsName(w):
		found.add(where, "NAME_MISMATCH", "the reader's %s has neither the name nor an alias of the writer's %s", r, w)
	case r.kind == "array" || r.kind == "map":
		return c.compare(r.children[0], w.children[0], where)
	case r.size != w.size:
		found.add(where, "FIXED_SIZE_MISMATCH", "%s has %d bytes in the reader and %d in the writer", r, r.size, w.size)
	case r.kind == "enum":
		_ = c.steps.spend(len(w.symbols)) // Incompatibilities checks the budget
		missing := slices.DeleteFunc(slices.Clone(w.symbols), func(s string) bool { _, ok := r.position[s]; return ok })
		if _, hasDefault := r.position[r.source.text("default")]; len(missing) > 0 && !hasDefault {
			found.add(where, "MISSING_ENUM_SYMBOLS",
				"the reader's %s has no default and lacks the writer's %s", r, strings.Join(missing, ", "))
		}
	case r.kind == "record":
		pair := [2]*avroType{r, w}
		if _, begun := c.records[pair]; !begun {
			c.records[pair] = nil
			c.records[pair] = c.fields(r, w)
		}
		return c.records[pair]
	}
	return found
}

// branches looks for a branch of the reader's union that reads a type.
func (c avroComparison) branches(r, w *avroType, where string) (found findings) {
	if i, ok := r.position[w.name]; ok && len(c.compare(r.children[i], w, where)) == 0 {
		return nil
	}
	for _, branch := range r.children {
		if c.steps.spend(1+len(branch.aliases)) != nil {
			return nil
		}
		similar := branch.kind == w.kind && (!w.isNamed() || branch.readsName(w))
		if !similar && !promotes(w.kind, branch.kind) {
			continue
		}
		reasons := c.compare(branch, w, where)
		if len(reasons) == 0 {
			return nil
		}
		found.merge(reasons)
	}
	if len(found) == 0 {
		found.add(where, "MISSING_UNION_BRANCH", "the reader's %s has no branch for the writer's %s", r, w)
	}
	return found
}

func (c avroComparison) fields(r, w *avroType) (found findings) {
	_, record := splitName(r.name)
	for _, f := range r.fields {
		if c.steps.spend(1+len(f.aliases)) != nil {
			return nil
		}
		where := "field " + record + "." + f.name[:min(len(f.name), maxName)]
		var written *avroField
		for _, name := range append([]string{f.name}, f.aliases...) {
			if i, ok := w.position[name]; ok {
				if written = cmp.Or(written, &w.fields[i]); written.name != name {
					found.add(where, "NAME_MISMATCH",
						"its aliases match the writer's fields %s and %s", written.name, name)
				}
			}
		}
		if _, hasDefault := f.fallback(); written != nil {
			found.merge(c.compare(f.of, written.of, where))
		} else if !hasDefault {
			found.add(where, "READER_FIELD_MISSING_DEFAULT_VALUE",
				"the writer lacks it, and the reader gives it no default")
		}
	}
	return found
}

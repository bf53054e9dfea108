package schema

import (
	"slices"
	"strings"
)

// This file has the rules of jsonComparison for anyOf and oneOf.

// eachBranch compares the branches of the writer's first choice.
func (c *jsonComparison) eachBranch(r *object, w written, path string) (found findings) {
	branches := w.choices[0]
	w.choices = w.choices[1:]

	var accepted, rejected []any
	for _, branch := range branches {
		reasons := c.compare(r, c.narrowed(w, branch), path)
		found.merge(reasons)
		if len(reasons) == 0 {
			accepted = append(accepted, branch)
		} else {
			rejected = append(rejected, branch)
		}
	}

	closes := func(part *object) bool { return part.has(unevaluatedProperties) || part.has(unevaluatedItems) }
	if accepted == nil || rejected == nil || !slices.ContainsFunc(w.parts, closes) {
		return found
	}

	// A value of an accepted branch is settled, so the others lack the members that only those evaluate.
	w = w.without(accepted...)
	w.choices = append([][]any{rejected}, w.choices...)
	return c.eachBranch(r, w, path)
}

// anyBranch also reports why the closest branch does not accept what is written.
func (c *jsonComparison) anyBranch(r *object, keyword string, w written, path string) (found findings) {
	branches := r.list(keyword)
	var closest findings
	isOtherType := func(f findings) bool {
		return strings.HasPrefix(f[0], path+": ") && strings.HasSuffix(f[0], "(TYPE_CHANGED)")
	}

	first := c.matched[r]
	for n := range branches {
		i := (first + n) % len(branches)
		reasons := c.compare(branches[i], w, path)
		switch {
		case len(reasons) == 0 && c.isMeantForAnother(branches[i], branches, w, path):
		case len(reasons) == 0:
			c.matched[r] = i
			return nil
		case !isOtherType(reasons) && (closest == nil || len(reasons) < len(closest)):
			closest = reasons
		}
	}

	found.add(path, "SUM_TYPE_NARROWED", "no branch of the reader's %s accepts the writer's %s", keyword, w.types)
	found.merge(closest)
	return found
}

// isMeantForAnother reports whether a branch accepts what is written only by dropping properties
// that another branch still declares. The lenient policy compares what both versions declare.
func (c *jsonComparison) isMeantForAnother(branch any, branches []any, w written, path string) bool {
	if !c.mayDrop {
		return false
	}
	if c.withoutDrops == nil {
		c.withoutDrops = newJSONComparison(c.reader, c.writer, c.steps)
		c.withoutDrops.lenient = true
	}
	if len(c.withoutDrops.compare(branch, w, path)) == 0 {
		return false
	}

	var parts []any
	for _, part := range w.parts {
		parts = append(parts, part)
	}
	writer := c.declarations(c.writer, parts, w.parts)
	own := c.declarations(c.reader, []any{branch}, nil)
	return slices.ContainsFunc(branches, func(other any) bool {
		return c.spend(len(writer)) && c.declarations(c.reader, []any{other}, nil).fitBetter(own, writer)
	})
}

// declarations has the paths of the properties that a schema declares, each with the values
// to which "const" or "enum" limits it.
type declarations map[string][]string

// declarationDepth is how many levels of properties tell the branches of a union apart.
const declarationDepth = 4

func (c *jsonComparison) declarations(of *jsonCodec, roots []any, chosen []*object) declarations {
	found := declarations{}
	seen := map[*object]int{}
	var visit func(schema any, path string, depth int)
	visit = func(schema any, path string, depth int) {
		if schema == nil || schema == false || depth > declarationDepth {
			return
		}

		values := found[path]
		for _, s := range c.inPlaceSchemas(of, schema, chosen) {
			// Of the writer's own choices, only the branch that was taken counts.
			if depth == 0 && chosen != nil && !slices.Contains(chosen, s.object) {
				continue
			}
			for _, value := range allowedValues(s.object) {
				values = append(values, c.text(value))
			}

			// A definition that is used everywhere would multiply at each level.
			if seen[s.object]++; seen[s.object] > declarationDepth {
				continue
			}
			for _, name := range s.child("properties").names() {
				visit(s.child("properties").get(name), path+"/"+name[:min(len(name), maxName)], depth+1)
			}
			visit(s.get("items"), path+"[]", depth+1)
		}
		found[path] = values
	}

	for _, root := range roots {
		visit(root, "", 0)
	}
	return found
}

// fitBetter reports whether d has more of the writer's properties than a rival, and lacks none of
// the rival's. A constant that only the rival shares with the writer decides for the rival.
func (d declarations) fitBetter(rival, writer declarations) (better bool) {
	for path, written := range writer {
		own, inOwn := d[path]
		rivals, inRival := rival[path]
		sharesValue := slices.ContainsFunc(own, func(value string) bool { return slices.Contains(written, value) })
		otherKind := own != nil && rivals != nil && !sharesValue

		if otherKind || (inRival && !inOwn) {
			return false
		}
		better = better || (inOwn && !inRival)
	}
	return better
}

package schema

import (
	"fmt"
	"math"
	"strings"
)

// jsonFailure is a keyword that a value has failed. Most are of branches and are dropped, so it has no text yet.
type jsonFailure struct {
	schema  *jsonNode
	value   jsonValue
	keyword string
	missing string // the member, if the keyword is required

	// likeness is how well a value resembles a schema that it fails, to choose among the branches of a oneOf or an anyOf.
	// For an array it counts the items that fit. For an object it counts the names that the schema knows, twice, less
	// one if a member is missing.
	likeness int
}

// The likeness of a value that was not meant for a branch.
const (
	otherType     = math.MinInt
	otherConstant = math.MinInt / 2
)

// fail notes a failure, and returns false.
func (r *jsonRun) fail(n *jsonNode, v jsonValue, keyword string) bool {
	r.failure = jsonFailure{schema: n, value: v, keyword: keyword}
	return false
}

// describeFailure names the field first, and then the rule.
func (r *jsonRun) describeFailure() error {
	f := r.failure
	path, value := r.pointer(f.value), r.raw(f.value)
	switch {
	case f.schema == falseNode:
		return fmt.Errorf("%s is not allowed", path)
	case f.keyword == "required":
		return fmt.Errorf("%s: missing properties: [%.200q]", path, f.missing)
	case f.keyword == "oneOf":
		return fmt.Errorf("%s: %.60s fits several branches of oneOf", path, value)
	case f.keyword == "not":
		return fmt.Errorf("%s: %.60s fits the schema under not", path, value)
	case f.keyword == "contains":
		return fmt.Errorf("%s: no item fits the schema under contains", path)
	}
	return fmt.Errorf("%s: %.60s fails %s: %s", path, value, f.keyword, briefRule(f.schema.source.get(f.keyword)))
}

// briefRule is brief, but shows the first elements of a list.
func briefRule(rule any) string {
	const mostShown = 8

	list, isList := rule.([]any)
	if !isList {
		return brief(rule)
	}

	var shown []string
	for _, element := range list[:min(len(list), mostShown)] {
		shown = append(shown, brief(element))
	}
	if len(list) > mostShown {
		shown = append(shown, "...")
	}
	return "[" + strings.Join(shown, ", ") + "]"
}

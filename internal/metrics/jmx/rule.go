package jmx

import (
	"cmp"
	"fmt"
	"maps"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/java/javaregex"

	"go.yaml.in/yaml/v3"
)

// The types of a series, as the text format names them.
const (
	gauge   = "gauge"
	counter = "counter"
	untyped = "untyped"
)

// rule is one entry of a file's rules.
type rule struct {
	// pattern is nil if the rule matches everything. It has one group more than the
	// file's pattern, for the text after the match.
	pattern *javaregex.Pattern
	// shaper is nil if the pattern needs the backtracking engine.
	shaper *shaper
	// literals occur, in this order, before the value of whatever the pattern
	// matches. They rule out most attributes without running it.
	literals []string
	// testsValue is set if the pattern continues after the colon before the value.
	testsValue bool

	name, alias, help, value template
	labels                   [][2]template
	kind                     string
	factor                   float64
	snakeCase, hideValue     bool

	// broken is why a template is invalid. The exporter notices that only when the
	// rule matches, so files in use may have such rules.
	broken error
	// The exporter ignores these mistakes silently.
	unknown   []entry
	badFactor error
}

type ruleEntry struct {
	Pattern, Type            yaml.Node
	Name, Alias, Help, Value string
	Labels                   map[string]string
	Factor                   string `yaml:"valueFactor"`
	SnakeCase                bool   `yaml:"attrNameSnakeCase"`
	Cache                    bool

	Unknown map[string]yaml.Node `yaml:",inline"`
}

func (r *rule) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: a rule must be a mapping with keys such as pattern and name", n.Line)
	}

	var e ruleEntry
	var pattern, kind string
	if err := n.Decode(&e); err != nil {
		return err
	}
	if err := cmp.Or(e.Pattern.Decode(&pattern), e.Type.Decode(&kind)); err != nil {
		return err
	}

	r.kind = map[string]string{"GAUGE": gauge, "COUNTER": counter, "UNTYPED": untyped, "UNKNOWN": untyped, "": untyped,
		"SUMMARY": untyped, "HISTOGRAM": untyped, "INFO": untyped}[strings.ToUpper(kind)]
	switch {
	case r.kind == "":
		return fmt.Errorf("line %d: unknown type %q; use GAUGE, COUNTER or UNTYPED", e.Type.Line, kind)
	case e.Name == "" && (e.Labels != nil || e.Help != ""):
		return fmt.Errorf("line %d: a rule with labels or help needs a name", n.Line)
	case e.Name != "" && e.Pattern.IsZero():
		return fmt.Errorf("line %d: a rule with a name needs a pattern", n.Line)
	}

	groups, err := r.compile(pattern)
	if err != nil {
		return fmt.Errorf("line %d: %w", e.Pattern.Line, err)
	}
	if r.factor, err = strconv.ParseFloat(e.Factor, 64); err != nil {
		r.factor = 1 // as the exporter does
		if e.Factor != "" {
			r.badFactor = fmt.Errorf("line %d: valueFactor %q is not a number", n.Line, e.Factor)
		}
	}
	r.unknown = entries(n, e.Unknown)

	parse := func(text string) template {
		t, err := parseTemplate(text, groups)
		if err != nil {
			r.broken = fmt.Errorf("line %d: %w", n.Line, err)
		}
		return t
	}
	r.name, r.alias, r.help, r.value = parse(e.Name), parse(e.Alias), parse(e.Help), parse(e.Value)
	for _, name := range slices.Sorted(maps.Keys(e.Labels)) {
		r.labels = append(r.labels, [2]template{parse(name), parse(e.Labels[name])})
	}
	r.snakeCase, r.hideValue = e.SnakeCase, e.Cache
	return nil
}

// compile sets the pattern and returns the names of its groups, from group 0 on.
func (r *rule) compile(pattern string) (groups []string, err error) {
	if _, err := javaregex.Compile(pattern); err != nil {
		return nil, err
	}

	// A pattern may match anywhere. Skipping to an anchored one would only cost time.
	skip := ".*"
	tree, syntaxErr := syntax.Parse(pattern, syntax.Perl)
	if syntaxErr == nil && tree.Op == syntax.OpConcat && tree.Sub[0].Op == syntax.OpBeginText {
		skip = ""
	}

	// The empty alternative matches no attribute, but reveals the number of groups.
	if r.pattern, err = javaregex.CompileWhole(skip + "(?:" + pattern + ")(.*)|"); err != nil {
		return nil, err
	}
	if groups, err = r.pattern.Groups(""); err != nil {
		return nil, err
	}
	r.shaper = newShaper(r.pattern.Linear())

	// The first colon of the pattern is taken for the one before the attribute's value. Those in
	// "(?:" and "[^:" are regexp syntax and match no colon, so they are removed before the search.
	_, afterColon, _ := strings.Cut(strings.NewReplacer("(?:", "(", "[^:", "[^").Replace(pattern), ":")
	r.testsValue = strings.TrimSpace(afterColon) != ""
	if syntaxErr != nil { // only Java has this syntax
		return groups[:len(groups)-1], nil
	}
	for _, literal := range requiredLiterals(tree) {
		// A bracket is the rest of one of Java's nested classes, which Go reads differently.
		if end := strings.IndexAny(literal, ":]"); end >= 0 {
			if literal[end] == ':' {
				r.literals = append(r.literals, literal[:end])
			}
			break
		}
		r.literals = append(r.literals, literal)
	}
	return tree.CapNames(), nil
}

func requiredLiterals(re *syntax.Regexp) (literals []string) {
	switch {
	case re.Op == syntax.OpLiteral && re.Flags&syntax.FoldCase == 0:
		return []string{string(re.Rune)}
	case re.Op == syntax.OpConcat || re.Op == syntax.OpCapture:
		for _, sub := range re.Sub {
			literals = append(literals, requiredLiterals(sub)...)
		}
	}
	return literals
}

// match applies the pattern to a subject that ends in value. It returns the
// groups, or nil for a mismatch, and whether another value could change that.
func (r *rule) match(subject, value string, matches shapeMatches) (groups []string, volatile bool) {
	if r.pattern == nil {
		return []string{}, false
	}
	if r.hideValue {
		subject = strings.TrimSuffix(subject, value) + "<cache>"
	}
	rest, found := subject, false
	for _, literal := range r.literals {
		if _, rest, found = strings.Cut(rest, literal); !found {
			return nil, false
		}
	}

	if r.shaper != nil {
		groups = matches.groups(r.shaper, subject)
	} else {
		groups, _ = r.pattern.Groups(subject) // a timeout counts as a mismatch
	}
	consumedValue := groups != nil && len(groups[len(groups)-1]) < len(value)
	return groups, !r.hideValue && (r.testsValue || consumedValue)
}

// template is a replacement in the syntax of Java's Matcher; nil if it is empty.
type template []templatePart

// templatePart is literal text or, if that is empty, a group.
type templatePart struct {
	text  string
	group int
}

func parseTemplate(text string, groups []string) (t template, err error) {
	for s := text; s != ""; {
		switch literal := strings.IndexAny(s+"$", `$\`); {
		case literal > 0:
			t, s = append(t, templatePart{text: s[:literal]}), s[literal:]
		case s[0] == '\\' && len(s) > 1:
			t, s = append(t, templatePart{text: s[1:2]}), s[2:]
		default:
			group, rest := parseReference(s[1:], groups)
			if group < 0 {
				return nil, fmt.Errorf("%q refers to a group that the pattern does not have", text)
			}
			t, s = append(t, templatePart{group: group}), rest
		}
	}
	return t, nil
}

// parseReference reads what follows a dollar sign: {name}, or as many digits as
// still name a group. The group is negative if there is none.
func parseReference(s string, groups []string) (group int, rest string) {
	if name, rest, closed := strings.Cut(s, "}"); closed && len(name) > 1 && name[0] == '{' {
		return slices.Index(groups, name[1:]), rest
	}
	for group = -1; s != "" && '0' <= s[0] && s[0] <= '9'; s = s[1:] {
		longer := 10*max(group, 0) + int(s[0]-'0')
		if longer >= len(groups) {
			break
		}
		group = longer
	}
	return group, s
}

func (t template) expand(groups []string) string {
	if len(t) == 1 { // as most labels are, which then need no copy
		if t[0].text == "" {
			return groups[t[0].group]
		}
		return t[0].text
	}

	b := make([]byte, 0, 128)
	for _, part := range t {
		if part.text == "" {
			b = append(b, groups[part.group]...)
		}
		b = append(b, part.text...)
	}
	return string(b)
}

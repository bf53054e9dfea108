package spec

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	// maxVisits stops a file whose aliases expand without limit.
	maxVisits = 2 * maxNodes
	// maxMergeDepth stops a mapping that is merged into itself.
	maxMergeDepth = 16
)

// object is a YAML mapping. Its methods record each fault in the loader and return a zero value,
// so that one run reports all faults.
type object struct {
	l      *loader
	what   string // for messages: "a topic"
	at     Position
	keys   []string
	fields map[string]field
	// invalid is set once a fault explains why a key may be missing.
	invalid bool
}

type field struct {
	at    Position // of the key
	value *yaml.Node
}

func isNull(node *yaml.Node) bool { return node.Kind == yaml.ScalarNode && node.ShortTag() == "!!null" }

func (l *loader) position(node *yaml.Node) Position { return Position{l.file, node.Line} }

// follow returns the node that an alias stands for.
func (l *loader) follow(node *yaml.Node) *yaml.Node {
	l.visits++
	if node.Kind != yaml.AliasNode {
		return node
	}
	if l.visits <= maxVisits {
		return node.Alias
	}
	if len(l.errs) == 0 {
		l.errs.Addf(l.position(node), "the aliases expand to too much")
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Line: node.Line}
}

// mapping reads a node as an object. Null is an empty one.
func (l *loader) mapping(node *yaml.Node, what string) *object {
	o := &object{l: l, what: what, at: l.position(node), fields: map[string]field{}}
	o.add(node, 0)
	return o
}

// add takes the keys that the object lacks from a mapping, and then from those that it merges with <<.
func (o *object) add(node *yaml.Node, depth int) {
	node = o.l.follow(node)
	switch {
	case isNull(node) || o.invalid:
		return
	case node.Kind != yaml.MappingNode:
		o.reject(o.l.position(node), "%s must have the form KEY: VALUE", o.what)
		return
	case depth > maxMergeDepth:
		o.reject(o.l.position(node), "<< is nested too deeply")
		return
	}

	var merged []*yaml.Node
	own := map[string]bool{}
	for pair := range slices.Chunk(node.Content, 2) {
		key := o.l.follow(pair[0])
		at := o.l.position(pair[0])
		switch {
		case key.ShortTag() == "!!merge" && pair[1].Kind == yaml.SequenceNode:
			merged = append(merged, pair[1].Content...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, pair[1])
		case key.Kind != yaml.ScalarNode:
			o.l.errs.Addf(at, "a key must be plain text")
		case own[key.Value]:
			o.l.errs.Addf(at, "%s is given twice", key.Value)
		case !o.has(key.Value):
			o.keys = append(o.keys, key.Value)
			o.fields[key.Value] = field{at, o.l.follow(pair[1])}
		}
		own[key.Value] = true
	}

	// Merged mappings come last, because the first value of a key wins and a mapping's own keys must override them.
	for _, other := range merged {
		o.add(other, depth+1)
	}
}

func (o *object) reject(at Position, format string, args ...any) {
	o.invalid = true
	o.l.errs.Addf(at, format, args...)
}

// allow rejects all other keys, but for those that begin with x-, which can hold anchors.
func (o *object) allow(keys ...string) {
	for _, key := range o.keys {
		if slices.Contains(keys, key) || strings.HasPrefix(key, "x-") {
			continue
		}
		shown, _, _ := strings.Cut(key, ":") // without a blank, {password:secret} is one key
		o.reject(o.fields[key].at, "unknown key %q in %s; expected %s", shown, o.what, strings.Join(keys, ", "))
	}
}

func (o *object) has(key string) bool {
	_, found := o.fields[key]
	return found
}

// position returns that of a key, or else of the object.
func (o *object) position(key string) Position {
	if o.has(key) {
		return o.fields[key].at
	}
	return o.at
}

func (o *object) failf(key, format string, args ...any) {
	o.l.errs.Addf(o.position(key), format, args...)
}

// need reports whether a key is there, and records a fault if not.
func (o *object) need(key string) bool {
	if !o.has(key) && !o.invalid {
		o.failf(key, "%s needs the key %s", o.what, key)
	}
	return o.has(key)
}

// child returns the object under a key, which is empty if the key is missing.
func (o *object) child(key string) *object {
	if !o.has(key) {
		return &object{l: o.l, what: key, at: o.at, invalid: true}
	}
	child := o.l.mapping(o.fields[key].value, key)
	child.at = o.position(key)
	return child
}

// objects returns the list under a key.
func (o *object) objects(key, what string) (list []*object) {
	if !o.has(key) || isNull(o.fields[key].value) {
		return nil
	}
	if o.fields[key].value.Kind != yaml.SequenceNode {
		o.failf(key, "%s must be a list, with a - before each entry", key)
		return nil
	}
	if len(o.fields[key].value.Content) > maxEntries {
		o.failf(key, "%s has more than %d entries; split them among several runs", key, maxEntries)
		return nil
	}
	for _, node := range o.fields[key].value.Content {
		list = append(list, o.l.mapping(node, what))
	}
	return list
}

// text returns the scalar under a key, or "" if the key is missing.
func (o *object) text(key string) string {
	if !o.has(key) {
		return ""
	}
	text, ok := o.scalar(key, o.fields[key].value)
	if ok && text == "" {
		o.failf(key, "%s is empty", key)
	}
	return text
}

// peek is text for a key that may be empty.
func (o *object) peek(key string) string {
	if !o.has(key) || isNull(o.fields[key].value) {
		return ""
	}
	text, _ := o.scalar(key, o.fields[key].value)
	return text
}

func (o *object) scalar(key string, node *yaml.Node) (text string, ok bool) {
	switch {
	case node.Kind != yaml.ScalarNode:
		o.failf(key, "%s must be a single value", key)
	case isNull(node):
		o.failf(key, "%s has no value", key)
	case !strings.HasPrefix(node.ShortTag(), "!!"):
		o.failf(key, "%s has a YAML tag; put a value that begins with ! in quotes", key)
	default:
		return node.Value, true
	}
	return "", false
}

func (o *object) required(key string) string {
	o.need(key)
	return o.text(key)
}

// texts returns the list of scalars under a key. A single scalar is a list of one.
func (o *object) texts(key string) (list []string) {
	if !o.has(key) {
		return nil
	}
	nodes := []*yaml.Node{o.fields[key].value}
	if nodes[0].Kind == yaml.SequenceNode {
		nodes = nodes[0].Content
	}
	for _, node := range nodes {
		if text, ok := o.scalar(key, o.l.follow(node)); ok {
			list = append(list, text)
		}
	}
	return list
}

// count returns a number from 1 to most, or 0 if the key is missing.
func (o *object) count(key string, most int) int {
	text := o.text(key)
	if text == "" {
		return 0
	}
	n, err := strconv.Atoi(plainNumber(text))
	if err != nil || n < 1 || n > most {
		o.failf(key, "%s must be a whole number from 1 to %d, not %.40q", key, most, text)
		return 0
	}
	return n
}

// choose returns the index of the choice that text names, in any case and with or without _ and -.
// It is -1 after a fault.
func (o *object) choose(key, text string, choices []string) int {
	bare := strings.NewReplacer("_", "", "-", "")
	for i, choice := range choices {
		if strings.EqualFold(bare.Replace(choice), bare.Replace(text)) {
			return i
		}
	}
	o.failf(key, "invalid %s %.40q; expected %s", key, text, strings.Join(choices, ", "))
	return -1
}

// choice returns the choice under a key, or "".
func (o *object) choice(key string, choices ...string) string {
	text := o.text(key)
	if text == "" {
		return ""
	}
	i := o.choose(key, text, choices)
	if i < 0 {
		return ""
	}
	return choices[i]
}

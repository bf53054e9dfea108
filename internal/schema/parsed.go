package schema

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Format is a schema language, by its name in the registry's API. The empty Format is Avro.
type Format string

// The formats.
const (
	Avro     Format = "AVRO"
	Protobuf Format = "PROTOBUF"
	JSON     Format = "JSON"
)

// Title returns Avro, Protobuf or JSON.
func (f Format) Title() string {
	switch f {
	case Protobuf:
		return "Protobuf"
	case JSON:
		return "JSON"
	}
	return "Avro"
}

// Source is the text of a schema, with the schemas that it refers to.
type Source struct {
	Format     Format
	Text       string
	References []Reference
}

// Reference is a schema under the name by which another refers to it: an Avro type, a
// Protobuf import or the URI of a $ref. The first of several with one name counts, but a
// JSON Schema's own references come before those of other documents.
type Reference struct {
	Name   string
	Source Source

	// The rest is set by ImportPath.Resolve.
	Subject string // under which the file is registered; empty if the user has given the reference
	Alias   bool   // no $ref of the schema has this name, but clients look the file up by it
	// Distinct can replace Subject, if another file has a claim to that too.
	Distinct string
}

// Parsed is a valid schema. It may be used from any goroutine.
type Parsed struct {
	format Format
	text   string
	memory int
	codec  codec
}

// codec is a schema in one of the formats. index selects a Protobuf message.
type codec interface {
	print(normalize bool) string
	// decode converts a payload to JSON. omitted describes data that the JSON lacks.
	decode(payload []byte, index []int) (text []byte, omitted string, err error)
	encode(text []byte, index []int) (payload []byte, err error)
}

// document is the text of a schema, under the name by which others refer to it.
type document struct{ name, text string }

// parsing is the input and the state of one call to parse.
type parsing struct {
	strict     bool
	references []document // each after those that it refers to
	// open, if not nil, reads a file that a Protobuf or JSON schema refers to.
	open   func(name string) (string, error)
	tokens *budget
	flaws  flaws
}

// Options say how a schema is parsed. The zero value is for one that a registry has stored.
type Options struct {
	// Strict applies the rules for new schemas.
	Strict bool
	// Previous, if not nil, is the version that a new schema succeeds. The rules that it breaks
	// may be broken again in the same way, or its subject could never change.
	Previous *Source
	// Memory bounds the bytes that the schema takes with its references. It is kept between
	// MinMemory and MaxMemory, and zero means the latter.
	Memory int64
}

// Parse parses a new schema. Protobuf is text, or a file descriptor in base64.
func Parse(s Source) (*Parsed, error) { return Options{Strict: true}.Parse(s) }

// ParseStored parses a schema that a registry has accepted, perhaps under older rules. It
// allows invalid Avro names and defaults, and JSON Schema keywords of the wrong type.
func ParseStored(s Source) (*Parsed, error) { return Options{}.Parse(s) }

// Parse parses a schema with these options.
func (o Options) Parse(s Source) (*Parsed, error) {
	attempt := o.start()
	p, err := attempt.parse(s)
	if attempt.flaws.rejected && o.Previous != nil {
		previous := o.start()
		previous.flaws = flaws{recording: true, tolerated: map[string]bool{}}
		_, _ = previous.parse(*o.Previous) // what it records before an error counts
		attempt = o.start()
		attempt.flaws.tolerated = previous.flaws.tolerated
		p, err = attempt.parse(s)
	}
	if err != nil {
		return nil, err
	}
	// A registry stores the text, and a descriptor can say what no text can.
	if c, ok := p.codec.(*protobufCodec); ok && o.Strict && c.written == nil {
		s.Text = p.Canonical()
		if _, err := (Options{Memory: o.Memory}).Parse(s); err != nil {
			return nil, fmt.Errorf("the descriptor, printed as text, is an %w", err)
		}
	}
	return p, nil
}

func (o Options) start() *parsing {
	memory := min(max(cmp.Or(o.Memory, MaxMemory), MinMemory), MaxMemory)
	return &parsing{strict: o.Strict, tokens: memoryBudget(int(memory))}
}

// flaws decides about the violations of the rules for new schemas.
type flaws struct {
	tolerated map[string]bool
	recording bool // whether each flaw is added to tolerated
	rejected  bool
}

// allow reports whether a violation is tolerated. Equal keys stand for the same violation
// in two versions of a schema.
func (f *flaws) allow(key ...string) bool {
	joined := strings.Join(key, "\x00")
	if f.recording {
		f.tolerated[joined] = true
	}
	f.rejected = f.rejected || !f.tolerated[joined]
	return f.tolerated[joined]
}

// byteOrderMark reaches a registry when a file is posted as an editor saved it.
const byteOrderMark = "\ufeff"

func (p *parsing) parse(s Source) (*Parsed, error) {
	parsed := &Parsed{format: cmp.Or(s.Format, Avro), text: s.Text}
	text := strings.TrimPrefix(s.Text, byteOrderMark)
	err := p.flatten(s)
	switch {
	case err != nil:
	case parsed.format == Avro:
		parsed.codec, err = p.avro(text)
	case parsed.format == Protobuf:
		parsed.codec, err = p.protobuf(text)
	case parsed.format == JSON:
		parsed.codec, err = p.jsonSchema(text, s.References)
	default:
		return nil, fmt.Errorf("unknown schema type %.40q; expected AVRO, PROTOBUF or JSON", s.Format)
	}
	if err != nil {
		return nil, fmt.Errorf("invalid %s schema: %w", parsed.format.Title(), err)
	}
	parsed.memory = tokenMemory * p.tokens.used
	return parsed, nil
}

func (p *parsing) flatten(root Source) error {
	seen := map[string]bool{}
	var visit func(Source) error
	visit = func(s Source) error {
		if err := p.tokens.spendDocument(s.Text); err != nil {
			return err
		}
		for _, r := range s.References {
			if seen[r.Name] {
				continue
			}
			seen[r.Name] = true
			if err := visit(r.Source); err != nil {
				return err
			}
			p.references = append(p.references, document{r.Name, r.Source.Text})
		}
		return nil
	}
	return visit(root)
}

// tree parses the JSON of a schema, and names the line of a syntax error.
func (p *parsing) tree(text string) (any, error) {
	tree, err := parseTree(text, p.tokens)
	if err != nil {
		return nil, withLine(text, err)
	}
	return tree, nil
}

// NoReference ends the error for an import or a $ref that leads to no schema.
const NoReference = "it is not among the schema's references"

var errNoReference = errors.New(NoReference)

// readFile returns the text of a document that is not among the references.
func (p *parsing) readFile(name string) (string, error) {
	if p.open == nil {
		return "", errNoReference
	}
	text, err := p.open(name)
	if err != nil {
		return "", err
	}
	return text, p.tokens.spendDocument(text)
}

// Format returns the schema's format.
func (p *Parsed) Format() Format { return p.format }

// Text returns the schema as it was written.
func (p *Parsed) Text() string { return p.text }

// Memory estimates the bytes that the schema retains, for the bound of a cache.
func (p *Parsed) Memory() int { return p.memory }

// Canonical returns the text that Confluent's registry stores and returns: without comments
// and with uniform spacing, but in the order in which it was written.
func (p *Parsed) Canonical() string { return p.codec.print(false) }

// Normalized returns the text under normalize=true. It is equal for schemas that differ
// only in an order, or in the spelling of a name, that has no meaning.
func (p *Parsed) Normalized() string { return p.codec.print(true) }

// Meaning has the digests by which a registry finds a schema in another spelling.
type Meaning struct {
	Normalized [sha256.Size]byte // of the normalized text
	// Compiled is equal for all forms of a Protobuf file that have the same descriptor. For
	// the other formats it repeats Normalized.
	Compiled [sha256.Size]byte
}

// Meaning returns the schema's digests, and the normalized text, which it needs for them.
func (p *Parsed) Meaning() (m Meaning, normalized string) {
	normalized = p.Normalized()
	m.Normalized = sha256.Sum256([]byte(normalized))
	m.Compiled = m.Normalized
	if c, ok := p.codec.(*protobufCodec); ok {
		// An option that no import defines is printed as it was written, perhaps by RepairProtobuf.
		m.Normalized = sha256.Sum256([]byte(RepairProtobuf(normalized)))
		m.Compiled = sha256.Sum256(c.normalizedDescriptor())
	}
	return m, normalized
}

// Serialized returns a Protobuf schema as a file descriptor in base64.
func (p *Parsed) Serialized() (string, error) {
	c, ok := p.codec.(*protobufCodec)
	if !ok {
		return "", errors.New("only a Protobuf schema has a serialized form")
	}
	return c.serialized()
}

// maxFindings bounds the result of Incompatibilities.
const maxFindings = 50

// Incompatibilities returns why reader cannot read all data that was written with writer,
// or nothing if it can. Each reason names the field and the change. A comparison that
// exceeds maxSteps counts as incompatible.
func Incompatibilities(reader, writer *Parsed) []string {
	return Strict.Incompatibilities(reader, writer)
}

// Policy is a set of rules of compatibility, by its name in the registry's API.
type Policy string

// The policies. They differ only for JSON Schema.
const (
	Strict Policy = "STRICT"
	// Lenient assumes that a writer writes only the properties that it declares, and that a
	// reader ignores the others.
	Lenient Policy = "LENIENT"
)

// Incompatibilities is like the function of that name, under a policy.
func (policy Policy) Incompatibilities(reader, writer *Parsed) []string {
	if reader.format != writer.format {
		return []string{fmt.Sprintf("the reader is a %s schema and the writer a %s schema", reader.format,
			writer.format)}
	}
	var found []string
	steps := stepBudget("comparing the schemas")
	switch r := reader.codec.(type) {
	case *avroCodec:
		found, _ = compareAvro(r.root, writer.codec.(*avroCodec).root, steps)
	case *protobufCodec:
		found = compareProtobuf(r.file, writer.codec.(*protobufCodec).file)
	case *jsonCodec:
		rules := jsonRules{lenient: policy == Lenient, mayDrop: policy == Lenient}
		found = compareJSON(r, writer.codec.(*jsonCodec), rules, steps)
	}
	if err := steps.spend(0); err != nil {
		return []string{err.Error()}
	}
	return found
}

// Warnings returns how a reader that is compatible may still misread or reject a writer's data.
// The rules of compatibility allow these changes because Confluent's do.
func (policy Policy) Warnings(reader, writer *Parsed) []string {
	if reader.format != writer.format {
		return nil
	}

	var found findings
	steps := stepBudget("comparing the schemas")
	switch r := reader.codec.(type) {
	case *avroCodec:
		_, found = compareAvro(r.root, writer.codec.(*avroCodec).root, steps)
	case *jsonCodec:
		found = compareJSON(r, writer.codec.(*jsonCodec), jsonRules{lenient: policy == Lenient, noDefaults: true}, steps)
	}
	return found
}

// findings are the distinct reasons of an incompatibility, up to maxFindings.
type findings []string

// add records a reason. kind is the name under which Confluent's clients and tools know it.
func (f *findings) add(where, kind, format string, args ...any) {
	if len(*f) < maxFindings {
		f.merge(findings{fmt.Sprintf("%.300s: %.600s (%s)", where, fmt.Sprintf(format, args...), kind)})
	}
}

func (f *findings) merge(other findings) {
	for _, reason := range other {
		if len(*f) < maxFindings && !slices.Contains(*f, reason) {
			*f = append(*f, reason)
		}
	}
}

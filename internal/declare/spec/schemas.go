package spec

import (
	"cmp"
	"math"
	"os"
	"slices"
	"strings"

	"barnabas/internal/schema"
)

func (l *loader) readLevel(o *object, subject string) {
	level := o.choice("compatibility",
		"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE")
	at := o.position("compatibility")
	same := func(other Level) bool { return other.Subject == subject && other.Level == level }
	if level == "" || slices.ContainsFunc(l.spec.Levels, same) {
		return
	}
	if l.once("the compatibility of "+cmp.Or(subject, "the registry"), at) {
		l.spec.Levels = append(l.spec.Levels, Level{subject, level, at})
	}
}

func (l *loader) readRegistrySettings(o *object, subject string) {
	add := func(key string, choices ...string) {
		setting := RegistrySetting{Subject: subject, Key: key, Value: o.choice(key, choices...), At: o.position(key)}
		same := func(other RegistrySetting) bool {
			other.At = setting.At
			return other == setting
		}
		if setting.Value == "" || slices.ContainsFunc(l.spec.RegistrySettings, same) {
			return
		}
		if l.once("the "+key+" of "+cmp.Or(subject, "the registry"), setting.At) {
			l.spec.RegistrySettings = append(l.spec.RegistrySettings, setting)
		}
	}

	add(PolicyKey, string(schema.Strict), string(schema.Lenient))
	add(ModeKey, "READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT")
}

func (l *loader) readSchema(o *object) {
	o.allow("subject", "file", "schema", "type", "references", "compatibility", PolicyKey, ModeKey, "unchecked")
	s := &Schema{Subject: o.required("subject"), At: o.at}
	if s.Subject == "" {
		return
	}

	l.readLevel(o, s.Subject)
	l.readRegistrySettings(o, s.Subject)
	for _, reference := range o.objects("references", "a reference") {
		reference.allow("name", "subject", "version")
		s.References = append(s.References, Reference{
			Name:    reference.required("name"),
			Subject: reference.required("subject"),
			Version: reference.count("version", math.MaxInt32),
		})
	}

	s.Format = schema.Format(o.choice("type", "AVRO", "PROTOBUF", "JSON"))
	s.Unchecked = o.choice("unchecked", "true", "false") == "true"
	onlySettings := (o.has("compatibility") || o.has(PolicyKey) || o.has(ModeKey)) && !o.has("type") && !o.has("references")
	switch {
	case o.has("file") && o.has("schema"):
		o.failf("schema", "give only one of file and schema")
	case o.has("file"):
		l.readSchemaFile(o, s)
	case o.has("schema"):
		s.Format = cmp.Or(s.Format, schema.Avro)
		s.Text = o.text("schema")
		l.spec.Schemas = append(l.spec.Schemas, s)
	case !onlySettings && !o.invalid:
		o.failf("file", "a schema needs the key file or schema")
	}
}

func (l *loader) readSchemaFile(o *object, s *Schema) {
	name := o.text("file")
	if name == "" {
		return
	}
	s.Format = cmp.Or(s.Format, schema.FormatOf(name))
	if s.Format == "" {
		o.failf("file", "give a type, or a file that ends in .avsc, .proto or .json")
		return
	}

	path := l.beside(name)
	file, err := os.Open(path)
	if err != nil {
		o.failf("file", "%s: %w", path, withoutPath(err))
		return
	}
	defer file.Close()

	source, err := schema.ReadSource(file, path, s.Format)
	var listed []string
	for _, r := range s.References {
		listed = append(listed, r.Name)
	}
	if err == nil {
		source, err = schema.ImportPath{File: path}.Resolve(source, listed...)
	}
	if err != nil {
		o.failf("file", "%w", err)
		return
	}

	source.References = slices.DeleteFunc(source.References, func(r schema.Reference) bool { return slices.Contains(listed, r.Name) })
	l.addWithImports(s, source, s.References)
}

// addWithImports declares a schema after the local files that it imports. Each becomes the subject
// that barnabas schemas register would give it. listed replace such files.
func (l *loader) addWithImports(s *Schema, source schema.Source, listed []Reference) *Schema {
	s.Text = source.Text
	same := func(other *Schema) bool { return other.Subject == s.Subject && other.Text == s.Text }
	if i := slices.IndexFunc(l.spec.Schemas, same); i >= 0 && len(s.References) == 0 {
		return l.spec.Schemas[i]
	}
	for _, r := range source.References {
		if i := slices.IndexFunc(listed, func(other Reference) bool { return other.Name == r.Name }); i >= 0 {
			s.References = append(s.References, listed[i])
			continue
		}
		imported := &Schema{Subject: ContextOf(s.Subject) + r.Subject, Format: s.Format, At: s.At}
		imported = l.addWithImports(imported, r.Source, listed)
		s.References = append(s.References, Reference{Name: r.Name, Subject: r.Subject, Declared: imported, Found: true, Alias: r.Alias})
	}
	l.spec.Schemas = append(l.spec.Schemas, s)
	return s
}

// ContextOf returns the prefix :.NAME: of a subject, or "" in the default context.
func ContextOf(subject string) string {
	if !strings.HasPrefix(subject, ":.") {
		return ""
	}
	name, _, _ := strings.Cut(subject[1:], ":")
	return ":" + name + ":"
}

// SubjectOf returns the full name of the subject that a reference of the schema names.
func (s *Schema) SubjectOf(r Reference) string {
	if ContextOf(r.Subject) != "" {
		return r.Subject
	}
	return ContextOf(s.Subject) + r.Subject
}

// schemaOrder sorts schemas so that each follows the earlier ones of its subject and those that it refers to.
type schemaOrder struct {
	errs      *Errors
	bySubject map[string][]*Schema
	// placed is false for a schema whose references are being placed.
	placed map[*Schema]bool
	sorted []*Schema
}

func (l *loader) orderSchemas() {
	order := schemaOrder{errs: &l.errs, bySubject: map[string][]*Schema{}, placed: map[*Schema]bool{}}
	for _, s := range l.spec.Schemas {
		order.bySubject[s.Subject] = append(order.bySubject[s.Subject], s)
	}
	for _, s := range l.spec.Schemas {
		order.place(s)
	}
	l.spec.Schemas = order.sorted
}

func (o *schemaOrder) place(s *Schema) {
	if _, seen := o.placed[s]; seen {
		return
	}

	// The entry stays false until the schema is sorted, which ends the recursion and reveals a cycle below.
	o.placed[s] = false
	own := o.bySubject[s.Subject]
	if i := slices.Index(own, s); i > 0 {
		o.place(own[i-1])
	}

	for i := range s.References {
		r := &s.References[i]
		versions := o.bySubject[s.SubjectOf(*r)]
		if len(versions) == 0 {
			continue
		}
		if r.Version > 0 {
			o.place(versions[min(r.Version, len(versions))-1])
			if r.Version <= len(versions) {
				r.Listed = versions[r.Version-1]
			}
			continue
		}

		r.Declared = cmp.Or(r.Declared, versions[len(versions)-1])
		o.place(r.Declared)
		if !o.placed[r.Declared] {
			o.errs.Addf(s.At, "subject %s refers to itself through %s", s.Subject, r.Subject)
		}
	}

	o.placed[s] = true
	o.sorted = append(o.sorted, s)
}

// Source returns the schema with the text of all that it refers to, or false if the files lack one.
func (s *Schema) Source() (schema.Source, bool) { return s.source(map[*Schema]schema.Source{}) }

func (s *Schema) source(known map[*Schema]schema.Source) (schema.Source, bool) {
	if source, found := known[s]; found {
		return source, true
	}
	source := schema.Source{Format: s.Format, Text: s.Text}
	known[s] = source // ends a cycle, which an exported registry may have
	for _, r := range s.References {
		if r.Declared == nil {
			return source, false
		}
		referenced, complete := r.Declared.source(known)
		if !complete {
			return source, false
		}
		source.References = append(source.References, schema.Reference{Name: r.Name, Source: referenced})
	}
	known[s] = source
	return source, true
}

// UsesRegistry reports whether the files declare anything of a schema registry.
func (s *Spec) UsesRegistry() bool { return len(s.Schemas)+len(s.Levels)+len(s.RegistrySettings) > 0 }

// FirstUseOfRegistry returns where a Spec that UsesRegistry does so.
func (s *Spec) FirstUseOfRegistry() Position {
	if len(s.Schemas) > 0 {
		return s.Schemas[0].At
	}
	if len(s.Levels) > 0 {
		return s.Levels[0].At
	}
	return s.RegistrySettings[0].At
}

package schema

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// Importer finds the local files that a schema refers to in a registry.
type Importer struct {
	Client *sr.Client
	Path   ImportPath
	// Given are references that the user has named. They replace the files with their names.
	Given []sr.SchemaReference
	// Avoid has those of Plan.Shared in whose place an import gets its Reference.Distinct.
	Avoid []string
	// Create is whether a file that the registry lacks is registered.
	Create bool
	// Created, if not nil, is called for each file that was registered.
	Created func(sr.SubjectSchema)
	// Warn, if not nil, is called for each import that may not be the file that was meant.
	Warn func(string)
}

// Schema returns a local schema as a request about a subject states it, with its references.
func (i Importer) Schema(ctx context.Context, subject string, local Source) (sr.Schema, error) {
	plan, err := i.Plan(ctx, subject, local)
	if err == nil && len(plan.Unregistered) > 0 {
		name := plan.Unregistered[0].Subject
		err = fmt.Errorf("import %s: it is not registered under that subject, or has changed since; register it first", name)
	}
	return plan.Schema, err
}

// Plan is a local schema with the imports that have to be registered before it.
type Plan struct {
	Schema sr.Schema
	// Unregistered has each import after its own. A reference to one names the latest version of its subject.
	Unregistered []sr.SubjectSchema
	// Shared has the subjects of imports whose latest version may be another file of the same name.
	Shared []string
	// FormerNames is set if the schema is stored with FormerReferences, which Schema then has.
	FormerNames bool
}

// InvalidFilesError is a fault of a local schema or of its imports, as opposed to one of the registry.
type InvalidFilesError struct{ error }

// Plan is like Schema, but an import that is new or has changed is no error. Without Create it only reads.
func (i Importer) Plan(ctx context.Context, subject string, local Source) (Plan, error) {
	var given []string
	for _, reference := range i.Given {
		given = append(given, reference.Name)
	}

	i.Path.subject = subject
	i.Path.warn = i.Warn
	whole, err := i.Path.Resolve(local, given...)
	if err == nil && len(whole.References) > 0 && len(i.Given) == 0 {
		_, err = ParseStored(whole) // so that nothing is registered for an invalid schema
	}
	if err != nil {
		return Plan{}, InvalidFilesError{err}
	}

	run := &importing{Importer: i, root: subject, versions: map[string]int{}, subjects: map[string]string{}}
	plan, _, err := run.state(ctx, subject, whole, i.Given)
	plan.Unregistered = run.unregistered
	plan.Shared = run.shared
	return plan, err
}

// importing is the state of one pass of Importer.Plan over the imports.
type importing struct {
	Importer
	root         string         // the subject, whose context the imports share
	versions     map[string]int // of each import by its subject, or unregisteredVersion
	unregistered []sr.SubjectSchema
	subjects     map[string]string // the results of subjectOf, by Reference.Subject
	shared       []string
}

// unregisteredVersion means the latest, which an import is once it is registered.
const unregisteredVersion = -1

// state returns a schema with its references after the given ones, and whether all are registered.
func (i *importing) state(ctx context.Context, subject string, source Source,
	given []sr.SchemaReference) (plan Plan, complete bool, err error) {
	s := sr.Schema{Schema: source.Text, References: slices.Clone(given)}
	if err := s.Type.UnmarshalText([]byte(source.Format)); err != nil {
		return Plan{}, false, err
	}

	complete = true
	var files []sr.SchemaReference
	for _, r := range source.References {
		if r.Distinct != "" && i.subjects[r.Subject] == "" {
			if i.subjects[r.Subject], err = i.subjectOf(ctx, subject, r); err != nil {
				return Plan{}, false, fmt.Errorf("import %s: %w", r.Name, explain(err))
			}
		}
		r.Subject = cmp.Or(i.subjects[r.Subject], r.Subject)

		reference, err := i.reference(ctx, r)
		if err != nil {
			return Plan{}, false, err
		}
		if !slices.Contains(s.References, reference) {
			s.References = append(s.References, reference)
		}
		if r.Subject == "" {
			given = append(slices.Clip(given), reference)
		} else if !r.Alias {
			files = append(files, reference)
		}
		complete = complete && i.versions[r.Subject] != unregisteredVersion
	}

	former := s
	former.References = FormerReferences(given, files)
	mayBeFormer := complete && source.Format == JSON && !SameReferences(former.References, s.References)
	if mayBeFormer && i.has(ctx, subject, former) && !i.has(ctx, subject, s) {
		return Plan{Schema: former, FormerNames: true}, true, nil
	}
	return Plan{Schema: s}, complete, nil
}

// subjectOf chooses between the usual and the distinct subject of a file that parent imports (invariant 8).
func (i *importing) subjectOf(ctx context.Context, parent string, r Reference) (string, error) {
	usual := InContextOf(i.root, r.Subject)
	previous, err := i.Client.SchemaByVersion(ctx, parent, -1)
	if unlessRejected(err) != nil {
		return "", err
	}
	isDistinct := func(old sr.SchemaReference) bool { return old.Name == r.Name && old.Subject == r.Distinct }
	if slices.ContainsFunc(previous.References, isDistinct) || slices.Contains(i.Avoid, usual) {
		return r.Distinct, nil
	}

	// An edit must not escape the comparison with the file's own previous version.
	latest, err := i.Client.SchemaByVersion(ctx, usual, -1)
	isLatest := func(old sr.SchemaReference) bool { return old.Subject == r.Subject && old.Version == latest.Version }
	if err == nil && !slices.ContainsFunc(previous.References, isLatest) {
		i.shared = append(i.shared, usual)
	}
	return r.Subject, unlessRejected(err)
}

// FormerReferences returns the references of a JSON Schema as releases up to 0.7.0 registered it.
// They named each file after its subject, whatever the $ref said, and added no aliases.
func FormerReferences(given, files []sr.SchemaReference) (former []sr.SchemaReference) {
	for n, reference := range slices.Concat(given, files) {
		if n >= len(given) {
			reference.Name = reference.Subject
		}
		if !slices.Contains(former, reference) {
			former = append(former, reference)
		}
	}
	return former
}

// SameReferences compares two lists without repetitions, in any order.
func SameReferences(a, b []sr.SchemaReference) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(r sr.SchemaReference) bool { return !slices.Contains(b, r) })
}

// has leaves an error for the next request about the subject to report.
func (i *importing) has(ctx context.Context, subject string, s sr.Schema) bool {
	version, err := i.lookUp(ctx, subject, s)
	return err == nil && version != unregisteredVersion
}

// reference finds an import, after its own imports.
func (i *importing) reference(ctx context.Context, r Reference) (sr.SchemaReference, error) {
	if r.Subject == "" {
		return i.Given[slices.IndexFunc(i.Given, func(given sr.SchemaReference) bool { return given.Name == r.Name })], nil
	}

	if _, known := i.versions[r.Subject]; !known {
		subject := InContextOf(i.root, r.Subject)
		plan, complete, err := i.state(ctx, subject, r.Source, nil)
		if err != nil {
			return sr.SchemaReference{}, err
		}
		if i.versions[r.Subject], err = i.version(ctx, subject, plan.Schema, complete); err != nil {
			return sr.SchemaReference{}, fmt.Errorf("import %s: %w", r.Name, explain(err))
		}
	}
	return sr.SchemaReference{Name: r.Name, Subject: r.Subject, Version: i.versions[r.Subject]}, nil
}

// version returns the version that has an import. With Create it registers one that is new.
func (i *importing) version(ctx context.Context, subject string, s sr.Schema, complete bool) (int, error) {
	if complete {
		if version, err := i.lookUp(ctx, subject, s); err != nil || version != unregisteredVersion {
			return version, err
		}
	}
	if !i.Create {
		i.unregistered = append(i.unregistered, sr.SubjectSchema{Subject: subject, Schema: s})
		return unregisteredVersion, nil
	}

	if _, err := i.Client.RegisterSchema(ctx, subject, s, -1, -1); err != nil {
		return 0, err
	}
	found, err := i.Client.LookupSchema(ctx, subject, s)
	if err == nil && i.Created != nil {
		i.Created(found)
	}
	return found.Version, err
}

func (i *importing) lookUp(ctx context.Context, subject string, s sr.Schema) (version int, err error) {
	found, err := i.Client.LookupSchema(ctx, subject, s)

	// A lookup also finds a subject of another context, which the reference would not name.
	elsewhere := strings.HasPrefix(found.Subject, ":.") && found.Subject != InContextOf(addressContext(i.Client), subject)
	if elsewhere || hasStatus(err, http.StatusNotFound) {
		return unregisteredVersion, nil
	}
	return found.Version, err
}

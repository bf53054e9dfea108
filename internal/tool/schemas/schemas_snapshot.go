package schemas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"barnabas/internal/registry/catalog"
	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/sr"
)

// snapshot is a copy in memory of the subjects that a plan concerns. A registry checks a schema only
// against imports that it has stored, so changed imports are registered here instead, by the broker's own code.
type snapshot struct {
	catalog *catalog.Catalog
}

// snapshotReader gathers a snapshot. It sends only GET requests.
type snapshotReader struct {
	ctx      context.Context
	registry *sr.Client
	copy     catalog.Copy
}

// readSnapshot reads what a plan for a subject is compared with. version is that of --schema-version, or 0.
func readSnapshot(ctx context.Context, registry *sr.Client, subject string, version int, plan schema.Plan) (snapshot, error) {
	r := &snapshotReader{ctx: ctx, registry: registry, copy: catalog.Copy{Source: "the registry", Cutover: true}}
	root := sr.SubjectSchema{Subject: subject, Version: version, Schema: plan.Schema}

	for _, s := range append(slices.Clip(plan.Unregistered), root) {
		if err := r.readSubject(s.Subject, s.Version); err != nil {
			return snapshot{}, fmt.Errorf("subject %s: %w", s.Subject, explainRegistry(err))
		}
		for _, reference := range s.References {
			target := schema.InContextOf(s.Subject, reference.Subject)
			isPlanned := func(other sr.SubjectSchema) bool { return other.Subject == target }
			if reference.Version == catalog.Latest && slices.ContainsFunc(plan.Unregistered, isPlanned) {
				continue
			}
			if err := r.readVersion(target, reference.Version); err != nil {
				return snapshot{}, fmt.Errorf("reference %s: %w", reference.Name, explainRegistry(err))
			}
		}
	}

	s := snapshot{catalog.New()}
	return s, s.change(func(q *catalog.Request) error {
		result, err := q.Copy(r.copy)
		if len(result.Conflicts) > 0 {
			return errors.New(strings.Join(result.Conflicts, "; "))
		}
		return err
	})
}

// readSubject reads a subject's config, the versions that it selects, and one more unless that is 0.
func (r *snapshotReader) readSubject(subject string, also int) error {
	config, err := r.readConfig(subject)
	if err != nil {
		return err
	}
	var alias string
	if json.Unmarshal(config["alias"], &alias) == nil && alias != "" {
		// The registry serves the target's versions under this name, but not its config.
		if config, err = r.readConfig(schema.InContextOf(subject, alias)); err != nil {
			return err
		}
	}
	delete(config, "alias")
	r.copy.Settings = append(r.copy.Settings, catalog.CopiedSettings{Scope: catalog.Qualify("", subject), Config: config})

	numbers, err := r.registry.SubjectVersions(r.ctx, subject)
	if err != nil && !hasStatus(err, http.StatusNotFound) {
		return err
	}
	for _, number := range numbers {
		if number == also || number == slices.Max(numbers) || !config.ComparesOnlyLatest() {
			if err := r.readVersion(subject, number); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *snapshotReader) readConfig(subject string) (config catalog.Config, err error) {
	err = r.registry.Do(sr.WithParams(r.ctx, sr.DefaultToGlobal), http.MethodGet, "/config/"+url.PathEscape(subject), nil, &config)
	if hasStatus(err, http.StatusNotFound) { // some registries have no default for a subject that they lack
		err = r.registry.Do(r.ctx, http.MethodGet, "/config", nil, &config)
	}
	return config, err
}

// readVersion reads a version with all that it refers to.
func (r *snapshotReader) readVersion(subject string, number int) error {
	subject = catalog.Qualify("", subject)
	isRead := func(v catalog.CopiedVersion) bool { return v.Subject == subject && v.Version == number }
	if slices.ContainsFunc(r.copy.Versions, isRead) {
		return nil
	}

	ctx := r.ctx
	if number != catalog.Latest {
		ctx = sr.WithParams(ctx, sr.ShowDeleted)
	}
	var v catalog.CopiedVersion
	if err := r.registry.Do(ctx, http.MethodGet, fmt.Sprintf("/subjects/%s/versions/%d", url.PathEscape(subject), number), nil, &v); err != nil {
		return err
	}
	v.Subject = subject
	r.copy.Versions = append(r.copy.Versions, v)

	for _, reference := range v.References {
		if err := r.readVersion(schema.InContextOf(subject, reference.Subject), reference.Version); err != nil {
			return err
		}
	}
	return nil
}

// change decides a request and applies its records.
func (s snapshot) change(decide func(*catalog.Request) error) error {
	for {
		q := &catalog.Request{Catalog: s.catalog}
		if err := decide(q); err != nil {
			return err
		}
		for _, record := range q.Records {
			if err := s.catalog.Apply(record); err != nil {
				return err
			}
		}
		if !q.Incomplete {
			return nil
		}
	}
}

// verdict is what comparing schemas has found.
type verdict struct {
	problems, warnings []string
	incompatible       []string // the subjects that reject their schema
}

// try checks and adds the imports of a plan, and then checks its schema.
func (s snapshot) try(subject string, version int, plan schema.Plan) (v verdict, err error) {
	for _, imported := range plan.Unregistered {
		err := s.check(&v, "import "+imported.Subject+": ", imported)
		if err == nil {
			err = s.force(imported)
		}
		if isInvalid(err) {
			return v, nil // nothing that imports it can be compared
		}
		if err != nil {
			return v, fmt.Errorf("import %s: %w", imported.Subject, err)
		}
	}

	if err := s.check(&v, "", sr.SubjectSchema{Subject: subject, Version: version, Schema: plan.Schema}); !isInvalid(err) {
		return v, err
	}
	return v, nil
}

func isInvalid(err error) bool {
	e, ok := errors.AsType[*catalog.Error](err)
	return ok && e.Code == catalog.InvalidSchema
}

// check adds its findings to v, each after a prefix. An invalid schema is both a problem and an error.
func (s snapshot) check(v *verdict, prefix string, next sr.SubjectSchema) error {
	q := &catalog.Request{Catalog: s.catalog}
	subject := catalog.Qualify("", next.Subject)

	var warnings []string
	problems, err := q.Check(subject, next.Version, submission(next.Schema))
	if len(problems) > 0 {
		v.incompatible = append(v.incompatible, next.Subject)
	}
	if isInvalid(err) {
		problems = []string{err.Error()}
	} else if err == nil && len(problems) == 0 {
		warnings, err = q.Warnings(subject, next.Version, submission(next.Schema))
	}

	for _, problem := range problems {
		v.problems = append(v.problems, prefix+problem)
	}
	for _, warning := range warnings {
		// A change to an import is found again in each schema that uses it.
		_, change, _ := strings.Cut(warning, ": ")
		if !slices.ContainsFunc(v.warnings, func(earlier string) bool { return strings.HasSuffix(earlier, change) }) {
			v.warnings = append(v.warnings, prefix+warning)
		}
	}
	return err
}

// force makes an import the latest version of its subject even if it is incompatible, so that
// the schemas which use it are compared too.
func (s snapshot) force(imported sr.SubjectSchema) error {
	subject := catalog.Qualify("", imported.Subject)
	err := s.change(func(q *catalog.Request) error {
		unchecked := catalog.CopiedSettings{Scope: subject, Config: catalog.Config{"compatibilityLevel": json.RawMessage(`"NONE"`)}}
		_, err := q.Copy(catalog.Copy{Source: "the registry", Cutover: true, Settings: []catalog.CopiedSettings{unchecked}})
		return err
	})
	if err != nil {
		return err
	}

	return s.change(func(q *catalog.Request) error {
		next := submission(imported.Schema)
		next.AllowInvalid = true // check has applied the subject's own config
		if last, _ := q.Versions(subject, catalog.WithDeleted); len(last) > 0 {
			next.Version = slices.Max(last) + 1
		}
		_, err := q.Register(subject, next, catalog.Rendering{})
		return err
	})
}

func submission(s sr.Schema) catalog.Submission {
	sent := catalog.Submission{Text: s.Schema, Format: schema.Format(s.Type.String())}
	for _, r := range s.References {
		sent.References = append(sent.References, catalog.Reference{Name: r.Name, Subject: r.Subject, Version: r.Version})
	}
	return sent
}

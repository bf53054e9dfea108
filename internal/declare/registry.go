package declare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"barnabas/internal/declare/spec"
	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/sr"
)

// allContexts lists the subjects outside the default context too.
var allContexts = sr.SubjectPrefix(":*:")

const latestVersion = -1

func isNotFound(err error) bool {
	response, ok := errors.AsType[*sr.ResponseError](err)
	return ok && response.StatusCode == http.StatusNotFound
}

// registry is a schema registry, with the versions that are known of the declared schemas.
type registry struct {
	client   *sr.Client
	versions map[*spec.Schema]int
}

func (c Cluster) readRegistry(ctx context.Context, s *spec.Spec, _ Policy, current *state) error {
	if !s.UsesRegistry() {
		return nil
	}
	client, err := c.Registry(ctx)
	if err != nil {
		return &spec.Error{At: s.FirstUseOfRegistry(), Err: err}
	}

	subjects, err := client.Subjects(sr.WithParams(ctx, allContexts))
	if err != nil {
		return fmt.Errorf("listing subjects: %w", err)
	}
	current.subjects = map[string]bool{}
	for _, subject := range subjects {
		current.subjects[subject] = true
	}

	current.levels = map[string]string{}
	for _, level := range declaredLevels(s) {
		read := levelOf
		if level.Level == "" {
			read = levelUnlessInherited
		}
		current.levels[level.Subject], err = read(ctx, client, level.Subject)
		if err != nil {
			return err
		}
	}

	current.settings = map[settingName]string{}
	for _, setting := range s.RegistrySettings {
		name := settingName{setting.Subject, setting.Key}
		stored, err := readSettings(ctx, client, name)
		if err != nil {
			return err
		}
		current.settings[name] = stored.text(setting.Key)
	}
	return readVersions(ctx, client, s, current)
}

func readVersions(ctx context.Context, client *sr.Client, s *spec.Spec, current *state) (err error) {
	current.versions = map[*spec.Schema]int{}
	current.latest = map[string]int{}
	r := registry{client, current.versions}
	// Reading a subject takes a request for each version, so each is read once.
	stored := map[string][]sr.SubjectSchema{}
	for _, declared := range s.Schemas {
		if !current.subjects[declared.Subject] {
			continue
		}

		existing, isRead := stored[declared.Subject]
		if !isRead {
			existing, err = client.Schemas(ctx, declared.Subject)
			if err != nil && !isNotFound(err) {
				return &spec.Error{At: declared.At, Err: fmt.Errorf("subject %s: %w", declared.Subject, err)}
			}
			stored[declared.Subject] = existing
			current.latest[declared.Subject] = latestOf(existing)
		}

		if err := r.lookUp(ctx, declared, existing); err != nil {
			return &spec.Error{At: declared.At, Err: fmt.Errorf("subject %s: %w", declared.Subject, err)}
		}
	}
	return nil
}

// latestOf skips the last versions that repeat their predecessor with other metadata, which a file cannot declare.
func latestOf(versions []sr.SubjectSchema) (latest int) {
	slices.SortFunc(versions, func(a, b sr.SubjectSchema) int { return cmp.Compare(a.Version, b.Version) })
	for i, v := range versions {
		repeats := i > 0 && v.Schema.Schema == versions[i-1].Schema.Schema && slices.Equal(v.References, versions[i-1].References)
		if !repeats {
			latest = v.Version
		}
	}
	return latest
}

// levelOf returns "" for a subject that has no level of its own.
func levelOf(ctx context.Context, client *sr.Client, subject string) (string, error) {
	result := client.Compatibility(ctx, subject)[0]
	if result.Err != nil && !isNotFound(result.Err) {
		return "", fmt.Errorf("reading the compatibility of %s: %w", cmp.Or(subject, "the registry"), result.Err)
	}
	return result.Level.String(), nil
}

// lookUp records the version of a schema, if it is registered. existing are the versions of its subject.
func (r registry) lookUp(ctx context.Context, declared *spec.Schema, existing []sr.SubjectSchema) error {
	if i := slices.IndexFunc(existing, func(v sr.SubjectSchema) bool { return r.isExportOf(declared, v) }); i >= 0 {
		r.versions[declared] = existing[i].Version
		return nil
	}

	request, complete, err := r.resolve(ctx, declared)
	if err != nil || !complete {
		return err
	}

	// An exact copy is sought first: a lookup rejects a text that was accepted under older rules,
	// and does not find a version that has metadata.
	for _, version := range existing {
		sameText := version.Schema.Schema == request.Schema && version.Type == request.Type
		if sameText && slices.Equal(version.References, request.References) {
			r.versions[declared] = version.Version
			return nil
		}
	}

	found, err := r.client.LookupSchema(ctx, declared.Subject, request)
	if isNotFound(err) && declared.Format == schema.JSON {
		request.References = formerReferences(declared, request.References)
		hasThem := func(v sr.SubjectSchema) bool { return schema.SameReferences(v.References, request.References) }
		if slices.ContainsFunc(existing, hasThem) {
			found, err = r.client.LookupSchema(ctx, declared.Subject, request)
		}
	}

	if isNotFound(err) {
		return nil
	}
	r.versions[declared] = found.Version
	return err
}

// formerReferences returns schema.FormerReferences for the resolved references of a declared schema.
func formerReferences(declared *spec.Schema, resolved []sr.SchemaReference) []sr.SchemaReference {
	var listed, files []sr.SchemaReference
	for i, reference := range declared.References {
		if !reference.Found {
			listed = append(listed, resolved[i])
		} else if !reference.Alias {
			files = append(files, resolved[i])
		}
	}
	return schema.FormerReferences(listed, files)
}

// isExportOf reports whether a declared schema is a stored one as Export writes it, with references
// that count the versions in the file.
func (r registry) isExportOf(declared *spec.Schema, stored sr.SubjectSchema) bool {
	same := func(a spec.Reference, b sr.SchemaReference) bool {
		return b == sr.SchemaReference{Name: a.Name, Subject: a.Subject, Version: r.versions[a.Listed]}
	}
	sameText := stored.Schema.Schema == declared.Text && stored.Type.String() == string(declared.Format)
	return sameText && slices.EqualFunc(declared.References, stored.References, same)
}

// resolve returns a schema as requests state it. It is not complete while one that it refers to is missing.
func (r registry) resolve(ctx context.Context, declared *spec.Schema) (request sr.Schema, complete bool, err error) {
	request.Schema = declared.Text
	if err := request.Type.UnmarshalText([]byte(declared.Format)); err != nil {
		return request, false, err
	}
	for _, reference := range declared.References {
		version := r.versions[reference.Declared]
		if reference.Declared == nil {
			found, err := r.client.SchemaByVersion(ctx, declared.SubjectOf(reference), cmp.Or(reference.Version, latestVersion))
			if err != nil && !isNotFound(err) {
				return request, false, err
			}
			version = found.Version
		}
		if version == 0 {
			return request, false, nil
		}
		request.References = append(request.References,
			sr.SchemaReference{Name: reference.Name, Subject: reference.Subject, Version: version})
	}
	return request, true, nil
}

// checkSchemas finds the invalid and incompatible schemas of a plan, as far as that is possible before
// its earlier steps have run.
func (c Cluster) checkSchemas(ctx context.Context, steps []Step, current *state) (faults spec.Errors) {
	newLevel := map[string]bool{}
	newVersion := map[string]bool{}
	for _, step := range steps {
		if subject, _ := step.subject(); step.Action == SetLevel || step.Action == SetPolicy {
			newLevel[subject] = true
		}
		if step.Action != RegisterSchema {
			continue
		}
		subject := step.schema.Subject
		sameRules := !newLevel[subject] && !newLevel[""] && !step.schema.Unchecked
		if err := c.checkSchema(ctx, step.schema, current, newVersion, sameRules); err != nil {
			faults.Addf(step.at, "subject %s: %w", subject, err)
		}
		newVersion[subject] = true
	}
	return faults
}

func (c Cluster) checkSchema(ctx context.Context, declared *spec.Schema, current *state, newVersion map[string]bool, sameRules bool) error {
	if source, complete := declared.Source(); complete {
		parse := schema.Parse
		if declared.Unchecked || current.subjects[declared.Subject] { // a new version may have the flaws of the last
			parse = schema.ParseStored
		}
		if _, err := parse(source); err != nil {
			return fmt.Errorf("invalid schema: %w", err)
		}
	}

	client, err := c.Registry(ctx)
	if err != nil {
		return err
	}
	request, complete, err := registry{client, current.versions}.resolve(ctx, declared)
	if err != nil {
		return err
	}
	if !complete {
		if slices.ContainsFunc(declared.References, func(r spec.Reference) bool { return newVersion[declared.SubjectOf(r)] }) {
			return nil
		}
		return errMissingReference
	}

	if !sameRules || newVersion[declared.Subject] || !current.subjects[declared.Subject] {
		return nil
	}
	const asRegistration = -2 // sr's number for the versions that the level selects
	result, err := client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), declared.Subject, asRegistration, request)
	if err == nil && !result.Is {
		err = fmt.Errorf("the schema is incompatible: %s", strings.Join(result.Messages, "; "))
	}
	return err
}

var errMissingReference = errors.New("the schema refers to a version that is neither registered nor declared")

// changeRegistry stops at a failure, because a schema may refer to an earlier one.
func (c Cluster) changeRegistry(ctx context.Context, steps []Step, current *state) ([]error, error) {
	client, err := c.Registry(ctx)
	if err != nil {
		return nil, err
	}
	r := registry{client, current.versions}
	errs := slices.Repeat([]error{errSkipped}, len(steps))
	for i, step := range steps {
		switch step.Action {
		case SetLevel:
			errs[i] = r.setLevel(ctx, step.level)
		case SetPolicy, SetMode:
			errs[i] = r.set(ctx, step.setting)
		default:
			errs[i] = r.register(ctx, step.schema)
		}
		if errs[i] != nil {
			break
		}
	}
	return errs, nil
}

func (r registry) setLevel(ctx context.Context, level spec.Level) error {
	if level.Level == "" {
		return r.inheritLevel(ctx, level.Subject)
	}
	var request sr.SetCompatibility
	if err := request.Level.UnmarshalText([]byte(level.Level)); err != nil {
		return err
	}
	return r.client.SetCompatibility(ctx, request, level.Subject)[0].Err
}

func (r registry) register(ctx context.Context, declared *spec.Schema) error {
	request, complete, err := r.resolve(ctx, declared)
	if err != nil {
		return err
	}
	if !complete {
		return errMissingReference
	}
	if declared.Unchecked {
		ctx = sr.WithParams(ctx, sr.RawParams(url.Values{"allowInvalid": {"true"}})) // other registries ignore it
	}
	const chosenByRegistry = -1 // the id and the version
	if _, err := r.client.RegisterSchema(ctx, declared.Subject, request, chosenByRegistry, chosenByRegistry); err != nil {
		return err
	}
	found, err := r.client.LookupSchema(ctx, declared.Subject, request)
	r.versions[declared] = found.Version
	return err
}

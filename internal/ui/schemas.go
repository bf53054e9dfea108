package ui

import (
	"cmp"
	"errors"
	"slices"

	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/sr"
)

// The special versions of package sr.
const latestVersion, allVersions = -1, -2

type subjectRow struct {
	Name    string `json:"name"`
	Format  string `json:"format"`
	Version int    `json:"version"` // the latest
	ID      int    `json:"id"`
}

// getSubjects describes only the subjects of one page.
func getSubjects(r *request) (any, error) {
	client, err := r.registryClient()
	if err != nil {
		return nil, err
	}
	names, err := client.Subjects(r.ctx)
	if err != nil {
		return nil, registryProblem(err)
	}
	var rows []*subjectRow
	for _, name := range names {
		if r.matches(name) {
			rows = append(rows, &subjectRow{Name: name, Version: unknown, ID: unknown})
		}
	}
	sortRows(r, rows, func(row *subjectRow, _ string) (int64, string) { return 0, row.Name })
	page := paginate(r, rows)
	errs := make([]error, len(page.Rows))
	inParallel(page.Rows, func(i int, row *subjectRow) {
		var s sr.SubjectSchema
		if s, errs[i] = client.SchemaByVersion(r.ctx, row.Name, latestVersion); errs[i] == nil {
			row.Format, row.Version, row.ID = s.Type.String(), s.Version, s.ID
		}
	})
	page.Warning = explain(registryProblem(cmp.Or(errs...)))
	return page, nil
}

type versionView struct {
	Version    int                  `json:"version"`
	ID         int                  `json:"id"`
	Format     string               `json:"format"`
	Text       string               `json:"text"`
	References []sr.SchemaReference `json:"references"`
}

func newVersionView(s sr.SubjectSchema) *versionView {
	return &versionView{s.Version, s.ID, s.Type.String(), s.Schema.Schema, array(s.References)}
}

type subjectView struct {
	Versions      []int        `json:"versions"`
	Compatibility string       `json:"compatibility"` // empty if the principal may not read it
	Schema        *versionView `json:"schema"`
	Against       *versionView `json:"against"` // nil for the first version, unless one is chosen
	// Inherits means that the subject is known to have no compatibility level of its own.
	Inherits bool   `json:"inherits"`
	Topic    string `json:"topic"` // whose ACLs apply
	Rights   rights `json:"rights"`

	RegisterDenial string `json:"registerDenial"`
}

// getSubject returns a version, by default the latest, and one to compare it with, by
// default the one before it.
func getSubject(r *request) (any, error) {
	name := r.query.Get("name")
	version, errVersion := r.integer("version")
	against, errAgainst := r.integer("against")
	client, err := r.registryClient()
	if err = cmp.Or(errVersion, errAgainst, err); err != nil {
		return nil, err
	}
	if name == "" {
		return nil, invalid("The name is missing.")
	}

	read := func(version int) (*versionView, error) {
		s, err := client.SchemaByVersion(r.ctx, name, version)
		return newVersionView(s), registryProblem(err)
	}

	var v subjectView
	if v.Schema, err = read(int(version)); err != nil {
		return nil, err
	}
	if v.Versions, err = client.SubjectVersions(r.ctx, name); err != nil {
		return nil, registryProblem(err)
	}

	slices.Sort(v.Versions)
	if i := slices.Index(v.Versions, v.Schema.Version); against < 0 && i > 0 {
		against = int64(v.Versions[i-1])
	}

	if level := client.Compatibility(sr.WithParams(r.ctx, sr.DefaultToGlobal), name)[0]; level.Err == nil {
		v.Compatibility = level.Level.String()
	}
	v.Inherits = isNotFound(client.Compatibility(r.ctx, name)[0].Err)
	v.Topic, v.Rights = schema.TopicOfSubject(name), r.subjectRights(name)
	v.RegisterDenial = r.registerDenial(client, name)

	if against >= 0 {
		v.Against, err = read(int(against))
	}
	return v, err
}

// draftReport is what a person sees before a registration.
type draftReport struct {
	Compatible bool         `json:"compatible"`
	Invalid    bool         `json:"invalid"` // by itself, whatever the earlier versions are
	Reasons    []string     `json:"reasons"`
	Latest     *versionView `json:"latest"` // nil for a new subject
	Same       int          `json:"same"`   // the version that already has the schema, or 0
}

// checkSchema asks whether the registry would accept a schema as a subject's next version.
func checkSchema(r *request) (any, error) {
	var in schemaDraft
	if err := r.body(&in); err != nil {
		return nil, err
	}
	if in.Name == "" {
		return nil, invalid("The name is missing.")
	}
	client, err := r.registryClient()
	if err != nil {
		return nil, err
	}

	var report draftReport
	latest, err := client.SchemaByVersion(r.ctx, in.Name, latestVersion)
	if err == nil {
		report.Latest = newVersionView(latest)
	} else if !isNotFound(err) {
		return nil, registryProblem(err)
	}

	result, err := client.CheckCompatibility(sr.WithParams(r.ctx, sr.Verbose), in.Name, allVersions, in.schema())
	if report.Latest == nil && lacksSubject(err) { // some registries check nothing without a version
		result.Is, err = true, nil
	}
	if err != nil {
		return nil, registryProblem(err)
	}
	report.Compatible, report.Reasons = result.Is, array(result.Messages)
	for i, reason := range report.Reasons {
		report.Reasons[i] = withoutRequests(reason)
	}
	if !result.Is { // only without the reasons does a registry tell the two kinds of rejection apart
		_, err := client.CheckCompatibility(r.ctx, in.Name, allVersions, in.schema())
		response, responded := errors.AsType[*sr.ResponseError](err)
		report.Invalid = responded && response.ErrorCode == sr.ErrInvalidSchema.Code
	}

	if same, err := client.LookupSchema(r.ctx, in.Name, in.schema()); err == nil {
		report.Same = same.Version
	}
	return report, nil
}

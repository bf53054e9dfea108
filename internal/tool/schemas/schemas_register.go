package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/sr"
)

// proposal is a schema file that is being checked or registered.
type proposal struct {
	*schemasCall
	importer schema.Importer
	source   schema.Source
	warnings []string // that have been printed
}

func (s *schemasCall) propose() *proposal {
	p := &proposal{schemasCall: s, source: schema.Source{Format: schema.Format(s.schema.Type.String()), Text: s.schema.Schema}}
	p.importer = schema.Importer{Client: s.registry, Given: s.schema.References}
	p.importer.Warn = func(warning string) { p.warn(warning) }
	p.importer.Created = func(v sr.SubjectSchema) {
		fmt.Fprintf(s.Err, "Registered the import %s as version %d, with id %d.\n", v.Subject, v.Version, v.ID)
	}

	if file := s.Args.Text("file"); file != "-" {
		p.importer.Path.File = file
	}
	p.importer.Path.Directories = s.Args.All("import-path")
	for _, directory := range p.importer.Path.Directories {
		if _, err := os.Stat(directory); err != nil {
			p.warn("--import-path: " + err.Error())
		}
	}
	return p
}

// plan finds the local files that the schema imports. It only reads the registry.
func (p *proposal) plan() (schema.Plan, error) {
	for {
		plan, err := p.importer.Plan(p.ctx, p.subject, p.source)
		if err != nil || len(plan.Shared) == 0 || len(plan.Unregistered) == 0 {
			return plan, err
		}

		// An import that is incompatible with another file of its name needs a subject of its own.
		local, _ := p.compareLocally(plan) // the caller compares again
		i := slices.IndexFunc(plan.Shared, func(subject string) bool { return slices.Contains(local.incompatible, subject) })
		if i < 0 {
			return plan, nil
		}
		p.importer.Avoid = append(p.importer.Avoid, plan.Shared[i])
	}
}

// compareLocally returns the verdict of this binary's rules on a plan. It only reads the registry.
func (s *schemasCall) compareLocally(plan schema.Plan) (verdict, error) {
	stored, err := readSnapshot(s.ctx, s.registry, s.subject, s.version, plan)
	if err != nil {
		return verdict{}, err
	}
	return stored.try(s.subject, s.version, plan)
}

// warn prints each warning once.
func (p *proposal) warn(warnings ...string) {
	for _, warning := range warnings {
		if !slices.Contains(p.warnings, warning) {
			p.warnings = append(p.warnings, warning)
			p.Warnf("%s", warning)
		}
	}
}

// inTermsOfFiles rewords a registry's message about a missing import, since that knows only references.
func inTermsOfFiles(message string) string {
	if start, missing := strings.CutSuffix(message, schema.NoReference); missing {
		return start + "no such file is beside the schema or in --import-path, and no --reference names it"
	}
	return message
}

func (s *schemasCall) register() error {
	p := s.propose()
	found, err := p.store()
	if err != nil && strings.HasSuffix(err.Error(), schema.NoReference) {
		return errors.New(inTermsOfFiles(err.Error()))
	}
	if err != nil {
		return err
	}

	document := struct {
		sr.SubjectSchema
		Warnings []string `json:"warnings,omitempty"`
	}{found, p.warnings}
	return s.print(document, "Version %d of subject %s has id %d.\n", found.Version, found.Subject, found.ID)
}

// store registers the new imports, and then the schema.
func (p *proposal) store() (found sr.SubjectSchema, err error) {
	plan, err := p.plan()
	if err != nil {
		return found, err
	}
	local, _ := p.compareLocally(plan) // the registry decides, and reports its own failures

	if len(plan.Unregistered) > 0 {
		// The imports would stay behind when the schema is rejected. Another registry may have other rules.
		if len(local.problems) > 0 && p.isBarnabas() {
			return found, fmt.Errorf("nothing was registered, because the schema is invalid or incompatible with subject %s:\n  %s",
				p.subject, strings.Join(local.problems, "\n  "))
		}
		creating := p.importer
		creating.Create = true
		if plan, err = creating.Plan(p.ctx, p.subject, p.source); err != nil {
			return found, err
		}
	}

	if _, err := p.registry.RegisterSchema(p.ctx, p.subject, plan.Schema, -1, -1); err != nil {
		return found, err
	}
	if found, err = p.registry.LookupSchema(p.ctx, p.subject, plan.Schema); err != nil {
		return found, err
	}

	p.warn(local.warnings...)
	p.warnOfRevert(plan)
	if plan.FormerNames {
		p.warn(fmt.Sprintf("version %d names its imports as Barnabas 0.7.0 did, and Python may not find them. "+
			"A change to the schema, such as a new description, registers a version with the right names.", found.Version))
	}
	return found, nil
}

// warnOfRevert reports a schema that an earlier version has, since registering it changes nothing.
func (p *proposal) warnOfRevert(plan schema.Plan) {
	found, err := p.registry.LookupSchema(p.ctx, p.subject, plan.Schema)
	if err != nil {
		return
	}
	if latest, err := p.registry.SchemaByVersion(p.ctx, p.subject, -1); err == nil && latest.Version > found.Version {
		p.warn(fmt.Sprintf("version %d already has this schema. Registering it returns that version without a check, "+
			"and version %d stays the latest.", found.Version, latest.Version))
	}
}

func (s *schemasCall) isBarnabas() bool {
	var server struct{ CommitID string }
	err := s.registry.Do(s.ctx, http.MethodGet, "/v1/metadata/version", nil, &server)
	return err == nil && server.CommitID == "barnabas"
}

func (s *schemasCall) check() error {
	p := s.propose()
	judged, err := p.judge()
	if err != nil {
		return err
	}

	isNew := false
	if judged.Is {
		_, err := s.registry.SubjectVersions(s.ctx, s.subject)
		isNew = hasStatus(err, http.StatusNotFound)
	}
	if isNew {
		p.warnOfMisspelling()
	}

	for i, message := range judged.Messages {
		judged.Messages[i] = inTermsOfFiles(message)
	}
	result := struct {
		sr.CheckCompatibilityResult
		Warnings []string `json:"warnings,omitempty"`
	}{judged, p.warnings}

	if !result.Is {
		err = s.print(result, "The schema is incompatible with subject %s:\n  %s\n", s.subject, strings.Join(result.Messages, "\n  "))
		return cmp.Or(err, cli.ErrReported)
	}
	if isNew {
		return s.print(result, "Subject %s has no versions, so any schema is compatible with it.\n", s.subject)
	}
	return s.print(result, "The schema is compatible with subject %s.\n", s.subject)
}

// warnOfMisspelling names a subject that may have been meant, since a wrong one passes every check.
func (p *proposal) warnOfMisspelling() {
	subjects, _ := p.registry.Subjects(p.ctx) // the verdict stands without the hint
	hint := cli.DidYouMean(p.subject, subjects)
	if slices.Contains(subjects, p.subject+"-value") {
		hint = " Did you mean " + p.subject + "-value?"
	}
	if hint != "" {
		p.warn("subject " + p.subject + " does not exist." + hint)
	}
}

// judge prints the warnings, and returns the registry's verdict if that has all imports.
func (p *proposal) judge() (sr.CheckCompatibilityResult, error) {
	plan, err := p.plan()
	if _, invalid := errors.AsType[schema.InvalidFilesError](err); invalid {
		return sr.CheckCompatibilityResult{Messages: []string{"Invalid schema: " + err.Error()}}, nil
	}
	if err != nil {
		return sr.CheckCompatibilityResult{}, err
	}

	if len(plan.Unregistered) > 0 {
		for _, imported := range plan.Unregistered {
			fmt.Fprintf(p.Err, "The import %s is new or has changed, and is checked too.\n", imported.Subject)
		}
		local, err := p.compareLocally(plan)
		p.warn(local.warnings...)
		return sr.CheckCompatibilityResult{Is: len(local.problems) == 0, Messages: append([]string{}, local.problems...)}, err
	}

	const asRegistration = -2 // sr's number for the versions that the level selects
	result, err := p.registry.CheckCompatibility(p.ctx, p.subject, cmp.Or(p.version, asRegistration), plan.Schema)
	if err != nil {
		return result, err
	}
	p.warnOfRevert(plan)
	if !result.Is {
		return result, nil
	}

	local, err := p.compareLocally(plan)
	if err != nil {
		p.warn("cannot look for changes that are compatible but unsafe: " + err.Error())
	}
	p.warn(local.warnings...)
	return result, nil
}

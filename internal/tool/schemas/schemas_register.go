package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/sr"
)

// plan finds the local files that the schema imports. With create, it registers those that are new.
func (s *schemasCall) plan(create bool) (schema.Plan, error) {
	importer := schema.Importer{Client: s.registry, Given: s.schema.References, Create: create}
	importer.Path.Directories = s.Args.All("import-path")
	if file := s.Args.Text("file"); file != "-" {
		importer.Path.File = file
	}
	importer.Created = func(v sr.SubjectSchema) {
		fmt.Fprintf(s.Err, "Registered the import %s as version %d, with id %d.\n", v.Subject, v.Version, v.ID)
	}

	// A plan that creates always follows one that does not, which has warned.
	if !create {
		importer.Warn = func(warning string) { s.Warnf("%s", warning) }
		for _, directory := range importer.Path.Directories {
			if _, err := os.Stat(directory); err != nil {
				s.Warnf("--import-path: %v", err)
			}
		}
	}

	local := schema.Source{Format: schema.Format(s.schema.Type.String()), Text: s.schema.Schema}
	return importer.Plan(s.ctx, s.subject, local)
}

// compareLocally returns the verdict of this binary's rules on a plan. It only reads the registry.
func (s *schemasCall) compareLocally(plan schema.Plan) (verdict, error) {
	stored, err := readSnapshot(s.ctx, s.registry, s.subject, s.version, plan)
	if err != nil {
		return verdict{}, err
	}
	return stored.try(s.subject, s.version, plan)
}

func (s *schemasCall) warn(v verdict) {
	for _, warning := range v.warnings {
		s.Warnf("%s", warning)
	}
}

func (s *schemasCall) register() error {
	plan, err := s.plan(false)
	if err != nil {
		return err
	}
	local, _ := s.compareLocally(plan) // the registry decides, and reports its own failures

	if len(plan.Unregistered) > 0 {
		// The imports would stay behind when the schema is rejected. Another registry may have other rules.
		if len(local.problems) > 0 && s.isBarnabas() {
			return fmt.Errorf("nothing was registered, because the schema is invalid or incompatible with subject %s:\n  %s",
				s.subject, strings.Join(local.problems, "\n  "))
		}
		if plan, err = s.plan(true); err != nil {
			return err
		}
	}

	if _, err := s.registry.RegisterSchema(s.ctx, s.subject, plan.Schema, -1, -1); err != nil {
		return err
	}
	found, err := s.registry.LookupSchema(s.ctx, s.subject, plan.Schema)
	if err != nil {
		return err
	}

	s.warn(local)
	if plan.FormerNames {
		s.Warnf("version %d names its imports as Barnabas 0.7.0 did, and Python may not find them. "+
			"A change to the schema, such as a new description, registers a version with the right names.", found.Version)
	}
	return s.print(found, "Version %d of subject %s has id %d.\n", found.Version, found.Subject, found.ID)
}

func (s *schemasCall) isBarnabas() bool {
	var server struct{ CommitID string }
	err := s.registry.Do(s.ctx, http.MethodGet, "/v1/metadata/version", nil, &server)
	return err == nil && server.CommitID == "barnabas"
}

func (s *schemasCall) check() error {
	result, err := s.judge()
	if err != nil {
		return err
	}

	if !result.Is {
		err = s.print(result, "The schema is incompatible with subject %s:\n  %s\n", s.subject, strings.Join(result.Messages, "\n  "))
		return cmp.Or(err, cli.ErrReported)
	}
	if _, err := s.registry.SubjectVersions(s.ctx, s.subject); hasStatus(err, http.StatusNotFound) {
		return s.print(result, "Subject %s has no versions, so any schema is compatible with it.\n", s.subject)
	}
	return s.print(result, "The schema is compatible with subject %s.\n", s.subject)
}

// judge prints the warnings, and returns the registry's verdict if that has all imports.
func (s *schemasCall) judge() (sr.CheckCompatibilityResult, error) {
	plan, err := s.plan(false)
	if _, invalid := errors.AsType[schema.InvalidFilesError](err); invalid {
		return sr.CheckCompatibilityResult{Messages: []string{"Invalid schema: " + err.Error()}}, nil
	}
	if err != nil {
		return sr.CheckCompatibilityResult{}, err
	}

	if len(plan.Unregistered) > 0 {
		for _, imported := range plan.Unregistered {
			fmt.Fprintf(s.Err, "The import %s is new or has changed, and is checked too.\n", imported.Subject)
		}
		local, err := s.compareLocally(plan)
		s.warn(local)
		return sr.CheckCompatibilityResult{Is: len(local.problems) == 0, Messages: append([]string{}, local.problems...)}, err
	}

	const asRegistration = -2 // sr's number for the versions that the level selects
	result, err := s.registry.CheckCompatibility(s.ctx, s.subject, cmp.Or(s.version, asRegistration), plan.Schema)
	if err != nil || !result.Is {
		return result, err
	}

	local, err := s.compareLocally(plan)
	if err != nil {
		s.Warnf("cannot look for changes that are compatible but unsafe: %v", err)
	}
	s.warn(local)
	return result, nil
}

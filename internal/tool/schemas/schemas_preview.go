package schemas

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// previewDelete only reads, because a registry has no way to validate a deletion.
func (s *schemasCall) previewDelete() error {
	permanent := s.Args.Has("permanent")
	all, err := s.registry.SubjectVersions(sr.WithParams(s.ctx, sr.ShowDeleted), s.subject)
	if err != nil {
		return err
	}
	live, err := s.registry.SubjectVersions(s.ctx, s.subject)
	if err != nil && !hasStatus(err, http.StatusNotFound) {
		return err
	}

	versions := live
	verb := "soft-delete"
	if permanent {
		versions = all
		verb = "permanently delete"
	}
	switch {
	case len(versions) == 0:
		return fmt.Errorf("subject %s is already soft-deleted", s.subject)
	case s.version < 0:
		versions = []int{slices.Max(versions)}
	case slices.Contains(versions, s.version):
		versions = []int{s.version}
	case s.version > 0:
		return fmt.Errorf("subject %s has no version %d to %s", s.subject, s.version, verb)
	}

	for _, version := range versions {
		if permanent && slices.Contains(live, version) {
			return fmt.Errorf("version %d of subject %s must be soft-deleted first", version, s.subject)
		}
		if err := s.checkNotImported(version); err != nil {
			return err
		}
	}

	s.Would("%s versions %v of subject %s", verb, versions, s.subject)
	return s.EndDryRun(map[string]any{"subject": s.subject, "wouldDelete": versions})
}

func (s *schemasCall) checkNotImported(version int) error {
	importers, err := s.registry.SchemaReferences(s.ctx, s.subject, version)
	if err != nil && !hasStatus(err, http.StatusNotFound) {
		return err
	}
	for _, importer := range importers {
		deletedToo := s.version == 0 && importer.Subject == s.subject
		if !deletedToo {
			return fmt.Errorf("version %d of subject %s cannot be deleted, because %s imports it", version, s.subject, importer.Subject)
		}
	}
	return nil
}

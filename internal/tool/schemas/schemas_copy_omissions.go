package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"slices"

	"barnabas/internal/registry/catalog"
	"barnabas/internal/sys/prose"
)

const (
	readOnlyMode = "READONLY"
	overrideMode = "READONLY_OVERRIDE"
)

// freezingMode returns the mode that subjects show when the whole source is frozen for the cutover.
// Confluent's registry shows only an override in place of their own. Others show any inherited mode.
func (s *schemaSource) freezingMode(ctx context.Context) (string, error) {
	hasOtherMode := func(settings catalog.CopiedSettings) bool {
		return len(settings.Numbers) > 0 && settings.Mode != readOnlyMode
	}
	if slices.ContainsFunc(s.settings, hasOtherMode) {
		return overrideMode, nil
	}
	var global struct{ Mode string }
	if err := s.getOptional(ctx, "/mode", nil, &global); err != nil && !hasStatus(err, http.StatusForbidden) {
		return "", err
	}
	if global.Mode == readOnlyMode || global.Mode == overrideMode {
		return readOnlyMode, nil
	}
	return overrideMode, nil
}

// leaveOutFreeze keeps this registry writable. A subject whose own mode is hidden keeps that of an earlier copy.
func (s *schemasCall) leaveOutFreeze(source *schemaSource) error {
	freezing, err := source.freezingMode(s.Context)
	if err != nil {
		return err
	}
	var hidden []string
	for i, settings := range source.settings {
		if settings.Mode != freezing && settings.Mode != overrideMode {
			continue
		}
		hidden = append(hidden, settings.Scope)
		var here struct{ Mode string }
		ctx, cancel := context.WithTimeout(s.Context, registryTimeout)
		err := s.registry.Do(ctx, http.MethodGet, "/mode/"+url.PathEscape(settings.Scope), nil, &here)
		cancel()
		if err != nil && !hasStatus(err, http.StatusNotFound) {
			return explainRegistry(err)
		}
		if here.Mode == overrideMode { // release 0.5.0 copied it
			here.Mode = ""
		}
		source.settings[i].Mode = here.Mode
	}
	if len(hidden) > 0 {
		source.warnings = append(source.warnings, "the source is frozen, which hides the modes of "+someSubjects(hidden)+
			"; those modes are not copied")
	}
	return nil
}

// warnOfKeys names the subjects whose records cannot be read with their schemas alone.
func (s *schemaSource) warnOfKeys() {
	encrypts := regexp.MustCompile(`"type"\s*:\s*"ENCRYPT`) // also ENCRYPT_PAYLOAD
	var subjects []string
	check := func(subject string, rules json.RawMessage) {
		if encrypts.Match(rules) {
			subjects = append(subjects, cmp.Or(subject, "the registry"))
		}
	}
	for _, v := range s.versions {
		check(v.Subject, v.Rules)
	}
	for _, settings := range s.settings {
		check(settings.Scope, settings.Config["defaultRuleSet"])
		check(settings.Scope, settings.Config["overrideRuleSet"])
	}
	if len(subjects) > 0 {
		s.warnings = append(s.warnings, "the keys for the ENCRYPT rules of "+someSubjects(subjects)+" are not copied, because "+
			"Barnabas has no DEK registry; keep the source for those clients, since nothing else can decrypt their records")
	}
}

func someSubjects(subjects []string) string {
	const most = 20
	return prose.First(slices.Compact(slices.Sorted(slices.Values(subjects))), most)
}

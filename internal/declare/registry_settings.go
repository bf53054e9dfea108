package declare

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"barnabas/internal/declare/spec"
	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/sr"
)

// This file has the compatibility policies and the modes of a registry. Package sr lacks the former, and one of the latter.

const (
	readWrite  = "READWRITE"
	importMode = "IMPORT"
	levelField = "compatibilityLevel"
)

// settingRoutes has the route of each key of a spec.RegistrySetting, which is also its field in requests and responses.
var settingRoutes = map[string]string{spec.PolicyKey: "config", spec.ModeKey: "mode"}

// registryDefaults has the value of each key where none is set.
var registryDefaults = map[string]string{spec.PolicyKey: string(schema.Strict), spec.ModeKey: readWrite}

// settingName is a key of a subject, or with no subject of the registry.
type settingName struct{ subject, key string }

func pathOf(route, subject string) string {
	return strings.TrimSuffix("/"+route+"/"+url.PathEscape(subject), "/")
}

// storedSettings is the response of a route of settingRoutes.
type storedSettings map[string]json.RawMessage

func (s storedSettings) text(key string) (value string) {
	_ = json.Unmarshal(s[key], &value) // a missing field is ""
	return strings.ToUpper(value)
}

// keysBesidesLevel returns the sorted keys of a config, without its compatibility level.
func (s storedSettings) keysBesidesLevel() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(key string) bool {
		return key == "subject" || key == levelField || string(s[key]) == "null"
	})
}

// readSettings returns those that are stored together with a key, and none for a subject without any of its own.
func readSettings(ctx context.Context, client *sr.Client, name settingName) (stored storedSettings, err error) {
	err = client.Do(ctx, http.MethodGet, pathOf(settingRoutes[name.key], name.subject), nil, &stored)
	if err != nil && !isNotFound(err) {
		return nil, fmt.Errorf("reading the %s of %s: %w", name.key, cmp.Or(name.subject, "the registry"), err)
	}
	return stored, nil
}

// levelUnlessInherited is levelOf for a subject that is to inherit its level. One with other settings
// reports a level even if it has none, so there the inherited level counts as none.
func levelUnlessInherited(ctx context.Context, client *sr.Client, subject string) (string, error) {
	stored, err := readSettings(ctx, client, settingName{subject, spec.PolicyKey})
	level := stored.text(levelField)
	if err != nil || len(stored.keysBesidesLevel()) == 0 {
		return level, err
	}

	inherited, err := levelOf(sr.WithParams(ctx, sr.DefaultToGlobal), client, spec.ContextOf(subject))
	if level == inherited {
		return "", err
	}
	return level, err
}

// inheritLevel removes a subject's level, and keeps its other settings, which a DELETE would remove too.
func (r registry) inheritLevel(ctx context.Context, subject string) error {
	stored, err := readSettings(ctx, r.client, settingName{subject, spec.PolicyKey})
	if err != nil {
		return err
	}
	if len(stored.keysBesidesLevel()) == 0 {
		return r.client.ResetCompatibility(ctx, subject)[0].Err
	}
	return r.client.Do(ctx, http.MethodPut, pathOf("config", subject), map[string]any{"compatibility": nil}, nil)
}

// planSettings returns the steps that precede the new versions and levels, and those that follow them.
// A mode that bars changes comes last, and one that allows them first.
func (p *planner) planSettings(declared []spec.RegistrySetting) (first, last []Step) {
	var policies []Step
	for _, setting := range declared {
		current := p.state.settings[settingName{setting.Subject, setting.Key}]
		if current == setting.Value || (p.policy.CreateOnly && p.state.hasInRegistry(setting.Subject, current)) {
			continue
		}

		step := Step{Action: SetMode, Name: cmp.Or(setting.Subject, "the registry"), Detail: setting.Value, at: setting.At, setting: setting}
		switch {
		case setting.Key == spec.PolicyKey:
			step.Action = SetPolicy
			policies = append(policies, step)
		case setting.Value == readWrite:
			first = append(first, step)
		default:
			last = append(last, step)
		}
	}
	return append(first, policies...), last
}

func (r registry) set(ctx context.Context, setting spec.RegistrySetting) error {
	if setting.Value == importMode {
		ctx = sr.WithParams(ctx, sr.Force) // the file's versions are registered by now
	}
	path := pathOf(settingRoutes[setting.Key], setting.Subject)
	return r.client.Do(ctx, http.MethodPut, path, map[string]string{setting.Key: setting.Value}, nil)
}

// exportSettings adds the policy and the mode of a subject or of the registry, and returns the policy.
func exportSettings(ctx context.Context, client *sr.Client, s *spec.Spec, subject string) (policy string, _ error) {
	for _, key := range []string{spec.PolicyKey, spec.ModeKey} {
		stored, err := readSettings(ctx, client, settingName{subject, key})
		if err != nil {
			return "", err
		}

		value := stored.text(key)
		if value != "" && (subject != "" || value != registryDefaults[key]) {
			s.RegistrySettings = append(s.RegistrySettings, spec.RegistrySetting{Subject: subject, Key: key, Value: value})
		}
		if key == spec.PolicyKey {
			policy = value
			noteOtherSettings(s, subject, stored)
		}
	}
	return policy, nil
}

func noteOtherSettings(s *spec.Spec, subject string, stored storedSettings) {
	others := slices.DeleteFunc(stored.keysBesidesLevel(), func(key string) bool { return key == spec.PolicyKey })
	if len(others) > 0 {
		s.Notef("these settings of %s are left out: %s; barnabas schemas copy keeps them", cmp.Or(subject, "the registry"), strings.Join(others, ", "))
	}
}

package catalog

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/schema"
	"barnabas/internal/security/acl"
)

// Config is the JSON object with the settings of a subject or a context.
type Config map[string]json.RawMessage

const (
	levelField = "compatibilityLevel"
	// levelUpdateField is the name of levelField in a change.
	levelUpdateField = "compatibility"
	defaultLevel     = "BACKWARD"
	// validateField, if false, allows invalid names and defaults in new Avro schemas.
	validateField = "validateNewSchemas"
	policyField   = "compatibilityPolicy"

	readWriteMode = "READWRITE"
	importMode    = "IMPORT"
	// overrideMode, in a context, makes its subjects read-only whatever their own mode.
	overrideMode = "READONLY_OVERRIDE"
)

var (
	levels = strings.Fields("NONE BACKWARD BACKWARD_TRANSITIVE FORWARD FORWARD_TRANSITIVE FULL FULL_TRANSITIVE")
	modes  = []string{readWriteMode, "READONLY", overrideMode, importMode}
)

// configFields has the fields that can be set, each with a check of its type.
var configFields = map[string]func(json.RawMessage) bool{
	levelField: is[string], "normalize": is[bool], "alias": is[string], "compatibilityGroup": is[string],
	"defaultMetadata": is[Metadata], "overrideMetadata": is[Metadata], validateField: is[bool],
	policyField: is[string],
	// checkEnforced allows only the defaults of the following.
	"defaultRuleSet": is[Config], "overrideRuleSet": is[Config],
	"validateFields": is[bool], "validateRules": is[bool], "aliasForDeks": is[string],
}

func is[T any](text json.RawMessage) bool { return json.Unmarshal(text, new(T)) == nil }

// setting returns a field of a config, or zero if it is absent or of another type.
func setting[T any](c Config, name string) (value T) {
	if text, ok := c[name]; ok {
		_ = json.Unmarshal(text, &value)
	}
	return value
}

func (c Config) policy() schema.Policy {
	return cmp.Or(schema.Policy(strings.ToUpper(setting[string](c, policyField))), schema.Strict)
}

// checkEnforced rejects the settings of Confluent's registry that have no effect here.
func (c Config) checkEnforced() error {
	for _, name := range []string{"defaultRuleSet", "overrideRuleSet"} {
		if hasRules(c[name]) {
			return rulesRejected(name)
		}
	}
	switch policy := c.policy(); {
	case policy != schema.Strict && policy != schema.Lenient:
		return Errorf(NotPermitted, "compatibilityPolicy=%.100s is not supported, only STRICT and LENIENT", policy)
	case setting[bool](c, "validateFields"):
		return Errorf(NotPermitted, "validateFields=true is not supported")
	case setting[string](c, "aliasForDeks") != "":
		return Errorf(NotPermitted, "aliasForDeks is not supported")
	}
	return cmp.Or(setting[*Metadata](c, "defaultMetadata").check(), setting[*Metadata](c, "overrideMetadata").check())
}

// scopes returns where the settings of a subject or context come from, the most specific first.
func scopes(scope string) []string {
	if scope == globalScope {
		return []string{globalScope}
	}
	return []string{scope, join(contextOf(scope), ""), globalScope}
}

func (c *Catalog) configInScope(scope string) Config {
	merged := Config{levelField: marshal(defaultLevel)}
	for _, from := range slices.Backward(scopes(scope)) {
		maps.Copy(merged, c.configs[from])
	}
	return merged
}

func (c *Catalog) modeInScope(scope string) string {
	mode := ""
	for _, from := range scopes(scope) {
		if mode == "" || c.modes[from] == overrideMode {
			mode = c.modes[from]
		}
	}
	return cmp.Or(mode, readWriteMode)
}

func (c *Catalog) checkWritable(scope string) error {
	if mode := c.modeInScope(scope); mode != readWriteMode && mode != importMode {
		return Errorf(NotPermitted, "Subject %s is in read-only mode", cmp.Or(scope, "null"))
	}
	return nil
}

func isTopLevel(scope string) bool { return scope == "" || scope == globalScope }

// Config returns the config of a subject or context: its own, or with inherited all that applies.
func (q *Request) Config(scope string, inherited bool) (Config, error) {
	if err := q.authorize(acl.Describe, scope); err != nil {
		return nil, err
	}
	if inherited || isTopLevel(scope) {
		return q.configInScope(scope), nil
	}
	if _, ok := q.configs[scope]; !ok {
		return nil, Errorf(ConfigNotFound, "Subject '%s' does not have subject-level compatibility configured", scope)
	}
	return q.ownConfig(scope), nil
}

// ownConfig returns a copy of the stored config, with the level that applies.
func (c *Catalog) ownConfig(scope string) Config {
	own := Config{levelField: c.configInScope(scope)[levelField]}
	maps.Copy(own, c.configs[scope])
	return own
}

// SetConfig changes the given fields of a config, and removes those that are null. It
// returns the change.
func (q *Request) SetConfig(scope string, sent Config) (Config, error) {
	if err := cmp.Or(q.authorize(acl.AlterConfigs, scope), checkScope(scope), q.checkWritable(scope)); err != nil {
		return nil, err
	}
	change, err := checkChange(sent)
	if err != nil {
		return nil, err
	}
	if alias := setting[string](change, "alias"); alias != "" {
		if err := cmp.Or(checkSubject(alias), q.authorizeAlias(scope, alias)); err != nil {
			return nil, err
		}
	}

	next := Config{}
	maps.Copy(next, q.configs[scope])
	maps.Copy(next, change)
	isNull := func(_ string, value json.RawMessage) bool { return string(value) == "null" }
	maps.DeleteFunc(next, isNull)
	if err := q.checkSettingsBudget(scope, configBytes(scope, q.configs[scope]), configBytes(scope, next)); err != nil {
		return nil, err
	}

	if scope != "" {
		next["subject"] = marshal(scope)
	}
	q.write(key{Type: configKey, Subject: scope}, marshal(next))

	maps.DeleteFunc(change, isNull)
	if level, ok := change[levelField]; ok {
		change[levelUpdateField] = level
		delete(change, levelField)
	}
	return change, nil
}

// checkChange returns the known fields of a change, as they are stored.
func checkChange(sent Config) (Config, error) {
	change := Config{}
	maps.Copy(change, sent)
	if level, ok := sent[levelUpdateField]; ok && (string(level) != "null" || sent[levelField] == nil) {
		change[levelField] = level
	}
	for _, name := range slices.Sorted(maps.Keys(change)) {
		if valid := configFields[name]; valid == nil {
			delete(change, name)
		} else if !valid(change[name]) && name != levelField {
			return nil, Errorf(InvalidCompatibility, "Invalid config: %s has the wrong type", name)
		}
	}
	if text, ok := change[levelField]; len(change) == 0 || (ok && string(text) != "null") {
		level := strings.ToUpper(setting[string](change, levelField))
		if !slices.Contains(levels, level) {
			return nil, invalidLevel()
		}
		change[levelField] = marshal(level)
	}
	return change, change.checkEnforced()
}

// DeleteConfig removes a config and returns it.
func (q *Request) DeleteConfig(scope string) (Config, error) {
	if err := cmp.Or(q.authorize(acl.AlterConfigs, scope), q.checkWritable(scope)); err != nil {
		return nil, err
	}
	if _, ok := q.configs[scope]; ok {
		q.tombstone(key{Type: configKey, Subject: scope})
	} else if !isTopLevel(scope) {
		return nil, subjectNotFound(scope)
	}
	return q.ownConfig(scope), nil
}

// Mode returns the mode of a subject or context: its own, or with inherited the one that applies.
func (q *Request) Mode(scope string, inherited bool) (string, error) {
	if err := q.authorize(acl.Describe, scope); err != nil {
		return "", err
	}
	if inherited || isTopLevel(scope) {
		return q.modeInScope(scope), nil
	}
	if q.modes[scope] == "" {
		return "", Errorf(ModeNotFound, "Subject '%s' does not have subject-level mode configured", scope)
	}
	return q.modes[scope], nil
}

// SetMode sets a mode. Without force, IMPORT requires that there are no live versions.
func (q *Request) SetMode(scope, mode string, force bool) (string, error) {
	if err := cmp.Or(q.authorize(acl.AlterConfigs, scope), checkScope(scope)); err != nil {
		return "", err
	}
	if mode = strings.ToUpper(mode); !slices.Contains(modes, mode) {
		return "", Errorf(InvalidMode, "Invalid mode. Valid values are %s", strings.Join(modes, ", "))
	}
	if mode == importMode {
		// An import chooses ids for the whole context, and could use them up.
		if err := q.authorize(acl.AlterConfigs, ""); err != nil {
			return "", err
		}
	}
	if mode == importMode && !force && q.modeInScope(scope) != importMode {
		for subject := range q.subjects {
			if inScope(subject, scope) && q.exists(subject, Live) {
				return "", Errorf(NotPermitted, "Cannot import since found existing subjects; force=true overrides this")
			}
		}
	}
	if err := q.checkSettingsBudget(scope, modeBytes(scope, q.modes[scope]), modeBytes(scope, mode)); err != nil {
		return "", err
	}
	q.write(key{Type: modeKey, Subject: scope}, marshal(markValue{Subject: scope, Mode: mode}))
	return mode, nil
}

// DeleteMode removes a mode and returns it. recursive includes the subjects of a context.
func (q *Request) DeleteMode(scope string, recursive bool) (string, error) {
	if err := q.authorize(acl.AlterConfigs, scope); err != nil {
		return "", err
	}
	if q.modes[scope] == "" && !isTopLevel(scope) && !recursive {
		return "", subjectNotFound(scope)
	}
	for _, other := range slices.Sorted(maps.Keys(q.modes)) {
		if other == scope || (recursive && inScope(other, scope)) {
			q.tombstone(key{Type: modeKey, Subject: other})
		}
	}
	return cmp.Or(q.modes[scope], q.modeInScope(scope)), nil
}

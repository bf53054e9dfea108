//go:build interop

package apply

import (
	"testing"

	"barnabas/test/support/fixture"
)

const (
	hooks  = "topics: [{name: hooks, config: {confluent.value.schema.validation: true, schema.validation.level: json}}]\n"
	strict = `- {subject: hooks-value, type: JSON, schema: '{"type": "integer"}'}` + "\n"
	loose  = `- {subject: hooks-value, type: JSON, schema: '{}'}` + "\n"
)

func TestARunFailsRatherThanLeaveATopicWithAnotherCheck(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry(), fixture.With("schema.validation.enable=true"))
	unusable := `schemas: [{subject: hooks-value, type: JSON, schema: '{"pattern": "("}'}]`
	c.Fails("apply --dry-run "+file(t, hooks+unusable), "topic hooks checks payloads by it")
	c.Succeeds("apply --dry-run "+file(t, unusable), "1 change planned")

	c.Succeeds("apply "+file(t, hooks+"schemas:\n"+strict), "register schema in subject hooks-value: JSON create topic hooks")
	c.Run("apply " + file(t, "schemas:\n"+loose))
	const step = "schemas delete --subject hooks-value --schema-version 2"
	for _, topics := range []string{hooks, ""} {
		c.Fails("apply "+file(t, topics+"schemas:\n"+strict), "validates by version 2", step)
	}
	c.Succeeds("apply --dry-run --prune "+file(t, "topics: [{name: hooks}]\nschemas:\n"+strict), "latest stays version 2")
	c.Run(step)
	c.Succeeds("apply --check "+file(t, hooks+"schemas:\n"+strict), noChanges)

	// The registry puts a new version last, wherever the file has it.
	c.Fails("apply "+file(t, "schemas:\n"+loose+strict), "the files end with version 1", "1 change made")
}

func TestADryRunNamesTheRightThatARunLacks(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	c.Run("apply " + file(t, hooks+`
users:
  - name: hook
    password: secret
    acls:
      - {resource: {type: topic, name: hooks}, operations: [write]}
      - {resource: {type: topic, name: seen}, operations: [describe]}
      - {resource: {type: topic, name: blind}, operations: [create, describeConfigs, alterConfigs]}
      - {resource: {type: cluster}, operations: [describe]}
schemas:
`+strict))

	hook := c.Login("hook", "secret")
	hook.Await("apply "+file(t, "schemas:\n"+strict), noChanges)
	for text, right := range map[string]string{
		"schemas:\n" + loose: "needs AlterConfigs on that topic",
		`schemas: [{subject: seen-value, schema: '"int"'}]`:      "needs Write on the topic seen",
		"schemas: [{subject: hooks-value, compatibility: NONE}]": "needs AlterConfigs on the topic hooks",
		"topics: [{name: blind}]":                                "needs Describe on the topic",
		"topics: [{name: hooks}]":                                "needs DescribeConfigs on the topic",
		"topics: [{name: seen}]":                                 "needs Create on the topic",
		"users: [{name: new, password: p}]":                      "needs Alter on the cluster",
	} {
		hook.Fails("apply --dry-run "+file(t, text), right)
	}
	hook.Fails("schemas register hooks-value --type JSON -f "+file(t, "{}"), "needs AlterConfigs on that topic")
}

//tier:release runs a cluster for a rarer case of a command
func TestPoliciesAndModesSurviveAnExport(t *testing.T) {
	t.Parallel()
	const (
		frozen = `
cluster: {mode: READONLY}
schemas:
- {subject: a, compatibilityPolicy: LENIENT, mode: READONLY_OVERRIDE, type: JSON, schema: '{"type": "object"}'}
- {subject: a, type: JSON, schema: '{"type": "object", "properties": {"n": {"type": "integer"}}}'}
- {subject: b, mode: IMPORT, schema: '"int"'}
`
		next = `{subject: b, schema: '"long"'`
	)
	source, target := fixture.Start(t, 1, fixture.WithRegistry()), fixture.Start(t, 1, fixture.WithRegistry())
	source.Run("apply " + file(t, frozen))
	exported := source.Run("export")
	fixture.Contains(t, exported, "mode: READONLY topics", "compatibilityPolicy: LENIENT mode: READONLY_OVERRIDE", "mode: IMPORT")
	fixture.Lacks(t, exported, "unchecked")
	source.Succeeds("apply --check "+file(t, source.Run("export -o json")), noChanges)
	target.Run("apply " + file(t, exported))
	fixture.Equal(t, []string{target.Run("export")}, exported)

	source.Fails("apply --dry-run "+file(t, "schemas: ["+next+"}]"), "its mode is IMPORT")
	source.Succeeds("apply "+file(t, "schemas: ["+next+", mode: READWRITE}]"), "2 changes made")
}

//tier:release runs a cluster for a rarer case of a command
func TestAnUncheckedVersionKeepsTheOtherSettingsOfItsSubject(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry())
	for _, subject := range []string{"a", ":.team:a"} {
		first := `schemas: [{subject: "` + subject + `", schema: '"int"', compatibilityPolicy: LENIENT}]`
		unchecked := file(t, `schemas: [{subject: "`+subject+`", schema: '"string"', unchecked: true}]`)
		c.Run("apply " + file(t, first))
		c.Succeeds("apply "+unchecked, "a: inherited", "3 changes made")
		c.Succeeds("apply --check "+unchecked, noChanges)
		c.Succeeds("apply "+file(t, first), noChanges)
		c.Fails("apply "+file(t, `schemas: [{subject: "`+subject+`", schema: '"boolean"'}]`), "incompatible")
	}
}

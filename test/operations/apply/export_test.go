//go:build interop

package apply

import (
	"fmt"
	"testing"

	"barnabas/test/support/fixture"
)

// evolved has subjects whose versions break the level that they have in the end.
const evolved = `
cluster: {compatibility: NONE}
schemas:
- {subject: money, schema: '{"type": "fixed", "name": "M", "size": 1}'}
- {subject: money, schema: '{"type": "fixed", "name": "M", "size": 2}'}
- {subject: money, schema: '{"type": "fixed", "name": "M", "size": 3}'}
- {subject: cart, schema: '["null", "M"]', references: [{name: M, subject: money, version: 2}]}
- {subject: cart, schema: '["null", "M"]', references: [{name: M, subject: money, version: 3}]}
- {subject: cart, type: PROTOBUF, schema: 'syntax = "proto3"; message Cart {}'}
- {subject: ":.team:a", schema: '"int"'}
- {subject: ":.team:a", schema: '"string"', unchecked: true}
- {subject: legacy, schema: '{"type": "fixed", "name": "pg-prod.Id", "size": 1}', unchecked: true}
- {subject: draft, type: JSON, schema: '{"type": "object", "required": true}', unchecked: true}
topics:
- {name: ratio, config: {min.cleanable.dirty.ratio: .01}}
`

func TestAnEmptyClusterGetsTheSameExport(t *testing.T) {
	t.Parallel()
	start := func() *fixture.Cluster {
		return fixture.Start(t, 1, fixture.WithRegistry(), fixture.With(withACLs...), fixture.With(shareGroups))
	}
	source := start()
	source.Run("apply " + file(t, everything+"---"+evolved))
	source.Run("schemas delete --subject money --schema-version 1")
	source.Run("apply " + file(t, "{cluster: {compatibility: FULL}, schemas: [{subject: cart, compatibility: FORWARD_TRANSITIVE}]}"))
	source.Run("acls --add --allow-principal User: --topic orders --operation read")
	source.Run("configs --alter --broker-defaults --add-config log.retention.ms=+86400000,log.cleaner.min.cleanable.ratio=1.0")
	source.Await("export", "log.retention.ms")
	source.Fails("apply "+file(t, `schemas: [{subject: new, schema: '{"type": "fixed", "name": "a-b", "size": 1}'}]`), "invalid schema")
	exported := source.Run("export")
	fixture.Contains(t, exported, "unchecked: true", "subject: money version: 1")
	fixture.Lacks(t, exported, "hunter2")
	fixture.Contains(t, source.Run("apply --prune "+file(t, exported)), noChanges)

	target := start()
	const password = "{apiVersion: v1, kind: Secret, metadata: {name: billing}, stringData: {password: hunter2}}"
	target.Run("apply " + file(t, exported) + " " + file(t, password))
	fixture.Equal(t, []string{target.Run("export")}, exported)

	// A run that is interrupted at an unchecked version leaves this behind.
	target.Run("schemas --set-compatibility NONE --subject money")
	fixture.Contains(t, target.Run("apply "+file(t, exported)), "money: inherited", "1 change made")
}

//tier:release runs a cluster for a rarer case of a command
func TestTheExportOfAnAmbiguousSchemaThatChecksPayloadsCanBeApplied(t *testing.T) {
	t.Parallel()
	start := func() *fixture.Cluster {
		return fixture.Start(t, 1, fixture.WithRegistry(), fixture.With("schema.validation.enable=true"))
	}
	const (
		ambiguous = `schemas: [{subject: t-value, type: JSON, schema: '{"$ref": "#/$defs/n", "minimum": 5, "$defs": {"n": {}}}'}]`
		topic     = "topics: [{name: t, config: {confluent.value.schema.validation: true, schema.validation.level: payload}}]"
	)
	source, target := start(), start()
	source.Run("apply " + file(t, ambiguous))
	fixture.Lacks(t, source.Run("export"), "unchecked")
	source.Run("apply " + file(t, topic))
	exported := source.Await("export", "schema.validation.level")

	target.Fails("apply "+file(t, ambiguous+"\n"+topic), "names no draft")
	target.Run("apply " + file(t, exported))
	fixture.Equal(t, []string{target.Await("export", "schema.validation.level")}, exported)
}

//tier:release runs a cluster for a rarer case of a command
func TestUnevenReplicasSurviveAnExport(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 2)
	const uneven = "replicaCounts: [1, 2, 1]"
	c.Run("apply --wait 60 " + file(t, "topics: [{name: uneven, partitions: 3, "+uneven+"}]"))
	exported := c.Await("export", uneven)
	fixture.Lacks(t, exported, "replicationFactor:")
	fixture.Contains(t, c.Run("apply --prune "+file(t, c.Run("export"))), noChanges)
	fewer := file(t, "topics: [{name: uneven, partitions: 3, replicaCounts: [1, 1, 1]}]")
	fixture.Contains(t, c.Output("apply "+fewer), noChanges, "only to a new topic")
	c.Fails("apply "+file(t, "topics: [{name: short, partitions: 4, "+uneven+"}]"), "one number for each partition")
}

// checkHiddenTopics creates the user ops, who may configure the cluster and sees none of its topics.
func checkHiddenTopics(t *testing.T, admin, ops fixture.User) {
	t.Helper()
	const user = "users: [{name: ops, password: secret, acls: [{resource: {type: cluster}, operations: [%s]}]}]"
	shorten := "apply --dry-run " + file(t, "cluster: {config: {log.retention.ms: 1}}")
	fixture.Lacks(t, admin.Exits(0, "export"), "may not describe")

	admin.Run("apply " + file(t, fmt.Sprintf(user, "DescribeConfigs, AlterConfigs")))
	ops.Fails(shorten, "can delete records")
	ops.Exits(0, "export --only topics", "could not check")

	admin.Run("apply " + file(t, fmt.Sprintf(user, "Describe")))
	ops.Fails(shorten, "can delete records")
	ops.Exits(0, "export --only topics", "may not describe some topics")
	fixture.Lacks(t, ops.Exits(0, "export --only quotas"), "may not describe")
}

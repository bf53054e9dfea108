package declare

import (
	"maps"
	"strings"
	"testing"

	"barnabas/internal/declare/spec"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func sampleState() *state {
	acl := func(principal string) spec.Binding {
		return spec.Binding{
			Principal: principal, Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow,
			Resource: kmsg.ACLResourceTypeTopic, Name: "old", Pattern: kmsg.ACLResourcePatternTypeLiteral,
		}
	}
	administers := spec.Binding{
		Principal: "User:ops", Host: "*", Operation: kmsg.ACLOperationAll, Permission: kmsg.ACLPermissionTypeAllow,
		Resource: kmsg.ACLResourceTypeCluster, Name: "kafka-cluster", Pattern: kmsg.ACLResourcePatternTypeLiteral,
	}
	topic := func(own map[string]string) *topicState {
		effective := map[string]string{"retention.ms": "1000", "retention.bytes": "-1", "cleanup.policy": "delete", minISR: "2"}
		maps.Copy(effective, own)
		return &topicState{partitions: 2, fewest: 3, most: 3, own: own, effective: effective}
	}
	return &state{
		brokers: 4, hasTopics: true, restorePaused: true,
		foreign: map[string]bool{"of.a.later.kafka": true},
		topics: map[string]*topicState{
			"plain":    topic(nil),
			"forever":  topic(map[string]string{"retention.ms": "-1", "leader.replication.throttled.replicas": "*"}),
			"restored": topic(map[string]string{"retention.ms": "-1", "retention.bytes": "-1"}),
			"tiered":   topic(map[string]string{"remote.storage.enable": "true"}),
			"table":    topic(map[string]string{"cleanup.policy": "compact,delete", "min.cleanable.dirty.ratio": "1.0E-4"}),
		},
		acls:   map[spec.Binding]bool{acl("User:known"): true, acl("User:stranger"): true, administers: true},
		quotas: map[spec.Entity]map[string]string{{User: "known"}: {"producer_byte_rate": "5"}},
		credentials: map[string]map[string]Login{
			"known":     {spec.SHA256: Unchecked, spec.SHA512: Accepted},
			"changed":   {spec.SHA256: Rejected, spec.SHA512: Unchecked},
			"unchecked": {spec.SHA512: Unchecked},
			"ops":       {spec.SHA512: Rejected},
		},
	}
}

func kafkaUser(authentication string) string {
	return "{apiVersion: kafka.strimzi.io/v1, kind: KafkaUser, metadata: {name: known}, spec: {authentication: {type: " +
		authentication + "}}}\n---\n"
}

func TestPlans(t *testing.T) {
	const uncheckedUser = "users: [{name: unchecked, password: p, mechanisms: [SCRAM-SHA-512]}]"
	loss := Policy{AllowRecordLoss: true}
	prune := Policy{Prune: true}
	asOps := Policy{Prune: true, Caller: Caller{User: "ops", Mechanism: spec.SHA512}}
	const alterCluster = "{resource: {type: cluster}, operations: alter}"
	const movesOps = "users: [{name: ops, password: p, mechanisms: [SCRAM-SHA-512], acls: [" + alterCluster +
		", {resource: {type: topic, name: new}, operations: read}]}]"
	for _, c := range []struct {
		file   string
		policy Policy
		// want has a part of each line: first the steps, then the faults after "!" and the notes after "#".
		want []string
	}{
		{"", prune, nil},
		{"topics: [{name: new, replicationFactor: 5}]", Policy{}, []string{"create topic new", "! too few brokers"}},
		{"topics: [{name: plain, partitions: 2, replicationFactor: 3}]", prune, nil},
		{"topics: [{name: plain, partitions: 1}]", Policy{AllowMorePartitions: true}, []string{"! cannot be lowered"}},
		{"topics: [{name: plain, partitions: 3}]", loss, []string{"add partitions", "! --allow-more-partitions"}},
		{"topics: [{name: plain, replicationFactor: 2}]", Policy{}, []string{"remove replicas", "! --allow-record-loss"}},
		{"topics: [{name: plain, replicationFactor: 1}]", loss, []string{"remove replicas", "! would reject writes"}},
		{"topics: [{name: plain, replicationFactor: 1, config: {min.insync.replicas: 1}}]", loss, []string{"configure", "remove replicas"}},
		{"topics: [{name: plain, replicationFactor: 4, config: {min.insync.replicas: 3}}]", Policy{}, []string{"add replicas", "configure"}},
		{"topics: [{name: plain, config: {retention.ms: 1000}}]", Policy{}, []string{"retention.ms=1000"}},
		{"topics: [{name: plain, config: {retention.ms: -1, delete.retention.ms: 1}}]", Policy{}, []string{"configure"}},
		{"topics: [{name: plain, config: {retention.ms: 999}}]", Policy{}, []string{"configure", "! retention.ms=999 (now 1000)"}},
		{"topics: [{name: plain, config: {retention.ms: 999}}]", loss, []string{"configure"}},
		{"topics: [{name: plain, config: {retention.bytes: 1e12}}]", Policy{}, []string{"configure", "! retention.bytes"}},
		{"topics: [{name: plain, config: {cleanup.policy: compact}}]", Policy{}, []string{"configure", "! cleanup.policy"}},
		{"topics: [{name: plain, config: {unclean.leader.election.enable: True}}]", Policy{}, []string{"configure", "! unclean"}},
		{"topics: [{name: tiered, config: {remote.storage.enable: false}}]", Policy{}, []string{"configure", "! remote.storage"}},
		{"topics: [{name: table, config: {cleanup.policy: 'delete, compact', min.cleanable.dirty.ratio: 0.0001}}]", prune, nil},
		{"topics: [{name: table, config: {delete.retention.ms: 1}}]", Policy{}, []string{"configure", "! delete.retention.ms", "# also has"}},
		{"topics: [{name: forever}]", Policy{}, []string{"# also has retention.ms, which"}},
		{"topics: [{name: forever}]", prune, []string{": remove retention.ms (was -1)", "! removing retention.ms=-1"}},
		{"topics: [{name: restored, config: {retention.ms: 5, remote.storage.enable: true}}]", Policy{Prune: true, AllowRecordLoss: true},
			[]string{"# a restore has paused"}},
		{"cluster: {config: {log.retention.ms: 5}}", Policy{}, []string{"configure cluster", "! log.retention.ms=5"}},
		{"{cluster: {config: {log.retention.ms: 5}}, topics: [{name: plain, replicationFactor: 4, config: {retention.ms: -1}}]}", loss,
			[]string{"configure topic", "configure cluster", "add replicas"}},
		{"{cluster: {config: {min.insync.replicas: 4}}, topics: [{name: plain, replicationFactor: 4}]}", loss,
			[]string{"add replicas", "configure cluster"}},
		{"{cluster: {config: {log.retention.ms: -1, log.retention.bytes: 5}}, topics: [{name: forever, config: {retention.bytes: -1}}]}",
			Policy{Prune: true, AllowRecordLoss: true}, []string{"configure cluster", "configure topic", "! no safe order"}},
		{"users: [{name: changed, password: p, acls: [" + alterCluster + "]}]", prune,
			[]string{"change password", "change password", "add ACL"}},
		{movesOps, prune, []string{"remove credential", "add ACL", "add ACL", "remove ACL", "create credential"}},
		{movesOps, asOps, []string{"change password", "add ACL", "add ACL", "remove ACL", "! no safe order", "# new password"}},
		{"cluster: {config: {log.retention.msx: 5}}", loss, []string{"configure cluster", "! unknown broker property"}},
		{"cluster: {config: {of.a.later.kafka: 5, listener.name.a.max.connections: 5}}", Policy{}, []string{"configure cluster"}},
		{"users: [{name: known, password: p}]", Policy{ResetPasswords: true}, []string{"# producer_byte_rate", "# allow User:known read"}},
		{kafkaUser("tls"), prune, []string{"remove producer_byte_rate", "remove ACL", "remove credential", "remove credential"}},
		{kafkaUser("tls"), Policy{}, []string{"# producer_byte_rate", "# the ACL", "# SCRAM-SHA-256", "# SCRAM-SHA-512"}},
		{kafkaUser("tls") + "users: [{name: known, quotas: {producerByteRate: 5}}]", prune, []string{"remove ACL"}},
		{kafkaUser("scram-sha-512"), prune, []string{"remove producer_byte_rate", "remove ACL", "known: SCRAM-SHA-256"}},
		{"schemas: [{subject: a, schema: x, unchecked: true}]", Policy{}, []string{"a: NONE", "register", "a: inherited"}},
		{"users: [{name: known, acls: [{resource: {type: topic, name: new}, operations: read}]}]", prune,
			[]string{"set quota", "add ACL: allow User:known read on topic new", "remove ACL: allow User:known read on topic old"}},
		{"users: [{name: changed, password: p}]", Policy{}, []string{"changed: SCRAM-SHA-512", "changed: SCRAM-SHA-256"}},
		{uncheckedUser, Policy{}, []string{"# was not checked"}},
		{uncheckedUser, Policy{ResetPasswords: true}, []string{"change password"}},
		{"users: [{name: new}]", Policy{}, []string{"! has no password"}},
		{"{users: [{name: new}], topics: [{name: new}]}", Policy{CreateOnly: true}, []string{"create topic", "# has no password"}},
		{"users: [{name: unchecked, mechanisms: [SCRAM-SHA-256]}]", prune, []string{"! lacks a credential for SCRAM-SHA-256"}},
		{"topics: [{name: restored, config: {retention.ms: -1, retention.bytes: -1}}]", prune, nil},
		{"topics: [{name: restored}]", Policy{Prune: true, AllowRecordLoss: true}, []string{"# a restore has paused"}},
		{"users: [{name: ops}]", prune, []string{"remove ACL: allow User:ops all on cluster"}},
		{"users: [{name: ops}]", asOps, []string{"remove ACL", "! could lock it out"}},
		{"users: [{name: ops, acls: [" + alterCluster + "]}]", asOps, []string{"add ACL", "remove ACL"}},
		{"users: [{name: ops, mechanisms: [], acls: [" + alterCluster + "]}]", asOps,
			[]string{"add ACL", "remove ACL", "remove credential", "! remove credential of user ops"}},
		{"users: [{name: ops, password: p, mechanisms: [SCRAM-SHA-512], acls: [" + alterCluster + "]}]", asOps,
			[]string{"add ACL", "remove ACL", "change password", "# need the new password"}},
		{"users: [{name: a, mechanisms: [], acls: [{resource: {type: cluster}, operations: describe}, " + alterCluster + "]}]",
			Policy{}, []string{"alter on cluster", "describe on cluster"}},
		{`{topics: [{name: plain, partitions: 9, config: {segment.ms: 9}}, {name: new}], cluster: {config: {log.retention.ms: 5}},
		   users: [{name: unchecked, password: p}, {name: known, quotas: {consumerByteRate: 1}}]}`,
			Policy{CreateOnly: true}, []string{"create topic new"}},
	} {
		s, err := spec.Load(spec.Sources{Paths: []string{"-"}, Stdin: strings.NewReader(strings.ReplaceAll(c.file, "\t", " "))})
		if err != nil {
			t.Fatal(err)
		}
		plan, faults := newPlan(s, sampleState(), c.policy)
		var got []string
		for _, step := range plan.Steps {
			got = append(got, step.String())
		}
		for _, fault := range faults {
			got = append(got, "! "+fault.Error())
		}
		for _, note := range plan.Notes {
			got = append(got, "# "+note)
		}
		if !linesMatch(got, c.want) {
			t.Errorf("plan for %s with %+v:\n%s\nwant %q", c.file, c.policy, strings.Join(got, "\n"), c.want)
		}
	}
}

func TestAnEarlierSchemaIsNoted(t *testing.T) {
	declared := &spec.Schema{Subject: "a"}
	current := &state{versions: map[*spec.Schema]int{declared: 1}, latest: map[string]int{"a": 2}}
	plan, _ := newPlan(&spec.Spec{Schemas: []*spec.Schema{declared}}, current, Policy{})
	if len(plan.Steps) > 0 || !linesMatch(plan.Notes, []string{"latest stays version 2"}) {
		t.Errorf("plan = %+v, want no steps and a note that the latest stays version 2", plan)
	}
}

func linesMatch(got, want []string) bool {
	if len(got) != len(want) {
		return false
	}
	for i := range got {
		part := strings.TrimLeft(want[i], "!# ")
		mark := strings.TrimSuffix(want[i], part)
		if !strings.HasPrefix(got[i], mark) || !strings.Contains(got[i], part) {
			return false
		}
	}
	return true
}

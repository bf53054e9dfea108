package spec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

func load(text string) (*Spec, error) {
	return Load(Sources{Paths: []string{"-"}, Stdin: strings.NewReader(text)})
}

func mustLoad(t *testing.T, text string) *Spec {
	t.Helper()
	s, err := load(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func written(t *testing.T, s *Spec) string {
	t.Helper()
	var out bytes.Buffer
	if err := Write(&out, s); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func writeFiles(t *testing.T, files map[string]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestAFileReadsTheSameHoweverItWasSaved(t *testing.T) {
	const plain = `topics:
  - name: "007"
    partitions: 3
    config:
      cleanup.policy: compact,delete
      flush.ms: "9223372036854775807"
      retention.ms: 604800000
`
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(plain)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(plain) }
	for name, text := range map[string]string{
		"CRLF and a BOM":  "\ufeff" + with("\n", "\r\n"),
		"CR":              with("\n", "\r"),
		"UTF-16":          string(wide),
		"empty documents": "---\n# nothing\n---\n" + plain + "...\n---\n",
		"floats":          with("604800000", "6.048e+08", `"9223372036854775807"`, "9.223372036854776e+18", ": 3", ": 3.0"),
		"quoted numbers":  with("604800000", `"6.048E8"`, ": 3", `: "3"`),
		"underscores":     with("604800000", "604_800_000"),
		"a bare name":     with(`"007"`, "007"),
		"a list":          with("compact,delete", "[compact, delete]"),
		"an anchor":       "x-base: &base {partitions: 3, name: other}\n" + with("partitions: 3", "<<: *base"),
	} {
		if got := written(t, mustLoad(t, text)); got != plain {
			t.Errorf("%s: the file reads as\n%s\nwant\n%s", name, got, plain)
		}
	}
}

func TestAFaultNamesItsLineAndNoPassword(t *testing.T) {
	const strimzi = "apiVersion: kafka.strimzi.io/v1\nmetadata: {name: a}\n"
	for text, want := range map[string]string{
		"topics:\n  - name: a\n    partition: 3\n":                   `:3: unknown key "partition"`,
		"topics:\n  - name: a\n    partitions: 0\n":                  ":3: partitions must be",
		"topics:\n  - name: a\n    partitions: 1.5\n":                ":3: partitions must be",
		"topics:\n  - name: a\n    config:\n      retention.ms:\n":   ":4: retention.ms has no value",
		"topics:\n  - name: a\n    name: b\n":                        ":3: name is given twice",
		"topics:\n  - name: a b c\n":                                 ":2: invalid topic name",
		"topics:\n  - partitions: 1\n":                               ":2: a topic needs the key name",
		"topics:\n  - orders\n":                                      ":2: a topic must have the form",
		"topics:\n  name: a\n":                                       ":1: topics must be a list",
		"topics:\n- name: a\n---\ntopics:\n- name: a\n":              ":5: topic a is already declared at standard input:2",
		"topics:\n- name: a.b\n- name: a_b\n":                        ":3: topic a_b differs only",
		"topics:\n- name: a\n\tpartitions: 1\n":                      ": invalid YAML",
		"topics:\n- name: a\n- name: \x01\n":                         ":3: invalid YAML",
		"topics:\n- &a\n  <<: [*a, *a]\n":                            ": << is nested too deeply",
		"users:\n- name: a\n  password: *hunter2\n":                  ":3: invalid YAML: unknown alias",
		"users:\n- name: a\n  password: !hunter2\n":                  ":3: password has",
		"users:\n- {name: a, password:hunter2}\n":                    `:2: unknown key "password"`,
		"users:\n- name: a\n  password: hunter2\n  passwordEnv: X\n": ":4: give only one",
		"users:\n- name: a\n  passwordEnv: BARNABAS_UNSET\n":         ":3: the variable BARNABAS_UNSET",
		"users:\n- name: a\n  passwordSecret: {name: s}\n":           ":2: user a: neither the files",
		"cluster:\n  config:\n    ssl.key.password: hunter2\n":       ":3: ssl.key.password is a secret",
		"acls:\n- principal: bob\n":                                  ":2: invalid principal",
		"acls:\n- principal: User:b\n  operations: [any]\n":          `:3: invalid operations "any"`,
		"acls:\n- principal: User:b\n  resource: {type: topic}\n":    ":3: resource needs the key name",
		"quotas:\n- user: a\n  producerByteRate: fast\n":             ":3: producerByteRate must be a number",
		"quotas:\n- producerByteRate: 1\n":                           ":2: a quota needs a user",
		"schemas:\n- subject: a\n  file: absent.avsc\n":              ":3: absent.avsc: no such file",
		strimzi + "kind: KafkaTopc\n":                                `:3: unsupported kind "KafkaTopc"`,
		strimzi + "kind: KafkaTopic\nspec:\n  replicationFactor: 3":  `:5: unknown key "replicationFactor"`,

		"topics:\n  - name: a\n  - name: b\n   partitions: 1\n  - name: c\n":       ":4: invalid YAML",
		"topics:\n  - name: a\n  - name: b\n partitions: 1\n  - name: c\n":         ":4: invalid YAML",
		"acls:\n- resource:\n    name: *\n":                                        ":3: invalid YAML: put a value that begins with *",
		"users:\n- name: a\n  password: ${hunter2}\n":                              ":3: variables are not expanded",
		"schemas:\n- {subject: a, schema: x, references: [{name: a, subject: a}]}": ":2: subject a refers to itself",
	} {
		_, err := load(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("loading %q: error = %v, want %q without the password", text, err, want)
		}
	}
}

func TestWhatHasNoEffectIsNoted(t *testing.T) {
	const rule = "acls: [{principal: %q, resource: {type: topic, name: %q}, host: %q, operations: read}]"
	const paused = `{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic,
  metadata: {name: a, annotations: {strimzi.io/pause-reconciliation: "true"}}}`
	for text, want := range map[string]string{
		fmt.Sprintf(rule, "User:a", "*", "10.0.0.1"):      "",
		fmt.Sprintf(rule, "user:a", "a", "*"):             "matches no user",
		fmt.Sprintf(rule, "Groups:interns", "a", "*"):     ":1: the type of principal Groups:interns",
		fmt.Sprintf(rule, "Group: interns", "a", "*"):     "write Group:interns",
		fmt.Sprintf(rule, "Group:a, Group:b", "a", "*"):   "not a list",
		fmt.Sprintf(rule, "User:a;User:b", "a", "*"):      "not a list",
		fmt.Sprintf(rule, "User:app-*", "a", "*"):         "not a wildcard",
		fmt.Sprintf(rule, "User:*", "a", "*"):             "",
		fmt.Sprintf(rule, "Group:/eu/pay team", "a", "*"): "",
		fmt.Sprintf(rule, "User:CN=*.a, OU=b", "a", "*"):  "",
		fmt.Sprintf(rule, "User:a", "a.*", "*"):           "patternType: prefixed",
		fmt.Sprintf(rule, "User:a", "a", "10.0.0.0/8"):    "not one IP address",
		`users: [{name: "User:a"}]`:                       "User:User:a",
		"topics: [{name: _schemas}]":                      "is internal",
		paused:                                            "is left out",
	} {
		s := mustLoad(t, text)
		notes := strings.Join(s.Notes, "\n")
		if !strings.Contains(notes, want) || (notes == "") != (want == "") || len(s.Topics) > 0 {
			t.Errorf("%s: notes %q, topics %v", text, notes, s.Topics)
		}
	}

	dir := writeFiles(t, map[string]string{"a.yaml": "topics: []", "team/b.yaml": "topics: [{name: b}]", "schemas/c.avsc": ""})
	s, err := Load(Sources{Paths: []string{dir}})
	if err != nil || len(s.Notes) != 1 || !strings.Contains(s.Notes[0], "team: a subdirectory") {
		t.Errorf("spec of the directory = %+v, %v; want one note, on the subdirectory team", s, err)
	}
}

func TestStrimzisResourcesAsKubectlPrintsThem(t *testing.T) {
	s := mustLoad(t, `apiVersion: v1
kind: List
items:
- apiVersion: kafka.strimzi.io/v1beta2
  kind: KafkaTopic
  metadata: {name: orders, labels: {strimzi.io/cluster: old}, generation: 2}
  spec: {topicName: Orders_1, partitions: 2, replicas: 3, config: {retention.ms: 7200000, preallocate: true}}
  status: {conditions: [{type: Ready}]}
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaTopic
  metadata: {name: unmanaged, annotations: {strimzi.io/managed: "false"}}
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaTopic
  metadata: {name: consumer-offsets}
  spec: {topicName: __consumer_offsets}
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaUser
  metadata: {name: billing}
  spec:
    authentication: {type: scram-sha-512}
    authorization:
      type: simple
      acls:
      - {resource: {type: transactionalId, name: tx-, patternType: prefix}, operations: [Write, Describe], host: "*"}
      - {resource: {type: cluster}, operation: IdempotentWrite, type: deny, host: 10.0.0.1}
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaUser
  metadata: {name: audit}
  spec:
    authentication: {type: tls}
    quotas: {requestPercentage: 55}
- {apiVersion: v1, kind: Secret, metadata: {name: billing}, data: {password: aHVudGVyMg==}}
`)
	const want = `topics:
  - name: Orders_1
    partitions: 2
    replicationFactor: 3
    config:
      preallocate: true
      retention.ms: 7200000
users:
  - name: billing
    mechanisms: [SCRAM-SHA-512]
  - name: CN=audit
    mechanisms: []
acls:
  - principal: User:billing
    resource: {type: transactionalId, name: tx-, patternType: prefixed}
    operations: [write, describe]
  - principal: User:billing
    resource: {type: cluster, name: kafka-cluster}
    operations: [idempotentWrite]
    host: 10.0.0.1
    type: deny
quotas:
  - requestPercentage: 55
    user: CN=audit
`
	if got := written(t, s); got != want || s.Users[0].Password != "hunter2" || len(s.Notes) != 3 {
		t.Errorf("notes %q, users %v:\n%s", s.Notes, s.Users, got)
	}
	asJSON, err := json.Marshal(Document(s))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{want, string(asJSON)} {
		if again := written(t, mustLoad(t, text)); again != want {
			t.Errorf("read back as:\n%s", again)
		}
	}
}

func TestPasswordsAndImportsComeFromOtherFiles(t *testing.T) {
	t.Setenv("BARNABAS_TEST_PASSWORD", "a")
	dir := writeFiles(t, map[string]string{
		"users.yaml": `users:
- {name: a, passwordEnv: BARNABAS_TEST_PASSWORD}
- {name: b, passwordFile: b.txt}
- {name: c, passwordSecret: {name: all, key: third}}
- {name: d}`,
		"schemas.yml": `schemas:
- {subject: late, schema: '"Early"', references: [{name: Early, subject: early}]}
- {subject: order, file: order.proto}
- {subject: refund, file: order.proto}
- {subject: early, schema: '{"type": "fixed", "name": "Early", "size": 1}'}`,
		"b.txt":              "b\r\n",
		"secrets/all/third":  "c",
		"secrets/d/password": "d\n",
		"order.proto":        `syntax = "proto3"; import "money.proto"; message Order { Money total = 1; }`,
		"money.proto":        `syntax = "proto3"; message Money { int64 cents = 1; }`,
	})
	s, err := Load(Sources{Paths: []string{dir}, Secrets: filepath.Join(dir, "secrets")})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, user := range s.Users {
		got = append(got, user.Password)
	}
	for _, schema := range s.Schemas {
		got = append(got, schema.Subject)
	}
	if want := "a b c d early late money.proto order refund"; strings.Join(got, " ") != want {
		t.Errorf("loaded passwords and subjects = %q, want %s", got, want)
	}
}

func FuzzLoad(f *testing.F) {
	f.Add("topics:\n- &a {name: a, config: {b: [1e3]}}\n- {<<: *a, name: b}\n")
	f.Add("kind: List\nitems: [{kind: KafkaUser, spec: {authentication: {type: tls}}}]\n")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(strings.ToLower(text), "file") { // it would read any path
			return
		}
		if s, err := load(text); err == nil {
			written(t, s)
		}
	})
}

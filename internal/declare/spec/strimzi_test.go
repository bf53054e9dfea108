package spec

import (
	"fmt"
	"strings"
	"testing"
)

func resource(kind, owner, name, body string) string {
	apiVersion := "kafka.strimzi.io/v1"
	if kind == "Secret" {
		apiVersion = "v1"
	}
	o := parseOwner(owner)
	return fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s, namespace: %q, labels: {strimzi.io/cluster: %q}}\n%s\n",
		apiVersion, kind, name, o.namespace, o.cluster, body)
}

func TestOnlyOneStrimziClusterIsRead(t *testing.T) {
	user := func(owner string) string {
		return resource("KafkaUser", owner, "app", "spec: {authentication: {type: scram-sha-512}}") +
			resource("Secret", owner, "app", "stringData: {password: of-"+owner+"}")
	}
	for _, c := range []struct{ text, cluster, want string }{
		{user("dev") + user("prod"), "", "(dev, prod); select one with --strimzi-cluster"},
		{user("dev") + user("prod"), "prod", "of-prod"},
		{user("dev") + user("prod"), "prd", "no resource of the Strimzi cluster prd, only of dev, prod"},
		{user("dev/main") + user("prod/main"), "main", "(dev/main, prod/main)"},
		{user("dev/main") + user("prod/main"), "dev/main", "of-dev/main"},
		{user("prod") + resource("KafkaTopic", "dev", "a", ""), "", "(dev, prod)"},
		{user("users/prod") + resource("KafkaTopic", "topics/prod", "a", ""), "", "of-users/prod"},
		{user("prod") + resource("KafkaConnector", "connect", "a", "") + resource("KafkaTopic", "", "a", ""), "", "of-prod"},
	} {
		s, err := Load(Sources{Paths: []string{"-"}, Stdin: strings.NewReader(c.text), Cluster: c.cluster})
		got := fmt.Sprint(err)
		if err == nil {
			got = s.Users[0].Password
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("cluster %q of\n%s: got %s, want %s", c.cluster, c.text, got, c.want)
		}
	}
}

func TestADirectoryOfManifestsIsReadAsItIs(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"kustomization.yaml": "resources: [shop.yaml]",
		"shop.yaml": "{apiVersion: apps/v1, kind: Deployment}\n" + resource("KafkaConnect", "", "sink", "") +
			resource("Secret", "", "database", "data: {url: <fill in>}") +
			resource("Secret", "main", "shop", "data: {password: aHVudGVyMg==}") +
			resource("KafkaUser", "main", "shop", `spec:
  authentication: {type: scram-sha-512, password: {valueFrom: {secretKeyRef: {name: vault, key: shop}}}}
  authorization: {type: simple, acls: [{resource: {type: cluster, name: "*", patternType: prefix}, operation: Describe}]}`),
	})
	s, err := Load(Sources{Paths: []string{dir}})
	if err != nil {
		t.Fatal(err)
	}
	if s.Users[0].Password != "hunter2" || s.ACLs[0].String() != "allow User:shop describe on cluster kafka-cluster" {
		t.Errorf("spec = %+v, want the password from the Secret and an ACL that lets shop describe the cluster", s)
	}
	for _, want := range []string{"kustomization", "Deployment is skipped", "KafkaConnect is skipped", "Secret vault", `"*" is ignored`} {
		if !strings.Contains(strings.Join(s.Notes, "\n"), want) {
			t.Errorf("no note has %q: %q", want, s.Notes)
		}
	}
}

func TestAMisspelledKindIsNotSkipped(t *testing.T) {
	for _, text := range []string{
		"{apiVersion: kafka.strimzi.io/v1, kind: Topic}",
		"{apiVersion: kafka.strimzi.com/v1, kind: kafkauser}",
		"{apiVersion: v1, kind: Secrte}",
		"{kind: User}",
	} {
		if _, err := load(text); err == nil || !strings.Contains(err.Error(), "unsupported kind") {
			t.Errorf(`loading %s: error = %v, want "unsupported kind"`, text, err)
		}
	}
}

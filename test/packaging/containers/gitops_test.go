//go:build containers

package containers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func (n namespace) write(name, text string) {
	n.Helper()
	path := filepath.Join(n.run("printf $DIR"), name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		n.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		n.Fatal(err)
	}
}

func TestArgosOrderKeepsTheGuarantees(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	const sync = "sync-like-argo kafka packaging/chart " + everyone + smallPods +
		`--set 'config.delegation\.token\.secret\.key=0123456789abcdef' `
	n.run(sync + "--set replicas=4")
	n.await(n.tool("topics --create --if-not-exists --topic last --replica-assignment 3:0:1"), "")

	before := n.run(voters)
	n.fails(sync+"--set replicas=1", "number of voters")
	n.fails(sync+"--set security.certManager=true", "changes protocol")
	n.run(sync)
	n.await(n.tool("topics --describe --topic last")+" | grep -E 'Replicas: [0-2],[0-2],[0-2]\\s'", "")
	n.prints(voters, before)
}

// application is ready only once it has logged in and found its topic.
const application = `apiVersion: v1
kind: Pod
metadata: {name: shop}
spec:
  securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
  terminationGracePeriodSeconds: 1
  volumes: [{name: client, secret: {secretName: billing}}]
  containers:
    - name: shop
      image: localhost/barnabas:latest
      imagePullPolicy: Never
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: client, mountPath: /client}]
      command: [barnabas, console-producer, --topic=orders, --command-config=/client/client.properties]
      stdin: true
      readinessProbe:
        exec: {command: [barnabas, topics, describe, --topic=orders, --command-config=/client/client.properties]}
        periodSeconds: 3
        timeoutSeconds: 10
`

// The user id is one that OpenShift would assign.
const shopValues = `barnabas:
  enabled: true
  fullnameOverride: kafka
  resources: {requests: {cpu: 50m}}
  podSecurityContext: {runAsUser: 1000650000, fsGroup: 1000650000}
  security: {secret: kafka-security}
  registry: {enabled: true}
  config: {delegation.token.secret.key: 0123456789abcdef}
  apply:
    secrets: [billing]
    resources:
      topics: [{name: orders, partitions: 3, config: {retention.ms: 604800000}}]
      schemas: [{subject: orders-value, schema: '"string"'}]
      users:
        - name: billing
          acls:
            - {resource: {type: topic, name: orders}, operations: [read, write, describeConfigs]}
            - {resource: {type: group, name: billing}, operations: [read]}
`

func TestSecureDependencyServesItsApplication(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	page, err := os.ReadFile("docs/operate/kubernetes.md")
	if err != nil {
		t.Fatal(err)
	}
	_, commands, _ := strings.Cut(string(page), "```sh\nbarnabas init")
	commands, _, _ = strings.Cut(commands, "helm install")
	n.run("cd $DIR; barnabas init" + strings.ReplaceAll(commands, "NAMESPACE", n.name))

	n.write("client.properties", "bootstrap.servers=kafka-0."+n.name+`.svc:9092
		security.protocol=SASL_SSL
		ssl.truststore.type=PEM
		ssl.truststore.location=/client/ca.pem
		sasl.mechanism=SCRAM-SHA-512
		sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="billing" password="secret";`)
	n.run("cd $DIR; kubectl create secret generic billing --from-literal password=secret " +
		"--from-file client.properties --from-file cluster/ca.pem")
	n.write("shop/Chart.yaml", `{apiVersion: v2, name: shop, version: 1.0.0,
  dependencies: [{name: barnabas, version: ">=0.5.0", condition: barnabas.enabled}]}`)
	n.write("shop/values.yaml", shopValues)
	n.write("shop/templates/pod.yaml", application)
	n.run("helm package packaging/chart --destination $DIR/shop/charts")
	n.run("helm install shop $DIR/shop --wait")

	const login = " --topic orders --command-config /client/client.properties"
	n.run("seq 10 | kubectl exec -i shop -- barnabas console-producer --property value.format=text" + login)
	n.prints("kubectl exec shop -- barnabas console-consumer --group billing --from-beginning --max-messages 10 --commit-on-write"+login,
		"total of 10 messages")
	n.run("kubectl wait job --all --for condition=Complete --timeout 2m")
	n.run("helm upgrade shop $DIR/shop --wait --wait-for-jobs --set barnabas.apply.revision=2")
	n.prints("kubectl logs -l app=kafka-apply", "No changes.")
}

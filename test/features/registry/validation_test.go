//go:build interop

package registry

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/operation/configs"
	batches "barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/clients"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	validatesValues  = "confluent.value.schema.validation=true"
	enableValidation = "configs set --broker-defaults schema.validation.enable=true"
	hookSchema       = `{"type":"object","properties":{"amount":{"type":"integer"}},"required":["amount"]}`
)

// outputOf runs a program on some input, and returns both of its output streams.
func outputOf(t *testing.T, cmd *exec.Cmd, input string) string {
	t.Helper()
	cmd.Stdin = strings.NewReader(input)
	stdout, stderr, _ := real.Try(t, patience, cmd) // the caller judges the text
	return stdout + stderr
}

// verdictOn returns nil if a value is stored, and otherwise the broker's final error.
func verdictOn(u fixture.User, topic, value string) error {
	producer := u.Client()
	defer producer.Close()
	return producer.ProduceSync(u.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr()
}

func expectVerdict(t *testing.T, u fixture.User, topic, value string, want error) {
	t.Helper()
	if err := verdictOn(u, topic, value); err != want {
		t.Errorf("producing %q to %s: error = %v, want %v", value, topic, err, want)
	}
}

//tier:release runs a cluster for a rarer case of a command
func TestClientsGetTheirVerdictsOnTheClusterOfInitWithANodeDown(t *testing.T) {
	t.Parallel()
	proxy := "127.0.0.1:" + real.FreePort(t)
	c := fixture.NewSecured(t, 3, nil)
	c.Node(1).Properties = append(c.Node(1).Properties, "rest.listen="+proxy, "rest.login=true", "rest.command.config=ui.properties")
	c.Start(c.Nodes...)
	c.Node(3).Stop()
	for _, topic := range []string{"avro", "json", "protobuf", "stranger"} {
		c.Run("topics create " + topic + " --partitions 2 -c schema.validation.level=payload -c " + validatesValues)
	}
	c.Run("topics create hooks --partitions 1 -c schema.validation.level=json -c " + validatesValues)

	ca, registry, login := filepath.Join(c.Out, "ca.pem"), "https://"+c.Node(2).Registry, "admin:"+c.Password
	curl := func(url, contentType, body string) string {
		cmd := exec.Command("curl", "-sS", "-w", " status %{http_code}", "--cacert", ca, "-u", login, "-H", "Content-Type: "+contentType, "-d", "@-", url)
		return outputOf(t, cmd, body)
	}
	fixture.Contains(t, curl(registry+"/subjects/hooks-value/versions", "application/json",
		`{"schemaType":"JSON","schema":`+quote(hookSchema)+`}`), "status 200")

	t.Run("curl", func(t *testing.T) {
		topic := "http://" + proxy + "/topics/hooks"
		fixture.Contains(t, curl(topic+"/raw", "application/json", `{"amount":1}`), "status 200")
		fixture.Contains(t, curl(topic+"/raw", "application/json", `{"amount":"secret"}`), "status 422", "/amount")
		fixture.Contains(t, curl(topic, "application/vnd.kafka.json.v2+json", `{"records":[{"value":{"amount":2}},{"value":{}},{"value":{"amount":3}}]}`),
			"status 422", "records[1]", "missing properties")
	})
	t.Run("Confluent's serializers", func(t *testing.T) {
		runSerializers(t, real.Python(t, "testdata/validation.py", registry, c.Bootstrap, ca, c.Password))
	})
	t.Run("kcat", func(t *testing.T) {
		kcat := func(value string) string {
			return outputOf(t, real.Kcat(t, "-P", "-t", "hooks", "-b", c.Addresses(2), "-X", "client.id=kcat", "-X", "security.protocol=SASL_SSL",
				"-X", "ssl.ca.location="+ca, "-X", "sasl.mechanism=SCRAM-SHA-512", "-X", "sasl.username=admin", "-X", "sasl.password="+c.Password), value)
		}
		fixture.Lacks(t, kcat(`{"amount":4}`), "Delivery failed")
		fixture.Contains(t, kcat(`{"amount":"secret"}`), "Delivery failed", "validate record")
	})
	t.Run("Java", func(t *testing.T) {
		java := real.Java(t, "3.9.1", "kafka.tools.ConsoleProducer", "--bootstrap-server", c.Addresses(2), "--topic", "hooks", "--sync",
			"--producer.config", fixture.PropertiesFile(t, "security.protocol=SASL_SSL", "ssl.truststore.type=PEM", "ssl.truststore.location="+ca,
				"sasl.mechanism=SCRAM-SHA-512", fmt.Sprintf(
					`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password=%q;`, c.Password)))
		fixture.Contains(t, outputOf(t, java, "{\"amount\":5}\n{\"amount\":true}\n"), "InvalidRecordException", "/amount")
	})
	t.Run("produce", func(t *testing.T) {
		fixture.Lacks(t, outputOf(t, c.Command("produce hooks"), `{"amount":6}`), "Warning")
		output := outputOf(t, c.Command("produce hooks"), `{"amount":0.5}`)
		fixture.Contains(t, output, "Line 1 failed: The value does not match its schema", "/amount")
		fixture.Lacks(t, output, "needs a key")
	})

	stored := c.Run("consume hooks --max-messages 6")
	fixture.Equal(t, strings.Fields(stored), `{"amount":1}`, `{"amount":2}`, `{"amount":3}`, `{"amount":4}`, `{"amount":5}`, `{"amount":6}`)
	for _, command := range []string{"clients --failing", "why --topic hooks"} {
		fixture.Lacks(t, c.Succeeds(command, "kcat", "the value does not match its schema"), "secret")
	}
}

//problem:causes schema-validation-off needs a topic whose configs were stored by another broker
func TestStoredConfigsTakeEffectOnlyOnceValidationIsTurnedOn(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.CreateTopic("imported", 1)
	c.CreateTopic("plain", 1)
	c.Fails("configs set --topic imported "+validatesValues, "barnabas "+enableValidation)
	c.Fails("topics create new -c "+validatesValues, "barnabas "+enableValidation)

	// A topic of Confluent's has such configs. The broker serves no registry, and the cluster has no schemas.
	_, err := c.Session().Set(t.Context(), "/config/topics/imported", []byte(`{"version":1,"config":{"confluent.value.schema.validation":"true"}}`), -1)
	must(t, err)
	c.Run("configs set --topic imported retention.ms=-1")
	fixture.Contains(t, c.Await("status", "schema-validation-off"), "topic imported")
	c.Exits(0, "status")
	expectVerdict(t, c.User, "imported", "text", nil)

	fixture.Lacks(t, c.Succeeds(enableValidation, "take effect", "  imported"), "plain")
	c.AwaitGone("status", "schema-validation-off")
	expectVerdict(t, c.User, "imported", "\x00\x00\x00\x00\x01", kerr.InvalidRecord)
	expectVerdict(t, c.User, "plain", "text", nil)

	c.Fails("topics create "+wire.SchemasTopic+" -c "+validatesValues, "cannot validate schemas")
	c.Fails("configs set --topic imported errors.deadletterqueue.group.enable=true", "dead-letter topic cannot validate")

	c.Run("configs set --topic imported schema.validation.action=warn")
	c.Eventually(func() error { return verdictOn(c.User, "imported", "text") })
	c.Succeeds("clients --failing", "the value has no schema id")

	// The file's own defaults turn validation on, so the brokers cannot check its topics beforehand.
	other := fixture.Single(t)
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	must(t, os.WriteFile(file, []byte(c.Run("export")), 0o600))
	other.Run("apply -f " + file)
	other.Succeeds("configs describe --topic imported", validatesValues, "schema.validation.action=warn")
}

func TestWhyGivesNoFalseAllClearForATopicThatWarns(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	warns := []string{validatesValues, "schema.validation.action=warn"}

	t.Run("a user has few rights", func(t *testing.T) {
		u := c.In(t)
		const password = "correct-horse-battery"
		file := filepath.Join(t.TempDir(), "password")
		must(t, os.WriteFile(file, []byte(password), 0o600))
		u.CreateTopic("orders", 1, warns...)
		u.Run("users create watcher --password-file " + file)
		u.Run("acls add --allow-principal User:watcher --operation describe --cluster")
		u.Run("acls add --allow-principal User:watcher --operation describe --topic orders")

		u.Send(u.Client(kgo.ClientID("shop")), "orders", 0, "k=stray")
		watcher := c.Login("watcher", password).In(t)
		watcher.Await("why --topic orders", "waits for nothing")
		fixture.Lacks(t, u.Run("clients --failing"), "was denied DescribeConfigs")

		// Whoever has turned validation on may read the topic's configs.
		u.Run("acls add --allow-principal User:watcher --operation alterconfigs --topic orders")
		watcher.Await("why --topic orders", "The topic validates schemas", "DescribeConfigs")
		u.Run("acls add --allow-principal User:watcher --operation describeconfigs --cluster")
		watcher.Await("why --topic orders", "shop", "the value has no schema id")
	})

	t.Run("a client fails on more topics than a broker keeps", func(t *testing.T) {
		u := c.In(t)
		gateway := u.Client(kgo.ClientID("gateway"))
		for i := range clients.MaxFailures + 1 {
			u.CreateTopic(fmt.Sprint("events", i), 1, warns...)
			u.Send(gateway, fmt.Sprint("events", i), 0, "k=stray")
		}
		u.Send(u.Client(kgo.ClientID("quiet")), "events0", 0, "k=stray")
		named, _, hasDoubt := strings.Cut(u.Run("why --topic events0"), "perhaps on this one too")
		if !hasDoubt || !strings.Contains(named, "quiet") {
			t.Errorf("why printed %q first, want the client quiet and then the doubt about gateway", named)
		}
		fixture.Lacks(t, u.Succeeds("why --topic events1", "gateway", "the value has no schema id"), "perhaps")
	})

	t.Run("a batch is stored without a check", func(t *testing.T) {
		u := c.In(t)
		file := filepath.Join(t.TempDir(), "hook.json")
		must(t, os.WriteFile(file, []byte(hookSchema), 0o600))
		u.Run("schemas register hooks-value -f " + file)
		u.CreateTopic("hooks", 1, warns...)
		u.Run("configs set --broker-defaults schema.registry.guard.enable=false")
		u.Await("topics delete "+wire.SchemasTopic+" --yes", "Deleted")
		u.Await("status", "schemas-lost")

		u.Send(u.Client(kgo.ClientID("unchecked")), "hooks", 0, "k=\x00\x00\x00\x00\x63")
		u.Await("why --topic hooks", "unchecked", "stored without a check")
	})
}

// Java's producer splits such a batch and sends it again, while its next one is already in flight.
func TestANewProducersNextBatchDoesNotOvertakeOneThatIsTooLargeToValidate(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "schema.validation.enable=true")
	c.CreateTopic("orders", 1, validatesValues, "schema.validation.level=payload")
	c.Eventually(func() error {
		if err := verdictOn(c.User, "orders", "text"); err != kerr.InvalidRecord {
			return fmt.Errorf("a record without a schema: error = %v, want %v", err, kerr.InvalidRecord)
		}
		return nil
	})

	// A null value always passes, so only the size of the key matters.
	for _, step := range []struct {
		sequence int32
		keyBytes int
		want     wire.Code
	}{
		{0, 9 << 20, wire.MessageTooLarge},
		{1, 1, wire.OutOfOrderSequenceNumber},
		{0, 1, wire.None},
		{1, 1, wire.None},
	} {
		builder := batches.NewBuilder(batches.BatchOptions{
			LeaderEpoch: batches.NoLeaderEpoch, Codec: batches.Zstd, Producer: &batches.Producer{ID: 1000, Sequence: step.sequence},
		})
		builder.Append(time.Now().UnixMilli(), make([]byte, step.keyBytes), nil)
		batch, err := builder.Build()
		must(t, err)

		response := raw.Ask[*kmsg.ProduceResponse](t, c.Bootstrap, raw.ProduceRequest(9, -1, "orders", 0, batch))
		if got := wire.Code(response.Topics[0].Partitions[0].ErrorCode); got != step.want {
			t.Fatalf("sequence %d with a key of %d bytes: error = %v, want %v", step.sequence, step.keyBytes, got, step.want)
		}
	}
}

func TestALinkAndARestoreCarryValidationOrSayWhatIsMissing(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	source := fixture.Start(t, 1, fixture.WithRegistry(), backedUp(root), fixture.With("schema.validation.enable=true"))
	source.Run("topics create orders -c schema.validation.action=warn -c " + validatesValues)
	source.Produce("orders", "k=older than the schema")
	source.Run("configs set --topic orders schema.validation.action=reject")
	source.Run("backup now")
	restore := "restore --topic orders --from " +
		fixture.PropertiesFile(t, "backup.storage.root="+root, "backup.encryption.secret=a secret of the tests")

	// With validation off, the target still gets the topic.
	target := fixture.Single(t)
	target.Succeeds(restore+" --as unchecked", "lose their configs of schema validation", "unchecked")
	target.Run("mirror create --name data --topics orders --source " + source.Bootstrap)
	target.Await("mirror status", "confluent.value.schema.validation", "schema.validation.enable=true")

	target.Run(enableValidation)
	target.Succeeds(restore+" --as checked", "validate schemas that the restore does not bring", "checked")
	target.Await("mirror status", "it rejects the records whose schemas this cluster lacks")
	target.Succeeds("configs describe --topic orders", validatesValues)
	for _, topic := range []string{"orders", "checked"} {
		target.Succeeds("consume "+topic+" --max-messages 1", "older than the schema")
	}

	// The mirrored registry gives verdicts while its link runs.
	registryOf(t, source).run(`POST /subjects/orders-value/versions {"schema":<a>} => {"id":1}`)
	target.Run("mirror create --name schemas --topics _schemas --source " + source.Bootstrap)
	target.AwaitGone("mirror status --name data", "it rejects the records")
	target.Run("mirror promote --name data")
	expectVerdict(t, target.User, "orders", "\x00\x00\x00\x00\x01\x02", nil)
	expectVerdict(t, target.User, "orders", "\x00\x00\x00\x00\x02\x02", kerr.InvalidRecord)

	// A paused link gives none, and a producer that then retries shows no reason.
	target.Run("mirror pause --name schemas")
	producer := target.Client(kgo.ClientID("waiting"))
	defer producer.Close()
	target.Eventually(func() error {
		producer.Produce(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("\x00\x00\x00\x00\x02\x02")}, nil)
		if why := target.Run("why --topic orders"); !strings.Contains(why, "had to retry records for topic orders") {
			return fmt.Errorf("why names no client that retries:\n%s", why)
		}
		return nil
	})
	target.Succeeds("clients --failing", "waiting", "could not be validated")
}

//tier:release starts Kafka
func TestAKafkaBrokerWithoutValidationIsNamed(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 1, fixture.With("schema.validation.enable=true"))
	third := c.Add(3)
	c.BootstrapFrom(c.Node(1))
	c.AwaitLiveBrokers(2)
	c.Run("topics create orders --replica-assignment 1 -c " + validatesValues)
	c.Run("topics create alone --replica-assignment 3 -c " + validatesValues)

	third.Stop()
	c.AddKafka(3, "3.9.1", fixture.InDir(third.Dir))
	c.Await("status", "schema-validation-off", "brokers [3] run Kafka")
	c.Await("status", "topic alone asks for schema validation")

	// A command would ask any broker, and Kafka rejects the change in its own words.
	stricter := configs.Change{Set: map[string]string{"schema.validation.level": "payload"}}
	err := configs.Alter(c.Context(), c.Client().SeedBrokers()[0], configs.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: "orders"}, stricter, false)
	fixture.Contains(t, fmt.Sprint(err), "Brokers [3] would store any record")
	c.Via(c.Node(1)).Run("configs set --topic orders confluent.value.schema.validation=false")

	for _, topic := range []string{"orders", "alone"} {
		c.Via(c.Node(1)).Run("configs alter --topic " + topic + " --delete-config confluent.value.schema.validation")
	}
	c.AwaitGone("status", "schema-validation-off")
}

//go:build interop

package registry

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const validatesJSON = " " + validatesValues + " schema.validation.level=json"

func schemaFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "schema.json")
	must(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

//problem:causes schema-unusable needs a registry and a topic that validates
func TestAnUnusableSchemaIsRejectedWhereItMattersAndNamedOtherwise(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry(), fixture.With("schema.validation.enable=true"))
	unusable, corrected := schemaFile(t, `{"type":"string","pattern":"("}`), schemaFile(t, `{"type":"string","deprecated":"use id"}`)

	c.Succeeds("topics create checked -c schema.validation.level=json -c "+validatesValues, "subject checked-value has no schema")
	for _, action := range []string{"check", "register"} {
		c.Fails("schemas "+action+" checked-value -f "+unusable, "topic checked checks payloads", `pattern "("`)
		c.Succeeds("schemas "+action+" checked-key -f "+unusable, "Warning: brokers cannot validate payloads")
		c.Succeeds("schemas "+action+" hooks-value -f "+unusable, "Warning: brokers cannot validate payloads")
	}

	c.CreateTopic("hooks", 1)
	c.Succeeds("configs set --topic hooks"+validatesJSON, "cannot use the latest schema of subject hooks-value")
	fixture.Contains(t, c.Await("status", "schema-unusable"), "version 1 of subject hooks-value cannot be used")
	c.Exits(2, "status")

	// The record waits for the correction, and its sender is not blamed.
	stored := make(chan error, 1)
	c.Client(kgo.ClientID("shop")).Produce(t.Context(), &kgo.Record{Topic: "hooks", Value: []byte(`"a"`)}, func(_ *kgo.Record, err error) { stored <- err })
	why := c.Await("why --topic hooks", "had to retry records")
	fixture.Contains(t, why, "shop", `pattern "("`)
	fixture.Lacks(t, why, "do not fit")

	fixture.Lacks(t, c.Succeeds("schemas register hooks-value -f "+corrected), "Warning")
	must(t, <-stored)
	c.AwaitGone("status", "schema-unusable")
	expectVerdict(t, c.User, "hooks", `1`, kerr.InvalidRecord)

	c.CreateTopic("mixed", 1, validatesValues, "schema.validation.level=payload",
		"confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.TopicRecordNameStrategy")
	titled := schemaFile(t, `{"title":"Paid","pattern":"("}`)
	c.Fails("schemas register mixed-Paid -f "+titled, "topic mixed checks payloads")
	c.Succeeds("schemas register checked-Paid -f "+titled, "Warning: brokers cannot validate payloads")

	// An import is never rejected.
	registryOf(t, c).run(`
		PUT /mode/checked-value {"mode":"IMPORT"} => {}
		POST /subjects/checked-value/versions {"id":70,"schemaType":"JSON","schema":` + quote(`{"pattern":"["}`) + `} => {"id":70}`)
}

func TestADeferredBatchThatIsStoredWithoutACheckHoldsNoOtherBack(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry(), fixture.With("schema.validation.enable=true"))
	c.Run("schemas register hooks-value -f " + schemaFile(t, `{"type":"string","pattern":"("}`))
	c.CreateTopic("hooks", 1, strings.Fields(validatesJSON)...)

	producer := c.Client(kgo.ClientID("shop"), kgo.MetadataMinAge(100*time.Millisecond))
	stored := make(chan error, 1)
	producer.Produce(t.Context(), &kgo.Record{Topic: "hooks", Value: []byte(`"a"`)}, func(_ *kgo.Record, err error) { stored <- err })
	c.Await("why --topic hooks", "had to retry records")
	c.Run("configs set --topic hooks confluent.value.schema.validation=false")
	must(t, <-stored)

	c.Run("schemas register hooks-value -f " + schemaFile(t, `{"type":"string"}`))
	c.Run("configs set --topic hooks " + validatesValues)
	expectVerdict(t, c.User, "hooks", `1`, kerr.InvalidRecord)

	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second) // half of the time for which a deferral is kept
	defer cancel()
	must(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "hooks", Value: []byte(`"a"`)}).FirstErr())
}

//tier:release runs a cluster for a rarer case of a command
func TestApplyWarnsOfAMissingSchemaUnlessItRegistersOne(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry(), fixture.With("schema.validation.enable=true"))
	c.CreateTopic("changed", 1, validatesValues)
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	must(t, os.WriteFile(file, []byte(`
topics:
  - {name: bare, partitions: 1, config: {confluent.value.schema.validation: true}}
  - {name: changed, partitions: 1, config: {schema.validation.level: payload}}
  - {name: whole, partitions: 1, config: {confluent.value.schema.validation: true}}
schemas:
  - {subject: whole-value, schema: '"string"'}
`), 0o600))

	for _, option := range []string{" --dry-run", ""} {
		output := c.Succeeds("apply "+file+option, "subject bare-value has no schema", "subject changed-value has no schema")
		fixture.Lacks(t, output, "whole-value has no schema")
	}
	fixture.Lacks(t, c.Succeeds("apply "+file), "Warning")
}

//tier:release runs a cluster for a rarer case of a command
func TestInvalidLinesAreNamedAmongMany(t *testing.T) {
	t.Parallel()
	proxy := "127.0.0.1:" + real.FreePort(t)
	c := fixture.Start(t, 1, fixture.WithRegistry(), fixture.With("schema.validation.enable=true", "rest.listen="+proxy))
	for _, topic := range []string{"hooks", "lines"} {
		c.Run("schemas register " + topic + "-value -f " + schemaFile(t, hookSchema))
		c.CreateTopic(topic, 3, strings.Fields(validatesJSON)...)
	}
	lines := func(count int, prefix string, isInvalid func(line int) bool) string {
		var text strings.Builder
		for line := 1; line <= count; line++ {
			amount := fmt.Sprint(line)
			if isInvalid(line) {
				amount += ".5"
			}
			fmt.Fprintf(&text, "%s{\"amount\":%s}\n", strings.ReplaceAll(prefix, "N", fmt.Sprint(line)), amount)
		}
		return text.String()
	}

	t.Run("produce", func(t *testing.T) {
		isInvalid := func(line int) bool { return line == 15_000 }
		const want = "Line 15000 failed: The value does not match its schema: /amount: 15000.5 fails type"
		fixture.Contains(t, outputOf(t, c.Command("produce lines"), lines(20_000, "", isInvalid)), want)
		fixture.Contains(t, outputOf(t, c.Command("produce lines --property parse.key=true"), lines(20_000, "N\t", isInvalid)), want)

		fixture.Contains(t, outputOf(t, c.Command("produce lines --output json"), "\n"+lines(2, "", isInvalid)+"\n"), `"produced":2`)
		fixture.Contains(t, outputOf(t, c.Command("produce lines"), "\n"), "line 1 is blank")
	})

	t.Run("the proxy", func(t *testing.T) {
		body := lines(4000, "", func(line int) bool { return line%20 == 0 })
		response, err := http.Post("http://"+proxy+"/topics/hooks/lines", "text/plain", strings.NewReader(body))
		must(t, err)
		response.Body.Close()

		ends, err := c.Admin().ListEndOffsets(t.Context(), "hooks")
		must(t, err)
		var stored int64
		for _, end := range ends["hooks"] {
			stored += end.Offset
		}
		if response.StatusCode != http.StatusUnprocessableEntity || stored != 3800 {
			t.Errorf("status %d with %d records stored, want 422 with 3800", response.StatusCode, stored)
		}
	})
}

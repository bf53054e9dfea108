//go:build interop

package compat

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Format version 12 added the configs of schema validation, and its code in warnings.silenced.
func TestReleasedValidationStillApplies(t *testing.T) {
	eachSince(t, real.Release0_12, releasedValidationStillApplies)
}

func releasedValidationStillApplies(t *testing.T, r release) {
	const schema = `{"type": "object", "required": ["amount"], "properties": {"amount": {"type": "integer"}}}`
	schemaFile := filepath.Join(t.TempDir(), "payment.json")
	must(t, os.WriteFile(schemaFile, []byte(schema), 0o600))

	c := fixture.Start(t, 1, fixture.OfRelease(r.commit), fixture.WithRegistry())
	c.Run("configs set --broker-defaults schema.validation.enable=true warnings.silenced=topic-single-copy:payments,schema-validation-off:payments")
	c.CreateTopic("payments", 1)
	c.Run("schemas register payments-value -f " + schemaFile)
	c.Await("configs set --topic payments confluent.value.schema.validation=true schema.validation.level=json", "Completed")

	for _, binary := range r.restarts(t) {
		c.Roll(binary)
		client := c.Client()
		for value, want := range map[string]error{`{"amount": 10}`: nil, `{"amount": "ten"}`: kerr.InvalidRecord} {
			err := client.ProduceSync(c.Context(), &kgo.Record{Topic: "payments", Value: []byte(value)}).FirstErr()
			if !errors.Is(err, want) {
				t.Errorf("producing %s: error = %v, want %v", value, err, want)
			}
		}
		client.Close()
		c.Await("configs describe --broker-defaults", "warnings.silenced=topic-single-copy:payments,schema-validation-off:payments")
	}
}

package spec

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"barnabas/internal/schema"
	"barnabas/test/support/testseed"
)

func TestADeclaredNumberEqualsWhatBrokersDescribe(t *testing.T) {
	const ratio = "min.cleanable.dirty.ratio"
	for _, c := range []struct{ key, declared, described string }{
		{ratio, ".01", "0.01"},
		{ratio, "+.5e-3", "5.0E-4"},
		{ratio, "1.", "1.0"},
		{ratio, "0.5d", "0.5"},
		{ratio, "0.33333333333333333333", "0.3333333333333333"},
		{"log.cleaner.io.max.bytes.per.second", "1.7976931348623157e308", "1.7976931348623157E308"},
		{"producer_byte_rate", "9223372036854775807", "9223372036854775808"},
		{"retention.ms", ".5e3", "500"},
		{"retention.ms", "9223372036854775806", "9223372036854775806"},
	} {
		sent := Normalize(c.key, c.declared)
		if !SameValue(c.key, sent, c.described) || SameValue(c.key, sent, "0.25") {
			t.Errorf("%+v is sent as %s", c, sent)
		}
	}
}

func TestAnyTextIsReadAsItWasWritten(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	parts := []string{"a", " ", "\n", "\t", "\r", "#", ": ", "- ", "'", `"`, `\`, "*", "null", "<<", "1e3", "é", "\u2028", "😀"}
	for range 1000 {
		text := ""
		for range 1 + r.IntN(4) {
			text += parts[r.IntN(len(parts))]
		}
		s := &Spec{Groups: []Group{{Name: text}}, Schemas: []*Schema{{Subject: text, Format: schema.Avro, Text: text}}}
		asJSON, err := json.Marshal(Document(s))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range []string{written(t, s), string(asJSON)} {
			again, err := load(file)
			if err != nil || again.Groups[0].Name != text || again.Schemas[0].Text != text {
				t.Fatalf("%q was read back as %+v, %v; want it unchanged as group name and schema. File:\n%s", text, again, err, file)
			}
		}
	}
}

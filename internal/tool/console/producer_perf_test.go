package console

import "testing"

func TestProducerPerfHasTheJavaProducersDefaults(t *testing.T) {
	for _, test := range []struct {
		name, value       string
		size              int
		idempotent, batch string
	}{
		{"acks", "all", 100, "true", "16384"},
		{"acks", "1", 100, "false", "16384"},
		{"request.required.acks", "0", 100, "false", "16384"},
		{"retries", "0", 100, "false", "16384"},
		{"max.in.flight.requests.per.connection", "6", 100, "false", "16384"},
		{"enable.idempotence", "false", 20000, "false", "20512"},
		{"batch.size", "1000", 100, "true", "1000"},
	} {
		props := map[string]string{test.name: test.value}
		addJavaDefaults(props, test.size)
		if props["enable.idempotence"] != test.idempotent || props["batch.size"] != test.batch || props[test.name] != test.value {
			t.Errorf("%s=%s: properties = %v, want it kept, with enable.idempotence=%s and batch.size=%s", test.name, test.value, props, test.idempotent, test.batch)
		}
	}
}

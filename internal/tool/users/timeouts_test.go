package users

import (
	"maps"
	"strconv"
	"testing"
)

// The defaults, in milliseconds, of the settings that our timeouts interact with.
var (
	javaDefaults       = map[string]int{"reconnect.backoff.max.ms": 1000, "fetch.max.wait.ms": 500, "delivery.timeout.ms": 120000}
	librdkafkaDefaults = map[string]int{"reconnect.backoff.max.ms": 10000, "fetch.wait.max.ms": 500, "message.timeout.ms": 300000}
)

func TestTheTimeoutsFitTheOtherDefaultsOfEachClient(t *testing.T) {
	for _, client := range []struct {
		name                         string
		defaults                     map[string]int
		ours                         map[string]string
		request, fetchWait, delivery string
	}{
		{"Java", javaDefaults, javaTimeouts, "request.timeout.ms", "fetch.max.wait.ms", "delivery.timeout.ms"},
		{"librdkafka's producer", librdkafkaDefaults, librdkafkaProducer, "socket.timeout.ms", "fetch.wait.max.ms", "message.timeout.ms"},
		{"librdkafka's consumer", librdkafkaDefaults, librdkafkaConsumer, "socket.timeout.ms", "fetch.wait.max.ms", "message.timeout.ms"},
	} {
		ms := maps.Clone(client.defaults)
		for name, text := range client.ours {
			if value, err := strconv.Atoi(text); err == nil {
				ms[name] = value
			}
		}

		request := ms[client.request]
		reconnection := ms["reconnect.backoff.max.ms"] + ms["socket.connection.setup.timeout.ms"]
		if request <= reconnection {
			t.Errorf("%s: %s = %d, want more than the %d of a backoff and a login", client.name, client.request, request, reconnection)
		}
		if least := ms[client.fetchWait] + 1000; request < least {
			t.Errorf("%s: %s = %d, want at least %d for a fetch", client.name, client.request, request, least)
		}
		if attempts := ms[client.delivery] / (request + reconnection); attempts < 3 {
			t.Errorf("%s: attempts within %s = %d, want at least 3", client.name, client.delivery, attempts)
		}
	}
}

package users

import (
	"strings"
	"testing"
)

func TestOnlyAnOutsideListenerWithTheSameProtocolIsHandedOut(t *testing.T) {
	for _, c := range []struct{ advertised, protocols, want string }{
		{"CLIENT://a:9092, external://[::1]:443", "CLIENT:SASL_SSL, EXTERNAL:SASL_SSL", "[::1]:443"},
		{"CLIENT://a:9092", "CLIENT:SASL_SSL", "restart it"},
		{"CLIENT://a:9092,EXTERNAL://:9095", "CLIENT:SASL_SSL,EXTERNAL:SASL_SSL", "advertises no host"},
		{"CLIENT://a:9092,EXTERNAL://x:443", "CLIENT:SASL_SSL,EXTERNAL:SSL", "uses SSL, but"},
	} {
		got, err := externalAddressIn(map[string]string{advertisedKey: c.advertised, protocolsKey: c.protocols}, "sasl_ssl")
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("external address of %s with %s = %q, want %q", c.advertised, c.protocols, got, c.want)
		}
	}
}

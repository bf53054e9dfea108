package console

import "testing"

func TestTheDefaultDeliveryTimeoutYieldsToTheSettings(t *testing.T) {
	for _, tc := range []struct {
		name, value string
		want        bool
	}{
		{"retries", "3", true},
		{"retries", "0", true},
		{"delivery.timeout.ms", "5000", false},
		// Package client derives a longer timeout from these, or none.
		{"retries", "2147483647", false},
		{"request.timeout.ms", "30000", false},
		{"retry.backoff.ms", "60000", false},
		{"linger.ms", "300000", false},
	} {
		props := map[string]string{"retries": "3", "request.timeout.ms": "1500", "retry.backoff.ms": "100", "linger.ms": "1000"}
		props[tc.name] = tc.value
		if got := needsDefaultDeliveryTimeout(props); got != tc.want {
			t.Errorf("with %s=%s: got %t, want %t", tc.name, tc.value, got, tc.want)
		}
	}
}

package loopback

import "testing"

func TestOnlyLocalhostAndLoopbackAddressesCount(t *testing.T) {
	for host, want := range map[string]bool{
		"localhost":         true,
		"127.0.0.1":         true,
		"127.8.9.10":        true,
		"::1":               true,
		"::ffff:127.0.0.1":  true,
		"":                  false,
		"0.0.0.0":           false,
		"::":                false,
		"192.0.2.1":         false,
		"fe80::1%lo":        false,
		"localhost.example": false,
		"127.0.0.1.example": false,
		"127.0.0.1:9092":    false,
	} {
		if got := IsHost(host); got != want {
			t.Errorf("IsHost(%q) = %t, want %t", host, got, want)
		}
		if got := IsHostInAnyZone(host); got != want {
			t.Errorf("IsHostInAnyZone(%q) = %t, want %t", host, got, want)
		}
	}
}

func TestAZoneIsAcceptedOnlyOnRequest(t *testing.T) {
	if IsHost("::1%lo") {
		t.Error("IsHost accepts a zone")
	}
	if !IsHostInAnyZone("::1%lo") {
		t.Error("IsHostInAnyZone rejects a zone")
	}
}

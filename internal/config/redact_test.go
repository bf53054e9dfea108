package config

import "testing"

func TestAURLIsShownOnlyWithoutCredentialsOrAQuery(t *testing.T) {
	for url, want := range map[string]bool{
		"https://login.example/keys":              true,
		"https://alice:secret@login.example/keys": false,
		"https://alice:sec/ret@login.example":     false,
		"https://login.example/keys?token=secret": false,
	} {
		if got := IsSafeToShow("sasl.oauthbearer.jwks.endpoint.url", url); got != want {
			t.Errorf("%s: safe to show = %t, want %t", url, got, want)
		}
	}
}

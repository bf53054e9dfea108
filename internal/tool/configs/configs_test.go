package configs

import (
	"strings"
	"testing"
)

func TestConfigsAreCutOutsideOfBrackets(t *testing.T) {
	got, err := parseConfigs("a=1, b=[x,y] ,c=")
	if err != nil || got["a"] != "1" || got["b"] != "x,y" || got["c"] != "" || len(got) != 3 {
		t.Errorf("parsed configs = %q, %v; want a=1, b=x,y and an empty c", got, err)
	}
	if _, err := parseConfigs("a"); err == nil || !strings.Contains(err.Error(), "name=value") {
		t.Errorf(`config without a value: error = %v, want "name=value"`, err)
	}
}

func TestAPreviewHidesSecrets(t *testing.T) {
	for arg, want := range map[string]string{
		"retention.ms=1": "retention.ms=1",
		"SCRAM-SHA-256=[iterations=8192,password=s3cret]":       "SCRAM-SHA-256=[hidden]",
		"--add-config=a=1,listener.name.a.ssl.key.password=s,3": "--add-config=a=1,listener.name.a.ssl.key.password=[hidden]",
		"listener.name.a.ssl.keystore.key=-----BEGIN\ns3cret":   "listener.name.a.ssl.keystore.key=[hidden]",
		`listener.name.a.plain.sasl.jaas.config=M user_a="s";`:  "listener.name.a.plain.sasl.jaas.config=[hidden]",
	} {
		if got := withoutSecret(arg); got != want {
			t.Errorf("previewed argument = %q, want %q", got, want)
		}
	}
}

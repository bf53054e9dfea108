package admin

import (
	"strings"
	"testing"
	"time"
)

func TestConfigsAreCutOutsideOfBrackets(t *testing.T) {
	got, err := parseConfigs("a=1, b=[x,y] ,c=")
	if err != nil || got["a"] != "1" || got["b"] != "x,y" || got["c"] != "" || len(got) != 3 {
		t.Error(got, err)
	}
	if _, err := parseConfigs("a"); err == nil {
		t.Error("a key without value")
	}
}

func TestFailedConfigCommandHidesSecrets(t *testing.T) {
	for arg, want := range map[string]string{
		"retention.ms=1": "retention.ms=1",
		"SCRAM-SHA-256=[iterations=8192,password=s3cret]":       "SCRAM-SHA-256=[hidden]",
		"--add-config=a=1,listener.name.a.ssl.key.password=s,3": "--add-config=a=1,listener.name.a.ssl.key.password=[hidden]",
		"listener.name.a.ssl.keystore.key=-----BEGIN\ns3cret":   "listener.name.a.ssl.keystore.key=[hidden]",
		`listener.name.a.plain.sasl.jaas.config=M user_a="s";`:  "listener.name.a.plain.sasl.jaas.config=[hidden]",
	} {
		if got := withoutSecrets([]string{"--alter", arg}); got != "--alter "+want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTimesOfResets(t *testing.T) {
	now := time.UnixMilli(1_700_000_000_000)
	for args, want := range map[string]int64{
		"--by-duration PT1H":                          1_700_000_000_000 - 3600_000,
		"--by-duration P1DT1M1.5S":                    1_700_000_000_000 - 86_400_000 - 61_500,
		"--to-datetime 2020-01-01T00:00:00.000":       1_577_836_800_000,
		"--to-datetime 2020-01-01T00:00:00.000+01:00": 1_577_836_800_000 - 3600_000,
	} {
		a, err := ConsumerGroupsCommand().Parse(strings.Fields(args))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := resetTime(a, now); err != nil || got != want {
			t.Errorf("%s: %d, %v; want %d", args, got, err, want)
		}
	}
	a, err := ConsumerGroupsCommand().Parse([]string{"--by-duration", "1H"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := resetTime(a, now); err == nil {
		t.Error("1H is a duration")
	}
}

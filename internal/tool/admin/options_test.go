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

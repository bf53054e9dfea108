package main

import (
	"strings"
	"testing"
)

func TestCommandLinesOfRpkAndKcatAreTranslated(t *testing.T) {
	for line, want := range map[string]string{
		"topic produce orders -k k1 -H h:v":        "produce orders -k k1 -H h:v",
		"topic consume orders -n 1":                "consume orders -n 1",
		"registry schema create s --schema o.avsc": "schemas create s --schema o.avsc",
		"-P -t orders -K: -H h=v":                  "produce -t orders -K: -H h=v",
		"-b h:1 -t orders -C":                      "consume -b h:1 -t orders",
		"-L":                                       "topics describe",
		"-L -b h:1 -t orders":                      "topics describe -b h:1 --topic orders",

		"": "", "--help": "", "topics": "", "topics create produce": "", "topics consume --describe": "",
		"-b h:1 consume orders --where -C": "", "registry schema delete s": "",
	} {
		if got := strings.Join(translateForeign(strings.Fields(line)), " "); got != want {
			t.Errorf("%q becomes %q, want %q", line, got, want)
		}
	}
}

package main

import (
	"os"
	"slices"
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
		got := ""
		if translated := translateForeign(strings.Fields(line)); translated != nil {
			got = strings.Join(translated.args, " ")
		}
		if got != want {
			t.Errorf("%q becomes %q, want %q", line, got, want)
		}
	}
}

// explanation returns the warnings about a line, and the error of parsing it.
func explanation(line string) string {
	translated := translateForeign(strings.Fields(line))
	c, said := translated.explain()
	if _, err := c.Parse(translated.args[1:]); err != nil {
		said = append(said, err.Error())
	}
	return strings.Join(said, "\n")
}

func TestAForeignOptionThatDiffersGetsOurForm(t *testing.T) {
	for line, want := range map[string]string{
		"-P -t t -K:":          "CRC-32",
		"-k a -P -t t":         "CRC-32",
		`-P -t t -p 0 -K\x01`:  "character itself",
		"-P -t t -H a:b":       "null value",
		"-P -t t -m 5":         "There is no option -m. It has no equivalent",
		"-C -t t":              "add --follow",
		"-C -t t -o beginning": "start at the beginning",
		"-C -t t -e -o-5":      "--last COUNT",
		"-C -t t -c5":          "There is no option -c5. To stop after some records, use -n",
		"-C -t t -Xa=b":        "--command-config",
		"-C -t t -K:":          "print.key=true",
		"-L -t a.b":            "without -t",

		"topic consume t --offset 3 -n 5":             "use --offset 3- ",
		"topic consume t --offset=end":                "--last 0 --follow",
		"topic consume t -o 2:5":                      "FIRST-LAST",
		"topic consume t -f %v":                       "-f is --follow",
		"topic consume t --tail 1":                    "Use --last",
		"topic produce t --format %k":                 "-K SEPARATOR",
		"registry schema create s --references a:b:1": "NAME=SUBJECT:VERSION",
	} {
		if got := explanation(line); !strings.Contains(got, want) {
			t.Errorf("%q says %q, want %q", line, got, want)
		}
	}
}

func TestAForeignLineThatMeansTheSameGetsNoWarning(t *testing.T) {
	for _, line := range []string{
		"-P -t t -H a=b", "-P -t t -K: -p 0", "-C -t t --follow -o json", "-C -t t -n 1 --where -v", "-C -h", "-L -t t",
		"topic consume t --offset 3- -n 5 -b h:1", "topic produce t -k a -H h:v", "topic produce t -file f", "registry schema create s --schema s.avsc",
	} {
		if got := explanation(line); got != "" {
			t.Errorf("%q says %q, want nothing", line, got)
		}
	}
}

func TestTheReferenceHasEachForeignOption(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/kcat-rpk.md")
	if err != nil {
		t.Fatal(err)
	}

	for heading, differences := range map[string][]difference{
		"kcat in any mode": kcatCommon, "kcat -P": kcatProduce, "kcat -C": kcatConsume, "kcat -L": kcatList,
		"rpk in any command": rpkCommon, "rpk topic produce": rpkProduce, "rpk topic consume": rpkConsume, "rpk registry schema create": rpkCreateSchema,
	} {
		_, section, _ := strings.Cut(string(page), "## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		words := strings.Fields(strings.ReplaceAll(section, "`", " "))
		for _, d := range differences {
			for option := range strings.FieldsSeq(d.options) {
				if !slices.Contains(words, option) {
					t.Errorf("the section %q lacks %s, want a row for it", heading, option)
				}
			}
		}
	}
}

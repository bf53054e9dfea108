package group

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"barnabas/internal/java/textfile"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/input"
	"barnabas/test/support/fixture"
)

func TestTimesOfResets(t *testing.T) {
	const now, newYear, rejected = 1_700_000_000_000, 1_577_836_800_000, 0
	for _, c := range []struct {
		args     string
		want     int64
		inScript bool
	}{
		{"--by-duration PT1H", now - 3600_000, true},
		{"--by-duration P1DT1M1.5S", now - 86_400_000 - 61_500, true},
		{"--by-duration 90m", now - 5400_000, false},
		{"--by-duration 90", rejected, false},
		{"--by-duration 1H", rejected, false},
		{"--to-datetime 2020-01-01T00:00:00.000", newYear, true},
		{"--to-datetime 2020-01-01T00:00:00.000+01:00", newYear - 3600_000, true},
		{"--to-datetime 2020-01-01T00:00:00Z", newYear, false},
		{"--to-datetime 2020-01-01", newYear, false},
		{"--to-datetime 90m", now - 5400_000, false},
	} {
		a, err := ConsumerGroupsCommand().Parse(strings.Fields(c.args))
		fixture.Check(t, err)
		for _, script := range []bool{false, true} {
			if script && !c.inScript {
				c.want = rejected
			}
			got, err := resetTime(&cli.Call{Args: a, Script: script}, time.UnixMilli(now))
			if got != c.want || (err != nil) != (c.want == rejected) {
				t.Errorf("%s, as a script %t: %d, %v; want %d", c.args, script, got, err, c.want)
			}
		}
	}
}

func writeInput(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "f")
	fixture.Check(t, os.WriteFile(file, []byte(text), 0o644))
	return file
}

func toUTF16(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func TestSavedFilesReadLikeCleanOnes(t *testing.T) {
	want := []reset{{"", "a", 0, 5}, {"", "b", 1, 6}}
	for _, text := range []string{
		"a,0,5\nb,1,6\n", "a,0,5,\n,,,\nb, 1, 6", "a;0;5\nb;1;6\n", "a\t0\t5\nb\t1\t6\n",
		"Topic,Partition,Offset\n\"a\" ,\"0\",\"5\"\nb,1,6\n", "TOPIC,PARTITION,NEW-OFFSET\na,0,5\nb,1,6\n",
	} {
		saved := []string{text, "\ufeff" + text, toUTF16(binary.LittleEndian, text), toUTF16(binary.BigEndian, text)}
		for _, end := range []string{"\r\n", "\r", " \t\n", "\n \n\n"} {
			saved = append(saved, strings.ReplaceAll(text, "\n", end))
		}
		for _, variant := range saved {
			rows, err := readResets(writeInput(t, variant), input.ReadCSV)
			if err != nil || !slices.EqualFunc(rows, want, func(row resetRow, r reset) bool { return row.reset == r }) {
				t.Errorf("rows of %q = %v, %v; want %v", variant, rows, err, want)
			}
		}
	}
}

func TestAmbiguousAndHugeFilesAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"a,0,5\n\na,1\n":                          `3: expected topic,partition,offset`,
		"group,topic,partition,lag\ng,a,0,5\n":    `1: the last column is "lag"`,
		"TOPIC;PARTITION;LOG-END-OFFSET\na;0;5\n": `1: the last column is "LOG-END-OFFSET"`,
		"topic,partition,timestamp\na,0,5\n":      `1: the last column is "timestamp"`,
		"a,,5\n":                                  `1: expected topic,partition,offset`,
		"a,0,1.2E+11\n":                           `1: "offset" must be an integer`,
		"topic,offset,partition\na,5,0\n":         `1: "partition" must be an integer`,
		"\n":                                      ` the file has no rows`,
	} {
		file := writeInput(t, text)
		if _, err := readResets(file, input.ReadCSV); err == nil || !strings.HasPrefix(err.Error(), file+":"+want) {
			t.Errorf("reading %q: error = %v, want the file's name and %q", text, err, want)
		}
	}
	file := writeInput(t, "")
	fixture.Check(t, os.Truncate(file, 1<<30))
	if _, err := readResets(file, input.ReadCSV); !errors.Is(err, textfile.ErrTooLarge) {
		t.Errorf("reading a file of 1 GiB: error = %v, want ErrTooLarge", err)
	}
}

func TestSavedStandardErrorIsRejectedWithTheAdviceToKeepItsRows(t *testing.T) {
	const rows = "orders,0,414\norders,1,398\n"
	for _, sentence := range []string{
		"The old offsets of group 'billing':\n",
		"To go back, save those rows as FILE and run: barnabas consumer-groups reset-offsets -b a:1,b:1\n",
		"Warning: group \"billing\" has no commit in 1 partition, where auto.offset.reset still decides.\n",
		"This moves group billing in 4 partitions of topics a, b, c, d. Are you sure? Type yes: \n",
	} {
		for _, text := range []string{sentence + rows, rows + sentence} {
			_, err := readResets(writeInput(t, text), input.ReadCSV)
			if want := "keep only the rows"; err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("error for %q = %v, want one with %q", text, err, want)
			}
		}
	}
}

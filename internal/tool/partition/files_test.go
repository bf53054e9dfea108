package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"barnabas/internal/java/textfile"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/input"
)

func writeInput(t testing.TB, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

func readInput(format, file string) (any, error) {
	c := &cli.Call{Err: io.Discard}
	switch format {
	case "plan":
		return readPlan(c, file)
	case "election":
		return readElection(c, file)
	case "offsets":
		return input.ReadOffsets(c, file)
	case "topics":
		return readTopicsToMove(c, file)
	}
	return cli.ReadProperties(file)
}

func toUTF16(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func TestSavedFilesReadLikeCleanOnes(t *testing.T) {
	for format, texts := range map[string][]string{
		"plan":     {"{\"version\":1,\n\"partitions\":[{\"topic\":\"a\",\"partition\":2,\"replicas\":[1,2]}]}\n", `{"version":"1","partitions":[{"Topic":"a","partition":"2","replicas":["1",2],"log_dirs":null,"comment":{}}]}`},
		"election": {"{\"partitions\":\n[{\"topic\":\"a\",\"partition\":2}]}\n"},
		"offsets":  {"{\"partitions\":\n[{\"topic\":\"a\",\"partition\":2,\"offset\":5}]}\n", `{"partitions":[{"topic":"a","partition":2,"offset":"5"}]}`},
		"topics":   {"{\"topics\":\n[{\"topic\":\"a\"}]}\n"},
		"client":   {"security.protocol=SSL\nclient.id=a\n"},
	} {
		want, err := readInput(format, writeInput(t, texts[0]))
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range texts {
			saved := []string{text, "\ufeff" + text, toUTF16(binary.LittleEndian, text), toUTF16(binary.BigEndian, text)}
			for _, end := range []string{"\r\n", "\r", " \t\n", "\n \n\n"} {
				saved = append(saved, strings.ReplaceAll(text, "\n", end))
			}
			for _, variant := range saved {
				if got, err := readInput(format, writeInput(t, variant)); err != nil || !reflect.DeepEqual(got, want) {
					t.Errorf("input read from %q = %v, %v; want %v", variant, got, err, want)
				}
			}
		}
	}
}

func TestAmbiguousFilesAreRejectedWithPositionAndCause(t *testing.T) {
	entry := func(fields string) string { return "{\"partitions\":[\n{\"topic\":\"a\"" + fields + "}]}" }
	for _, c := range []struct{ format, text, want string }{
		{"plan", entry(`,"partiton":2,"replicas":[1]`), `2:14: unknown field "partiton"; did you mean "partition"?`},
		{"plan", entry(`,"partition":2,"replicas":[1],"logdirs":["/a"]`), `2:43: unknown field "logdirs"`},
		{"plan", entry(`,"partition":2,"replicas":[null]`), `2:40: "replicas[]" must be an integer, found null`},
		{"plan", entry(`,"partition":2,"replicas":[1,1]`), `2:42: the replicas of a-2 name broker 1 twice`},
		{"plan", entry(`,"partition":2,"replicas":[]`), `2:39: a partition needs at least one replica`},
		{"election", entry(``), `2:1: field "partition" is missing`},
		{"election", entry(`,"partition":null`), `2:26: "partition" must be an integer, found null`},
		{"election", entry(`,"partition":1.5`), `2:26: "partition" must be an integer`},
		{"election", entry(`,"partition":4294967296`), `2:26: "partition" must be between 0 and 2147483647`},
		{"election", entry(`,"partition":1,"partition":2`), `2:28: field "partition" appears twice`},
		{"election", entry(`,“partition”:1`), `2:14: invalid JSON: invalid character U+201C`},
		{"election", entry(`,"partition":1`) + "\n{}", `3:1: invalid JSON`},
		{"election", ``, `1:1: invalid JSON`},
		{"offsets", entry(`,"partition":1`), `2:1: field "offset" is missing`},
		{"topics", `{"topics":["a"]}`, `1:12: "topics[]" must be an object`},
		{"topics", `{"version":1}`, `1:1: field "topics" is missing`},
		{"topics", strings.Repeat("[", 100000), `1:33: nested deeper than the limit of 32 levels`},
	} {
		file := writeInput(t, c.text)
		if _, err := readInput(c.format, file); err == nil || !strings.HasPrefix(err.Error(), file+":"+c.want) {
			t.Errorf("reading %.80q: error = %v, want the file's name and %q", c.text, err, c.want)
		}
	}
}

func TestHugeFilesAreRejected(t *testing.T) {
	file := writeInput(t, "")
	if err := os.Truncate(file, 1<<30); err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"plan", "election", "offsets", "topics", "client"} {
		if _, err := readInput(format, file); !errors.Is(err, textfile.ErrTooLarge) {
			t.Errorf("reading a %s file of 1 GiB: error = %v, want ErrTooLarge", format, err)
		}
	}
}

func BenchmarkPlanOf100000Partitions(b *testing.B) {
	moves := make([]move, 100_000)
	for i := range moves {
		moves[i] = move{Topic: fmt.Sprint("topic-", i/10), Partition: int32(i % 10), Replicas: []int32{1, 2, 3}}
	}
	file := writeInput(b, planText(moves))
	for b.Loop() {
		if _, err := readInput("plan", file); err != nil {
			b.Fatal(err)
		}
	}
}

func TestTheGeneratedJSONIsAPlan(t *testing.T) {
	on := func(broker int32) plan { return plan{1, []move{{Topic: "t", Replicas: []int32{broker}}}} }
	var out bytes.Buffer
	c, file := &cli.Call{Out: &out, Err: &out}, filepath.Join(t.TempDir(), "plan.json")
	if err := errors.Join(c.PrintJSON(map[string]any{"current": on(1), "proposed": on(2)}), os.WriteFile(file, out.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	out.Reset()
	if moves, err := readPlan(c, file); err != nil || len(moves) != 1 || moves[0].Replicas[0] != 2 || out.Len() > 0 {
		t.Errorf("plan = %v, %v with output %q; want one move to broker 2 and no output", moves, err, &out)
	}
}

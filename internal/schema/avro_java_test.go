package schema

import (
	"compress/gzip"
	"io"
	"os"
	"strings"
	"testing"
)

// verdictsFile has the output of testdata/Verdicts.java with Java Avro 1.12.2, for generated pairs.
const verdictsFile = "testdata/avro-verdicts.tsv.gz"

func recordedVerdicts(t *testing.T) string {
	file, err := os.Open(verdictsFile)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(unzipped)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAvroIsParsedPrintedAndComparedAsInJava(t *testing.T) { checkVerdicts(t, recordedVerdicts(t)) }

func checkVerdicts(t *testing.T, lines string) {
	counts, failures := map[string]int{}, 0
	for line := range strings.Lines(lines) {
		columns := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		reader, errReader := Parse(Source{Text: columns[0]})
		writer, errWriter := Parse(Source{Text: columns[1]})
		verdict, printed := "INVALID", ""
		var reasons []string
		if errReader == nil && errWriter == nil {
			verdict, printed = "COMPATIBLE", reader.Canonical()
			if reasons = Incompatibilities(reader, writer); reasons != nil {
				verdict = "INCOMPATIBLE"
			}
		}
		agrees := verdict == columns[2] || (columns[2] == "FAILS" && verdict != "INVALID") // Java throws an exception
		if counts[columns[2]]++; !agrees || printed != columns[3] {
			t.Errorf("verdict and canonical form = %s %s, want those of Java's case:\n%s\nreader error: %v, writer error: %v, reasons: %q",
				verdict, printed, strings.Join(columns, "\n"), errReader, errWriter, reasons)
			if failures++; failures == 10 {
				t.FailNow()
			}
		}
	}
	if t.Log(counts); min(counts["INVALID"], counts["COMPATIBLE"], counts["INCOMPATIBLE"]) < 200 {
		t.Error("too few pairs have one of the verdicts")
	}
}

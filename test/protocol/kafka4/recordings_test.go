//go:build interop && release

package kafka4

import (
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

var update = flag.Bool("update", false, "rewrite the recordings")

func checkRecording(t *testing.T, file string, got []string) {
	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(got, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	compare(t, got, recording(t, file))
}

func TestTheDefinitionsAreKafkas(t *testing.T) {
	out, errs, err := real.Try(t, 5*time.Minute, real.Java(t, "4.4.0", "testdata/Definitions.java"))
	if err != nil {
		t.Fatalf("Definitions.java failed: %v\n%s", err, errs)
	}
	checkRecording(t, definitionsFile, strings.Split(strings.TrimSuffix(out, "\n"), "\n"))
}

func TestTheResponsesAreKafkas(t *testing.T) {
	checkRecording(t, responsesFile, transcribe(t, real.KRaft(t, properties...).Addr))
}

func TestTheStreamsGroupsAreKafkas(t *testing.T) {
	checkRecording(t, streamsFile, transcribeStreams(t, real.KRaft(t, streamsProperties...).Addr))
}

package real

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// recording is a file in testdata/recorded.
type recording struct {
	Requests  string // their digest
	Responses []string
}

// everyVariant is load.EveryVariant, which this package cannot import.
func everyVariant() bool {
	return os.Getenv("BARNABAS_EVERY_VARIANT") != "" || os.Getenv("BARNABAS_SOAK") != ""
}

// Recorded returns Kafka's responses from testdata/recorded/NAME.json, which spares a
// JVM. ask gets them from Kafka, and must mask what differs from run to run. requests
// describes all that they depend on: if it has changed, Recorded calls ask instead.
//
// BARNABAS_RECORD=1 with -tags interop writes the file, and make test-release checks that it is still true.
func Recorded(t testing.TB, name string, requests []string, ask func() []string) []string {
	t.Helper()
	file := filepath.Join("testdata", "recorded", name+".json")
	digest := fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", requests)))
	if os.Getenv("BARNABAS_RECORD") != "" {
		responses := ask()
		text, err := json.MarshalIndent(recording{digest, responses}, "", "\t")
		check(t, err)
		if !t.Failed() {
			check(t, os.MkdirAll(filepath.Dir(file), 0o755))
			writeFile(t, file, string(text)+"\n")
		}
		return responses
	}
	var r recording
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		t.Fatalf("%v; BARNABAS_RECORD=1 writes it", err)
	}

	verify := everyVariant()
	current := r.Requests == digest
	if current && !verify {
		return r.Responses
	}
	if !current && !withSetup {
		t.Fatalf("the requests have changed; rewrite %s with BARNABAS_RECORD=1 go test -tags interop", file)
	}
	responses := ask()
	switch {
	case current && slices.Equal(responses, r.Responses):
	case verify:
		t.Errorf("%s is not what Kafka responds; rewrite it with BARNABAS_RECORD=1 and read the diff", file)
	default:
		t.Logf("the requests have changed; rewrite %s with BARNABAS_RECORD=1", file)
	}
	return responses
}

//go:build soak

package schema

import (
	"bytes"
	"compress/gzip"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

var update = flag.Bool("update", false, "record Java's verdicts on new pairs")

func askJava(t *testing.T, pairs string) string {
	cmd := real.QuickJava("256m", "-cp", real.Avro(t), "testdata/Verdicts.java")
	cmd.Stdin = strings.NewReader(pairs)
	return real.Run(t, 10*time.Minute, cmd)
}

// mutated replays a sequence of random numbers, except for one.
type mutated struct {
	rand.Source
	at int
}

func (m *mutated) Uint64() uint64 {
	n := m.Source.Uint64()
	if m.at--; m.at == 0 {
		return n * 0x9e3779b97f4a7c15
	}
	return n
}

// similarPairs returns distinct pairs of schemas, each of which differ in one choice and what follows from it.
func similarPairs(r *rand.Rand, n int) string {
	var pairs strings.Builder
	for seen := map[string]bool{}; len(seen) < n; {
		seed, depth := r.Uint64(), 1+r.IntN(3)
		generate := func(at int) string {
			return (&avroGenerator{Rand: rand.New(&mutated{rand.NewPCG(seed, 0), at})}).schema(depth, false)
		}
		a, b := generate(0), generate(1+r.IntN(40))
		if _, err := Parse(Source{Text: a}); a == b || (err != nil && r.IntN(4) > 0) {
			continue
		}
		for _, pair := range []string{a + "\t" + b, b + "\t" + a} {
			if !seen[pair] {
				seen[pair] = true
				fmt.Fprintln(&pairs, pair)
			}
		}
	}
	return pairs.String()
}

func TestTheRecordedVerdictsAreJavas(t *testing.T) {
	if *update {
		var zipped bytes.Buffer
		w, _ := gzip.NewWriterLevel(&zipped, gzip.BestCompression)
		fmt.Fprint(w, askJava(t, similarPairs(seeded(t), 4000)))
		if w.Close() != nil || os.WriteFile(verdictsFile, zipped.Bytes(), 0o644) != nil {
			t.Fatal("cannot write", verdictsFile)
		}
	}
	var pairs strings.Builder
	recorded := recordedVerdicts(t)
	for line := range strings.Lines(recorded) {
		fmt.Fprintln(&pairs, strings.Join(strings.Split(line, "\t")[:2], "\t"))
	}
	if askJava(t, pairs.String()) != recorded {
		t.Error("Java's verdicts differ from the recording; rerun with -update")
	}
}

func TestJavaAgreesOnNewPairs(t *testing.T) {
	checkVerdicts(t, askJava(t, similarPairs(seeded(t), 50000)))
}

package restproxy

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/testseed"
)

const everyToken = `{"a":[-0.10e+5,0,12,true,false,null,"x\n\u00e9\\ \"",{},[]],"é":{"b":1E2}}`

// checkCompact compares with json.Compact, and reports whether the text is compact by that.
func checkCompact(t *testing.T, text []byte) bool {
	var want bytes.Buffer
	wantErr := json.Compact(&want, text)
	got, err := compact(text)
	if (err == nil) != (wantErr == nil) || !bytes.Equal(got, want.Bytes()) {
		t.Fatalf("compact(%q) = %q, %v, want %q, %v", text, got, err, want.Bytes(), wantErr)
	}
	return wantErr == nil && bytes.Equal(want.Bytes(), text)
}

func TestTheFastCheckAgreesWithJSONOnDamagedTexts(t *testing.T) {
	const alphabet = "{}[]\",:\\u019aeEfntl+-. \n\x00\x7f\xff"
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 50_000 {
		text := []byte(everyToken)
		for range 1 + rng.IntN(3) {
			i, inserted := rng.IntN(len(text)), []byte{alphabet[rng.IntN(len(alphabet))]}
			text = slices.Replace(text, i, i+rng.IntN(2), inserted[:rng.IntN(2)]...)
		}
		if rng.IntN(8) == 0 {
			text = text[:rng.IntN(len(text))]
		}

		if want := checkCompact(t, text); isCompact(text) != want {
			t.Fatalf("isCompact(%q) = %t, want %t", text, !want, want)
		}
	}
}

func FuzzCompact(f *testing.F) {
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	for _, seed := range []string{everyToken, " 1\r\n", "-", `"\u12`, nested(maxCheckedDepth + 1), nested(10_001)} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) { checkCompact(t, text) })
}

package input

import (
	"encoding/json"
	"math"
	"slices"
	"testing"
)

// The values that a Document yields are those that package json finds.
func FuzzJSON(f *testing.F) {
	for _, seed := range []string{`[1, "a\"]" ,{"b":[{}], "topic":"\u0061"},[],null]`, `["\`, ``, ` [ ] `, `{"":1}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		d, err := parseJSON("f", data)
		var want []json.RawMessage
		if err != nil || json.Unmarshal(data, &want) != nil {
			return
		}
		got := slices.Collect(d.Root().Items())
		if !slices.EqualFunc(got, want, func(v Value, raw json.RawMessage) bool { return string(v.raw()) == string(raw) }) {
			t.Fatalf("%d items, want %s", len(got), want)
		}
		for _, v := range got {
			d.err = nil
			v.Fields("topic")[0].Int(0, math.MaxInt32)
		}
	})
}

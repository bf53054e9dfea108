package catalog

import (
	"cmp"
	"testing"

	"barnabas/internal/schema"
)

func TestOnlyWhatThisRegistryPrintedIsRepaired(t *testing.T) {
	const (
		printed  = "option (range) = { gte : - 90 , lte : 1e+06 };\n"
		repaired = "option (range) = { gte : -90 , lte : 1000000.0 };\n"
		params   = "option (meta) = { params: [{ key: \"a\", value: \"b\" }] };\n"
	)
	for _, c := range []struct {
		stored string
		own    bool // also set after a copy or a soft deletion
		want   string
	}{
		{printed, true, repaired},
		{stored: printed},
		{stored: params, own: true},
		{stored: "// a comment\n" + printed, own: true},
		{stored: "option (range) = {lte: 1e+06};\n", own: true},
		{stored: "option (range) = {\n  lte: 1e+06\n};\n", own: true},
		{stored: "option (range) = { lte : [ 1e+06\n", own: true},
	} {
		v := (&CopiedVersion{Subject: "t-value", Version: 1, ID: 7, Format: schema.Protobuf, Text: c.stored}).version()
		original := apply(t, New(), []Record{{Key: v.key().encode(), Value: v.encode(), Own: c.own}})
		expectServed := func(from *Catalog) {
			t.Helper()
			got, err := (&Request{Catalog: from}).ByGUID(v.guid.String(), Rendering{})
			if want := cmp.Or(c.want, c.stored); err != nil || got.Text != want {
				t.Errorf("%q is served as %q, want %q: %v", c.stored, got.Text, want, err)
			}
		}
		expectServed(original)
		if !c.own {
			continue
		}

		restored := New()
		for range 2 { // the first decision only reserves the ids
			sender{t: t, catalog: restored}.expect("t-value", func(q *Request) (any, error) {
				return q.Restore(Restore{From: original, Topic: "t", As: "t"})
			})
		}
		expectServed(restored)
		if got := restored.at(v.SubjectVersion).encode(); string(got) != string(v.encode()) {
			t.Errorf("restored record = %s, want %s", got, v.encode())
		}
	}
}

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
		params   = "option (confluent.file_meta) = { params: [{ key: \"a\" }] };\n"
		twice    = "option (confluent.file_meta) = { params: { key: \"a\" }, params: { key: \"a\" } };\n"
	)
	for _, c := range []struct {
		stored string
		own    bool // also set after a copy or a soft deletion
		want   string
	}{
		{printed, true, repaired},
		{stored: printed},
		{params, true, twice},
		{"option (a).b.(c) = { d : - Infinity };\n", true, "option (a).b .(c) = { d : -inf };\n"},
		{stored: twice, own: true},
		{"option (mine) = { params: [{ a: 1 }] };\n", true, "option (mine) = { params: { a: 1 } };\n"},
		{stored: "option (undefined) = { [a.b]: 1 };\n", own: true},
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

// A broker of release 0.7.0 finds a version by this text.
func TestProtobufIsStoredAsEarlierReleasesPrintIt(t *testing.T) {
	s := sender{t: t, catalog: New()}
	s.expect("{ gte : -90 }", registering("s", Submission{Format: schema.Protobuf, Text: "option (range) = {gte: -90};"}))

	const want = "option (range) = { gte : - 90 };\n"
	if got := s.catalog.at(SubjectVersion{"s", 1}).text; got != want {
		t.Errorf("stored text = %q, want %q", got, want)
	}
}

func TestVersionsThatAreServedAlikeKeepTheirIDs(t *testing.T) {
	texts := []string{"option (a) = { b : [ { } ] };\n", "option (a) = { b : { } };\n"}
	s := sender{t: t, catalog: New()}
	for i, text := range texts {
		v := (&CopiedVersion{Subject: "s", Version: i + 1, ID: i + 1, Format: schema.Protobuf, Text: text}).version()
		apply(t, s.catalog, []Record{{Key: v.key().encode(), Value: v.encode(), Own: true}})
	}

	s.expect(`"id":1`, registering("s", Submission{Format: schema.Protobuf, Text: texts[0]}))
	s.expect(`"id":2`, registering("s", Submission{Format: schema.Protobuf, Text: texts[1]}))
}

// As a map, the field would reach KafkaJS in another shape than from Confluent's registry.
func TestADescriptorWithAMapSharesItsIDWithTheTextThatHasTheEntry(t *testing.T) {
	withEntry := protobuf(`message M { repeated .M.MEntry m = 1;
		message MEntry { option map_entry = true; string key = 1; string value = 2; } }`)
	descriptor := withEntry
	parsed, err := schema.Parse(schema.Source{Format: schema.Protobuf, Text: withEntry.Text})
	if err == nil {
		descriptor.Text, err = parsed.Serialized()
	}
	if err != nil {
		t.Fatal(err)
	}

	s := sender{t: t, catalog: New()}
	s.expect("option map_entry = true;", registering("s", descriptor))
	s.expect(`"id":1`, registering("s", withEntry))

	s = sender{t: t, catalog: New()}
	s.expect(`"id":1`, registering("s", withEntry))
	s.expect(`"id":1`, registering("other", descriptor))
}

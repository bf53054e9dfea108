package catalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func avroRecord(name, field string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":%q,"type":"int","default":0}]}`, name, field)
}

// commitAll decides until the change is complete, and returns the number of batches.
func commitAll(t *testing.T, c *Catalog, decide func(*Request) error) (batches int) {
	t.Helper()
	for {
		q := &Request{Catalog: c}
		if err := decide(q); err != nil {
			t.Fatal(err)
		}
		if len(q.Records) > 0 {
			batches++
		}
		apply(t, c, q.Records)
		if !q.Incomplete {
			return batches
		}
	}
}

func catalogOf(t *testing.T, versions ...CopiedVersion) *Catalog {
	t.Helper()
	c := New()
	commitAll(t, c, func(q *Request) error {
		_, err := q.Copy(Copy{Source: "test", Versions: versions, Cutover: true})
		return err
	})
	return c
}

// restoreTwice also checks that a repetition changes nothing.
func restoreTwice(t *testing.T, c *Catalog, what Restore) (first Restored) {
	t.Helper()
	var results []Restored
	decide := func(q *Request) error {
		result, err := q.Restore(what)
		results = append(results, result)
		return err
	}
	commitAll(t, c, decide)
	if batches := commitAll(t, c, decide); batches > 0 {
		t.Errorf("a repetition wrote %d batches", batches)
	}
	return results[0]
}

func TestRestoreSelectsSubjectsByTheNamingStrategies(t *testing.T) {
	var versions []CopiedVersion
	for i, subject := range strings.Fields("t-key t-value :.eu:t-value t-acme.Order t-archive t-eu-value acme.Order") {
		versions = append(versions, CopiedVersion{Subject: subject, Version: 1, ID: i + 1, Text: avroRecord("Order", fmt.Sprint("f", i))})
	}
	got := restoreTwice(t, New(), Restore{From: catalogOf(t, versions...), Topic: "t", As: "u"})
	if !slices.Equal(got.Subjects, strings.Fields("u-acme.Order u-key u-value :.eu:u-value")) {
		t.Errorf("restored subjects = %q, want u-acme.Order, u-key, u-value and :.eu:u-value", got.Subjects)
	}
	if !slices.Equal(got.LeftBehind, strings.Fields("acme.Order t-archive t-eu-value")) {
		t.Errorf("left behind %q", got.LeftBehind)
	}
}

func TestRestoreComparesImportsAndRenumbersThem(t *testing.T) {
	order := CopiedVersion{Subject: "t-value", Version: 1, ID: 2, Text: `["Money"]`, References: []Reference{{"Money", "money", 1}}}
	backup := catalogOf(t, CopiedVersion{Subject: "money", Version: 1, ID: 1, Text: avroRecord("Money", "cents")}, order)
	otherMoney := CopiedVersion{Subject: "money", Version: 1, ID: 7, Text: avroRecord("Money", "age")}
	what := Restore{From: backup, Topic: "t", As: "t"}

	c := catalogOf(t, otherMoney)
	restoreTwice(t, c, what)
	restored := c.ids[ContextID{".", 2}][0]
	if imported := c.at(restored.references[0].target("t-value")); imported.id != 1 || imported.deleted {
		t.Errorf("the restored schema imports %+v", imported)
	}

	c = catalogOf(t, otherMoney, order) // the same text and references, but another import
	before := describe(c)
	if got := restoreTwice(t, c, what); len(got.Conflicts) != 1 || len(got.Affected) != 1 || describe(c) != before {
		t.Errorf("conflicts %q, and the catalog is %s", got.Conflicts, describe(c))
	}
	what.IgnoreConflicts = true
	restoreTwice(t, c, what)
	if v := c.latest("t-value", Live); v.id != 8 || v.Version != 2 || c.ids[ContextID{".", 2}][0].Version != 1 {
		t.Errorf("the conflicting schema became %+v", v)
	}
}

func TestSpellingIsNoConflict(t *testing.T) {
	backup := catalogOf(t, CopiedVersion{Subject: "t-value", Version: 1, ID: 1, Text: `{"type": "string"}`})
	c := catalogOf(t, CopiedVersion{Subject: "other", Version: 1, ID: 1, Text: `"string"`})
	if got := restoreTwice(t, c, Restore{From: backup, Topic: "t", As: "t"}); got.Added != 1 || got.Conflicts != nil {
		t.Errorf("restore result = %+v, want 1 version added and no conflicts", got)
	}
}

func TestCopyKeepsWhatARegistrationWouldRejectAndSplitsItsBatches(t *testing.T) {
	const guid = "00112233-4455-6677-8899-aabbccddeeff"
	versions := []CopiedVersion{{Subject: "ruled", Version: 3, ID: 9, GUID: guid, Text: "{not avro", Rules: []byte(`{"domainRules":[{}]}`)}}
	for i := range 3 {
		versions = append(versions, CopiedVersion{Subject: "large", Version: i + 1, ID: i + 1, Text: strings.Repeat("x", 300<<10+i)})
	}
	c := New()
	batches := commitAll(t, c, func(q *Request) error {
		_, err := q.Copy(Copy{Source: "test", Versions: versions})
		return err
	})
	if _, n := c.Size(); n != 4 || batches != 3 || c.checkNotCopying() == nil {
		t.Errorf("%d versions in %d batches, from %q", n, batches, c.copySource)
	}
	if s, err := (&Request{Catalog: c}).ByGUID(guid, Rendering{}); err != nil || !hasRules(s.Rules) {
		t.Errorf("copied schema by GUID = %+v, %v; want it to keep its rules", s, err)
	}

	commitAll(t, c, func(q *Request) error {
		_, err := q.Copy(Copy{Cutover: true})
		return err
	})
	if id := (&Request{Catalog: c}).newID("."); id != 9+idGap+1 || c.checkNotCopying() != nil {
		t.Errorf("after a cutover without the source, the next id is %d", id)
	}
}

func TestSchemaRegisteredAfterALossStaysTheLatest(t *testing.T) {
	version := func(number, id int) CopiedVersion {
		return CopiedVersion{Subject: "t-value", Version: number, ID: id, Text: avroRecord("R", fmt.Sprint("f", id))}
	}
	backup := catalogOf(t, version(1, 1), version(2, 2), version(3, 3))
	for _, topic := range []string{"", "t"} {
		c := catalogOf(t, version(1, 4))
		restoreTwice(t, c, Restore{From: backup, Topic: topic, As: topic})
		if latest := c.latest("t-value", Live); latest.id != 4 || len(c.ids) != 4 {
			t.Errorf("catalog after restoring %q = %s, want 4 ids, with 4 the latest of t-value", topic, describe(c))
		}
	}
}

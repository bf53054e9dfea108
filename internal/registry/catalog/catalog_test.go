package catalog

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"barnabas/test/support/testseed"
)

// compact keeps the last record of each key, and no tombstones.
func compact(log []Record) (kept []Record) {
	last := map[string]int{}
	for i, r := range log {
		last[string(r.Key)] = i
	}
	for i, r := range log {
		if last[string(r.Key)] == i && r.Value != nil {
			kept = append(kept, r)
		}
	}
	return kept
}

// dump returns the log as it is after the console consumer has printed it and the console producer has read that.
func dump(log []Record) (restored []Record) {
	for _, r := range log {
		if r.Value == nil {
			r.Value = []byte("null")
		}
		restored = append(restored, Record{Key: r.Key, Value: r.Value})
	}
	return restored
}

func apply(t *testing.T, c *Catalog, records []Record) *Catalog {
	t.Helper()
	for _, r := range records {
		if err := c.Apply(r); err != nil {
			t.Fatalf("applying the record %s %s failed: %v", r.Key, r.Value, err)
		}
	}
	return c
}

func describe(c *Catalog) string {
	q := Request{Catalog: c}
	return fmt.Sprint(string(marshal(q.Schemas([]string{AllContexts}, WithDeleted, false))), c.highest, c.modes, c.contexts, string(marshal(c.configs)))
}

func TestCompactionChangesNothingAndNoIDNamesTwoSchemas(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	subjects := []string{"a", "b", ":.x:a"}
	for range 8 {
		c, named := New(), map[ContextID]string{}
		var log []Record
		for range 300 {
			q, subject, permanent := Request{Catalog: c}, subjects[random.IntN(len(subjects))], random.IntN(2) == 0
			s := Submission{Text: fmt.Sprintf(`{"type":"int","doc":"%d","n":%[1]d}`, random.IntN(8))}
			var registered Schema
			var err error
			switch random.IntN(12) {
			case 0, 1:
				_, err = q.DeleteSubject(subject, permanent)
			case 2, 3, 4:
				_, err = q.DeleteVersion(subject, 1+random.IntN(4), permanent)
			case 5:
				_, err = q.SetConfig(subject, Config{"compatibility": marshal(levels[random.IntN(len(levels))])})
			case 6:
				_, err = q.SetMode(subject, []string{importMode, readWriteMode}[random.IntN(2)], true)
			default:
				if c.modeInScope(subject) == importMode {
					s.ID, s.Version = new(c.highest[contextOf(subject)]+1+random.IntN(3)), 1+random.IntN(6)
				}
				registered, err = q.Register(subject, s, Rendering{})
			}
			if err != nil {
				continue
			}
			if registered.ID != nil {
				id := ContextID{contextOf(subject), *registered.ID}
				if text, ok := named[id]; ok && text != registered.Text {
					t.Fatalf("id %v names both %s and %s, want one schema", id, text, registered.Text)
				}
				named[id] = registered.Text
			}
			apply(t, c, q.Records)
			if log = append(log, q.Records...); random.IntN(10) == 0 {
				if before, after := describe(c), describe(apply(t, New(), dump(log))); before != after {
					t.Fatalf("before the backup: %s\nrestored: %s", before, after)
				}
				log = compact(log)
				loaded := apply(t, New(), log)
				if before, after := describe(c), describe(loaded); before != after {
					t.Fatalf("before compaction: %s\nafter: %s", before, after)
				}
				c = loaded
			}
		}
		if len(named) < 3 {
			t.Fatalf("only %v were registered", named)
		}
	}
}

func TestErrorsNameTheChoices(t *testing.T) {
	q := Request{Catalog: New()}
	_, noType := q.Register("s", Submission{Text: `syntax = "proto3"; message M {}`}, Rendering{})
	_, badLevel := q.SetConfig("", Config{"compatibility": marshal("SIDEWAYS")})
	for want, err := range map[string]error{"schemaType PROTOBUF": noType, "full_transitive": badLevel} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error = %v, want it to name the choice %q", err, want)
		}
	}
}

func FuzzRecords(f *testing.F) {
	key := `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`
	f.Add(key, `{"id":1,"schema":"\"int\"","references":[{"name":"s","subject":"s","version":1}]}`)
	f.Add(key, `{"id":2147483647,"schema":"{}","schemaType":"OTHER","ruleSet":[1],"md5":"AAAA","extra":{}}`)
	f.Add(`{"keytype":"CONFIG","subject":"s"}`, `null`)
	f.Add(`{"keytype":"CONFIG","subject":"s"}`, `{"alias":"s","compatibilityLevel":7,"defaultMetadata":[]}`)
	f.Add(`{"keytype":"CLEAR_SUBJECT","subject":null}`, `{}`)
	f.Fuzz(func(t *testing.T, key, value string) {
		c := New()
		_ = c.Apply(Record{Key: []byte(key), Value: []byte(value)})
		for _, request := range []func(*Request) error{
			func(q *Request) error { _, err := q.Register("s", Submission{Text: `"long"`}, Rendering{}); return err },
			func(q *Request) error { _, err := q.SetConfig("s", Config{"normalize": marshal(true)}); return err },
			func(q *Request) error { _, err := q.DeleteVersion("s", 1, false); return err },
			func(q *Request) error { _, err := q.DeleteSubject("s", true); return err },
		} {
			q := &Request{Catalog: c}
			if err := request(q); err == nil {
				apply(t, c, q.Records)
			} else if _, ok := err.(*Error); !ok {
				t.Fatalf("request error = %T (%v), want an *Error", err, err)
			}
		}
	})
}

func TestEachCopySkipsIDsOnceInEveryContext(t *testing.T) {
	var log []Record
	copyEnd := int64(-1)
	register := func(subject string, size, want int) {
		t.Helper()
		c := apply(t, New(), compact(log))
		q := Request{Catalog: c, SkipIDs: copyEnd >= 0 && !c.SkippedSince(copyEnd)}
		s := Submission{Text: fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, size)}
		got, err := q.Register(subject, s, Rendering{})
		if err != nil || *got.ID != want {
			t.Fatalf("%s: got %s, %v; want id %d", subject, marshal(got), err, want)
		}
		for _, r := range q.Records {
			r.Offset = int64(len(log))
			log = append(log, r)
		}
	}
	register("a", 1, 1)
	register("b", 2, 2)
	register(":.x:a", 1, 1)

	copyEnd = int64(len(log))
	register("same-schema", 1, 1)
	register("c", 3, idGap+3)
	register("d", 4, idGap+4)
	register(":.x:b", 2, idGap+2)
	register(":.lost:a", 1, idGap+1)

	copyEnd = int64(len(log))
	register(":.lost-later:a", 1, 2*idGap+1)
	register("e", 5, 2*idGap+5)
}

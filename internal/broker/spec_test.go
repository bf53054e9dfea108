//go:build interop

package broker_test

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"barnabas/test/support/real"
)

// The spec_ files check our messages against the JSON message specs in the jars of Kafka 3.9.1 and
// 4.4.0, from which Kafka generates its own codecs. They start no JVM and no process.
//
// Two Barnabas brokers agree even if both misplace a field, and a comparison of zeros shows
// nothing. So the tests encode and decode by the specs alone, give each field a value of its own,
// and compare by name:
//
//   - kmsg, for each version of each API that we serve
//   - the senders of requests between brokers, against a peer that knows only the specs
//   - the handlers of those requests, and the other handlers that have their own codecs
//
// spec_differences_test.go lists the known differences with their reasons.

// versions is a range such as "3", "0-2", "4+" or "none". The zero value is empty.
type versions struct{ first, end int16 }

func (r *versions) UnmarshalText(text []byte) error {
	if string(text) == "none" {
		return nil
	}

	low, high, isRange := strings.Cut(strings.Replace(string(text), "+", fmt.Sprint("-", math.MaxInt16-1), 1), "-")
	if !isRange {
		high = low
	}
	first, err := strconv.Atoi(low)
	if err != nil {
		return err
	}
	last, err := strconv.Atoi(high)
	*r = versions{int16(first), int16(last + 1)}
	return err
}

func (r versions) has(version int16) bool { return version >= r.first && version < r.end }

// field is one of a spec's fields.
type field struct {
	Name, Type                                 string
	Versions, NullableVersions, TaggedVersions versions
	Tag                                        json.Number // some specs quote it
	Default                                    any
	Fields                                     []*field // of a struct, or of the elements of an array
}

// element returns the field as one of its own elements, if it is an array.
func (f *field) element() (*field, bool) {
	kind, isArray := strings.CutPrefix(f.Type, "[]")
	return &field{Name: f.Name, Type: kind, Fields: f.Fields}, isArray
}

// spec describes a request or a response.
type spec struct {
	Name, Type                      string
	APIKey                          int16
	ValidVersions, FlexibleVersions versions
	LatestVersionUnstable           bool
	Fields, CommonStructs           []*field
}

// resolve gives the fields that name a common struct its fields.
func (s *spec) resolve(fields []*field) {
	for _, f := range fields {
		for _, common := range s.CommonStructs {
			if strings.TrimPrefix(f.Type, "[]") == common.Name {
				f.Fields = common.Fields
			}
		}
		s.resolve(f.Fields)
	}
}

// release holds the specs of a Kafka release by API key.
type release struct {
	name                string
	requests, responses map[int16]*spec
}

// layouts returns those of a version of an API, if the release has it.
func (r *release) layouts(key, version int16) (request, response layout, ok bool) {
	s := r.requests[key]
	return layout{s, version}, layout{r.responses[key], version}, s != nil && s.ValidVersions.has(version)
}

// readReleases returns Kafka 3.9.1 and 4.4.0.
func readReleases(t *testing.T) []*release {
	// 3.9 does not serve its unstable versions, and Kafka 4 has changed some of them.
	older := readRelease(t, "3.9.1")
	for _, s := range older.requests {
		if s.LatestVersionUnstable {
			s.ValidVersions.end--
		}
	}
	return []*release{older, readRelease(t, "4.4.0")}
}

var commentLine = regexp.MustCompile(`(?m)^\s*//.*$`)

func readRelease(t *testing.T, name string) *release {
	t.Helper()
	jar, err := zip.OpenReader(filepath.Join(real.Jars(t, name), "kafka-clients-"+name+".jar"))
	must(t, err)
	defer jar.Close()
	files, err := fs.Glob(jar, "common/message/*.json")
	must(t, err)

	r := &release{name: name, requests: map[int16]*spec{}, responses: map[int16]*spec{}}
	for _, file := range files {
		text, err := fs.ReadFile(jar, file)
		must(t, err)
		s := new(spec)
		if err := json.Unmarshal(commentLine.ReplaceAll(text, nil), s); err != nil {
			t.Fatalf("%s of Kafka %s: %v", file, name, err)
		}

		s.resolve(s.Fields)
		switch s.Type {
		case "request":
			r.requests[s.APIKey] = s
		case "response":
			r.responses[s.APIKey] = s
		}
	}
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

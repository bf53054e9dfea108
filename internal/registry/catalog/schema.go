package catalog

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"barnabas/internal/schema"
)

// Reference names another version that a schema imports.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"` // in the context of the importing schema, unless it names one
	Version int    `json:"version"`
}

// Metadata is what users record about a schema.
type Metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"`
	Properties map[string]string   `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"`
}

// versionProperty, if metadata has it, is kept equal to the version's number.
const versionProperty = "confluent:version"

// definition is what an id names. It is immutable, and versions may share it.
type definition struct {
	format     schema.Format
	text       string
	references []Reference
	metadata   *Metadata
	rules      json.RawMessage // only from another registry's records
	guid       GUID
	// repaired is the text to serve, if clients cannot parse the stored one (invariant 3).
	repaired string
	// bracketed is set if the repair takes the schema's types. portable caches its result.
	bracketed bool
	portable  atomic.Pointer[string]
	// twin is the digest of the definition with its repaired text, if that is not guid.
	twin GUID
	// meaning caches the digests of the parsed schema.
	meaning atomic.Pointer[schema.Meaning]
}

func (d *definition) equal(o *definition) bool {
	return d.format == o.format && d.text == o.text && slices.Equal(d.references, o.references) &&
		d.metadata.equal(o.metadata) && bytes.Equal(d.rules, o.rules)
}

func (m *Metadata) equal(o *Metadata) bool {
	if m == nil || o == nil {
		return m == o
	}
	return maps.EqualFunc(m.Tags, o.Tags, slices.Equal) && maps.Equal(m.Properties, o.Properties) &&
		slices.Equal(m.Sensitive, o.Sensitive)
}

func (m *Metadata) property(name string) string {
	if m == nil {
		return ""
	}
	return m.Properties[name]
}

// check rejects metadata that asks for more than storing it.
func (m *Metadata) check() error {
	if m != nil && len(m.Sensitive) > 0 {
		return Errorf(NotPermitted, "sensitive metadata is not supported: this registry does not encrypt properties")
	}
	return nil
}

// mergeMetadata returns a sorted copy in which later properties override earlier ones, or
// nil if that is empty.
func mergeMetadata(all ...*Metadata) *Metadata {
	merged := &Metadata{Tags: map[string][]string{}, Properties: map[string]string{}}
	for _, m := range all {
		if m == nil {
			continue
		}
		maps.Copy(merged.Properties, m.Properties)
		for path, tags := range m.Tags {
			merged.Tags[path] = union(merged.Tags[path], tags)
		}
		merged.Sensitive = union(merged.Sensitive, m.Sensitive)
	}
	if len(merged.Tags)+len(merged.Properties)+len(merged.Sensitive) == 0 {
		return nil
	}
	return merged
}

func union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// hasRules reports whether a rule set is more than null or empty lists.
func hasRules(set json.RawMessage) bool {
	var fields map[string]any
	if len(set) > 0 && json.Unmarshal(set, &fields) != nil {
		return true
	}
	for _, value := range fields {
		if list, isList := value.([]any); value != nil && (!isList || len(list) > 0) {
			return true
		}
	}
	return false
}

// GUID identifies a schema in every context and registry. Serializers may put it in a
// record's header in place of the id.
type GUID [md5.Size]byte

// String formats g as a UUID.
func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// MarshalText implements encoding.TextMarshaler.
func (g GUID) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

func parseGUID(text string) (GUID, bool) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != md5.Size {
		return GUID{}, false
	}
	return GUID(b), true
}

// digest computes the GUID as Confluent's registry does: the MD5 of all values without
// separators, with a byte 1 before the metadata and before the rules.
func (d *definition) digest() GUID {
	h := md5.New()
	hashText(h, d.text)
	for _, r := range d.references {
		hashText(h, r.Name, r.Subject)
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(r.Version)))
	}
	if m := d.metadata; m != nil {
		h.Write([]byte{1})
		for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
			hashText(h, path)
			hashText(h, m.Tags[path]...)
		}
		hashPairs(h, m.Properties)
		hashText(h, m.Sensitive...)
	}
	if d.rules != nil {
		h.Write([]byte{1})
		hashRules(h, d.rules)
	}
	return GUID(h.Sum(nil))
}

func hashRules(h hash.Hash, text json.RawMessage) {
	var set struct {
		MigrationRules, DomainRules, EncodingRules []struct {
			Name, Doc, Kind, Mode, Type string
			Tags                        []string
			Params                      map[string]string
			Expr, OnSuccess, OnFailure  string
			Disabled                    bool
		}
		EnableAt string
	}
	_ = json.Unmarshal(text, &set) // what is readable counts
	for _, r := range slices.Concat(set.MigrationRules, set.DomainRules, set.EncodingRules) {
		hashText(h, r.Name, r.Doc, r.Kind, r.Mode, r.Type)
		hashText(h, r.Tags...)
		hashPairs(h, r.Params)
		hashText(h, r.Expr, r.OnSuccess, r.OnFailure)
		if r.Disabled {
			h.Write([]byte{1})
		}
	}
	hashText(h, set.EnableAt)
}

func hashPairs(h hash.Hash, pairs map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		hashText(h, name, pairs[name])
	}
}

func hashText(h hash.Hash, texts ...string) {
	for _, text := range texts {
		_, _ = io.WriteString(h, text) // a hash never fails
	}
}

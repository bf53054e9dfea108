package catalog

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/schema"
)

// Record is a record of the topic. Key and value are JSON:
//
//	keytype         rest of the key             value
//	SCHEMA          subject, version, magic 1   schemaValue
//	DELETE_SUBJECT  subject, magic 0            subject, version: all up to it are soft-deleted
//	CLEAR_SUBJECT   subject, magic 0            subject: its soft-deleted versions are gone
//	CONFIG          subject or null, magic 0    Config
//	MODE            subject or null, magic 0    mode
//	CONTEXT         tenant, context, magic 0    tenant, context
//	NOOP            subject, magic 0            null, except for the subjects with ownSubjectPrefix
//
// A nil Value is a tombstone. So is the text null, which a backup by the console consumer has in its place.
type Record struct {
	Key, Value []byte
	Offset     int64 // of a record that was read
	// Own is set if this package wrote the record. Other registries have other canonical
	// forms, so their schemas are compared by meaning.
	Own bool
}

const (
	schemaKey        = "SCHEMA"
	deleteSubjectKey = "DELETE_SUBJECT"
	clearSubjectKey  = "CLEAR_SUBJECT"
	configKey        = "CONFIG"
	modeKey          = "MODE"
	contextKey       = "CONTEXT"
	noopKey          = "NOOP"

	// ownSubjectPrefix begins the subjects of the NOOP records that have a value.
	ownSubjectPrefix = "__barnabas_"
	// highestIDSubject, in each context, is the subject of the NOOP record whose value has
	// the highest id. Other registries skip it.
	highestIDSubject = ownSubjectPrefix + "highest_id"
	// idFloorSubject is that of the NOOP record with the id up to which every context has skipped.
	idFloorSubject = ownSubjectPrefix + "id_floor"
	// copySubject is that of the NOOP record that names the source of a copy until its cutover.
	copySubject = ownSubjectPrefix + "copy"
	tenant      = "default"
)

type key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
	Context string `json:"context"`
}

// encode returns the bytes that Confluent's registry writes for k.
func (k key) encode() []byte {
	subject := []byte("null")
	if k.Subject != "" || k.Type == schemaKey {
		subject = marshal(k.Subject)
	}
	switch k.Type {
	case schemaKey:
		return fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%s,"version":%d,"magic":1}`, subject, k.Version)
	case contextKey:
		return fmt.Appendf(nil, `{"keytype":"CONTEXT","tenant":%q,"context":%s,"magic":0}`, tenant, marshal(k.Context))
	}
	return fmt.Appendf(nil, `{"keytype":%q,"subject":%s,"magic":0}`, k.Type, subject)
}

func (v SubjectVersion) key() key {
	return key{Type: schemaKey, Subject: v.Subject, Version: v.Version}
}

// marshal encodes this package's own types, which cannot fail. Like Java, it leaves <, > and &.
func marshal(v any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

type schemaValue struct {
	Subject    string          `json:"subject"`
	Version    int             `json:"version"`
	ID         int             `json:"id"`
	MD5        string          `json:"md5,omitempty"` // base64; overrides the computed GUID
	Format     schema.Format   `json:"schemaType,omitempty"`
	References []Reference     `json:"references,omitempty"`
	Metadata   *Metadata       `json:"metadata,omitempty"`
	Rules      json.RawMessage `json:"ruleSet,omitempty"`
	Text       string          `json:"schema"`
	Deleted    bool            `json:"deleted"`
	// Confluent's registry repeats the place of the record that it rewrites.
	Offset json.RawMessage `json:"offset,omitempty"`
	Time   json.RawMessage `json:"ts,omitempty"`
}

var schemaFields = strings.Fields("subject version id md5 schemaType references metadata ruleSet schema deleted offset ts")

// statedFormat returns the schemaType of records and responses, which omit Avro.
func (d *definition) statedFormat() schema.Format {
	if d.format == schema.Avro {
		return ""
	}
	return d.format
}

func (v *version) encode() []byte {
	value := schemaValue{Subject: v.Subject, Version: v.Version, ID: v.id, Format: v.statedFormat(),
		References: v.references, Metadata: v.metadata, Rules: v.rules, Text: v.text, Deleted: v.deleted}
	if v.guid != v.digest() {
		value.MD5 = base64.StdEncoding.EncodeToString(v.guid[:])
	}
	known := marshal(value)
	if len(v.unknown) == 0 {
		return known
	}
	return slices.Concat(known[:len(known)-1], []byte(","), marshal(v.unknown)[1:])
}

// decodeSchemaValue returns the fields that it could read, even with an error.
func decodeSchemaValue(text []byte) (value schemaValue, unknown map[string]json.RawMessage, err error) {
	value.Text, text = cutSchemaText(text)
	strict := json.NewDecoder(bytes.NewReader(text))
	strict.DisallowUnknownFields()
	if strict.Decode(&value) == nil {
		return value, nil, nil
	}
	if err = json.Unmarshal(text, &value); err == nil {
		err = json.Unmarshal(text, &unknown)
	}
	maps.DeleteFunc(unknown, func(name string, _ json.RawMessage) bool { return slices.Contains(schemaFields, name) })
	return value, unknown, err
}

// markValue is the value of the remaining types, other than CONFIG.
type markValue struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"`
	Mode    string `json:"mode,omitempty"`
	Tenant  string `json:"tenant,omitempty"`
	Context string `json:"context,omitempty"`
	ID      int    `json:"id,omitempty"`
	Source  string `json:"source,omitempty"`
}

// Apply applies the topic's next record, and keeps no reference to it. Records of
// unknown types are ignored. An error means that the record is malformed and was skipped.
func (c *Catalog) Apply(r Record) error {
	if string(r.Value) == "null" {
		r.Value = nil
	}

	k, usual := scanSchemaKey(r.Key)
	if usual {
		c.noteWriter(r)
		return c.applySchema(k, r)
	}

	if err := json.Unmarshal(r.Key, &k); err != nil {
		return fmt.Errorf("key: %w", err)
	}
	if r.Own || k.Type != noopKey {
		c.noteWriter(r)
	} else {
		c.foreign = true
	}
	if slices.Contains([]string{schemaKey, configKey, modeKey, contextKey}, k.Type) {
		c.noteSpelling(k, r)
	}

	switch k.Type {
	case schemaKey:
		return c.applySchema(k, r)
	case configKey:
		return c.applyConfig(k.Subject, r.Value)
	case modeKey, contextKey, deleteSubjectKey, clearSubjectKey, noopKey:
		return c.applyMark(k, r.Value, r.Offset)
	}
	return nil
}

// IsNoop reports whether a record with this key changes nothing. The NOOP records in which this
// package keeps its own state do not count.
func IsNoop(text []byte) bool {
	var k key
	return json.Unmarshal(text, &k) == nil && k.Type == noopKey && !strings.Contains(k.Subject, ownSubjectPrefix)
}

func (c *Catalog) noteSpelling(k key, r Record) {
	if r.Own || r.Value == nil {
		return
	}
	usual := k.encode()
	if !bytes.Equal(usual, r.Key) && !slices.Contains(c.spellings[string(usual)], string(r.Key)) {
		c.spellings[string(usual)] = append(c.spellings[string(usual)], string(r.Key))
	}
}

func (c *Catalog) applySchema(k key, r Record) error {
	name := SubjectVersion{k.Subject, k.Version}
	if r.Value == nil {
		c.remove(name)
		return nil
	}
	value, unknown, err := decodeSchemaValue(r.Value)
	c.noteID(ContextID{contextOf(k.Subject), value.ID})
	if err != nil {
		return fmt.Errorf("value: %w", err)
	}
	if value.Text == "" || k.Version <= 0 {
		return errors.New("no schema or no version")
	}

	d := &definition{format: cmp.Or(value.Format, schema.Avro), text: value.Text, references: value.References, metadata: value.Metadata}
	if string(value.Rules) != "null" {
		d.rules = value.Rules
	}
	if stated, _ := base64.StdEncoding.DecodeString(value.MD5); len(stated) == len(d.guid) {
		d.guid = GUID(stated)
	} else {
		d.guid = d.digest()
	}
	if r.Own && d.format == schema.Protobuf {
		d.repair()
	}

	c.put(&version{SubjectVersion: name, definition: d, id: value.ID, deleted: value.Deleted, own: r.Own, unknown: unknown})
	return nil
}

func (c *Catalog) applyConfig(scope string, text []byte) error {
	before := configBytes(scope, c.configs[scope])
	defer func() { c.bytes += configBytes(scope, c.configs[scope]) - before }()
	if text == nil {
		delete(c.configs, scope)
		return nil
	}
	var config Config
	if err := json.Unmarshal(text, &config); err != nil {
		return fmt.Errorf("value: %w", err)
	}
	maps.DeleteFunc(config, func(name string, value json.RawMessage) bool {
		return string(value) == "null" || name == "subject" || name == "offset" || name == "ts"
	})
	c.configs[scope] = config
	return nil
}

// applyMark applies a record that sets a mode, adds a context, or deletes or clears a subject. It
// also applies the NOOP records in which this registry keeps its own state, and skips other NOOPs.
// A nil text is a tombstone, which affects only modes and contexts.
func (c *Catalog) applyMark(k key, text []byte, offset int64) error {
	if text == nil {
		switch k.Type {
		case modeKey:
			c.bytes -= modeBytes(k.Subject, c.modes[k.Subject])
			delete(c.modes, k.Subject)
		case contextKey:
			delete(c.contexts, k.Context)
		}
		return nil
	}

	context, name := split(k.Subject)
	hasState := name == highestIDSubject || k.Subject == idFloorSubject || k.Subject == copySubject
	if k.Type == noopKey && !hasState {
		return nil
	}
	var value markValue
	if err := json.Unmarshal(text, &value); err != nil {
		return fmt.Errorf("value: %w", err)
	}

	switch k.Type {
	case noopKey:
		switch k.Subject {
		case idFloorSubject:
			c.idFloor, c.idFloorOffset = value.ID, offset
		case copySubject:
			c.copySource = value.Source
			c.copyBegun = true
		default:
			c.noteID(ContextID{context, value.ID})
		}
	case modeKey:
		c.bytes += modeBytes(k.Subject, value.Mode) - modeBytes(k.Subject, c.modes[k.Subject])
		c.modes[k.Subject] = value.Mode
	case contextKey:
		c.contexts[k.Context] = true
	case deleteSubjectKey:
		for _, v := range c.subjects[k.Subject] {
			v.deleted = v.deleted || v.Version <= value.Version
		}
	case clearSubjectKey:
		c.clear(k.Subject)
	}
	return nil
}

// clear removes the soft-deleted versions of a subject or context.
func (c *Catalog) clear(scope string) {
	for subject, versions := range c.subjects {
		if inScope(subject, scope) {
			for _, v := range OnlyDeleted.of(versions) {
				c.remove(v.SubjectVersion)
			}
		}
	}
}

func (q *Request) write(k key, value []byte) {
	q.Records = append(q.Records, Record{Key: k.encode(), Value: value, Own: true})
}

// tombstone deletes a key in each of its spellings (invariant 4).
func (q *Request) tombstone(k key) {
	for _, spelling := range q.spellings[string(k.encode())] {
		q.Records = append(q.Records, Record{Key: []byte(spelling), Own: true})
	}
	q.write(k, nil)
}

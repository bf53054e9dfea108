package records

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/kgo"
)

// KeyPlace is a partition that has records of a key, with the key as it is stored there.
// One key has several stored forms if it was written with several versions of a schema.
type KeyPlace struct {
	Partition int32
	Key       []byte
	IDHeader  []byte // names the key's schema, if a header does that
	// Deleted is set if a tombstone already follows all of its values.
	Deleted bool
}

// Tombstone returns the record that deletes the key from its partition.
func (p KeyPlace) Tombstone(topic string) *kgo.Record {
	r := &kgo.Record{Topic: topic, Partition: p.Partition, Key: p.Key}
	if p.IDHeader != nil {
		r.Headers = []kgo.RecordHeader{{Key: "__key_schema_id", Value: p.IDHeader}}
	}
	return r
}

// KeySearch finds where a topic has a key. Clients disagree on the partition of a key, so it reads them all.
type KeySearch struct {
	// Key is the stored bytes, or what a schema decodes them to: JSON, or the text of a string. It is not empty.
	Key []byte
	// Decoder is nil if only the stored bytes count.
	Decoder *Decoder
	// OnProgress is Sink.Progress.
	OnProgress func(read, total int64)
}

// Run fails if it could not read a partition or decode a key, since either may be the one that is sought.
func (s KeySearch) Run(ctx context.Context, client *kgo.Client, q Query) ([]KeyPlace, error) {
	finder := &keyFinder{KeySearch: s, ctx: ctx}
	var compact bytes.Buffer
	if json.Compact(&compact, s.Key) == nil {
		finder.asJSON = compact.Bytes()
	}

	// An open transaction may still commit its values, so those count too.
	q.Selection = Selection{}
	err := q.Run(ctx, client, finder)
	return finder.places, err
}

// keyFinder is the Sink of a KeySearch.
type keyFinder struct {
	KeySearch
	ctx    context.Context
	asJSON []byte // Key without spaces, or nil if it is no JSON
	places []KeyPlace
}

// Record implements Sink.
func (f *keyFinder) Record(r Record) error {
	if matches, err := f.matches(r); !matches {
		return err
	}

	i := slices.IndexFunc(f.places, func(p KeyPlace) bool { return p.Partition == r.Partition && bytes.Equal(p.Key, r.Key) })
	if i < 0 {
		i = len(f.places)
		f.places = append(f.places, KeyPlace{Partition: r.Partition, Key: bytes.Clone(r.Key), IDHeader: bytes.Clone(schema.IDHeader(r.Record, "key"))})
	}
	f.places[i].Deleted = r.Value == nil && (r.Transaction == NoTransaction || r.Transaction == Committed)
	return nil
}

func (f *keyFinder) matches(r Record) (bool, error) {
	switch {
	case bytes.Equal(r.Key, f.Key):
		return true, nil
	case f.Decoder == nil:
		return false, nil
	}

	decoded := f.Decoder.decodeField(f.ctx, &f.Decoder.Key, r.Record, "key", r.Key)
	// A binary key may only resemble a schema id. One whose schema exists must decode.
	if decoded.Err != nil && (decoded.Schema != nil || RegistryError(decoded) != nil) {
		return false, fmt.Errorf("the key at offset %d of %s-%d cannot be decoded: %v", r.Offset, r.Topic, r.Partition, decoded.Err)
	}
	if decoded.Text == nil {
		return false, nil
	}

	var text string
	if json.Unmarshal(decoded.Text, &text) == nil && text == string(f.Key) {
		return true, nil
	}
	var compact bytes.Buffer
	return json.Compact(&compact, decoded.Text) == nil && bytes.Equal(compact.Bytes(), f.asJSON), nil
}

// Progress implements Sink.
func (f *keyFinder) Progress(read, total int64) { f.OnProgress(read, total) }

// Warning implements Sink. Without a selection, a query warns only of records that no longer exist.
func (*keyFinder) Warning(string) {}

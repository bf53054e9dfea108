package records

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Record is a stored record with what is known about it.
type Record struct {
	*kgo.Record
	Transaction Transaction
	// DecodedKey and DecodedValue are set by a Decoder.
	DecodedKey, DecodedValue schema.Decoded
}

// HasTimestamp is false for the records of producers older than Kafka 0.10. The oldest message
// format has no such field, and a broker that converts it writes -1.
func (r Record) HasTimestamp() bool {
	return r.Attrs.TimestampType() >= 0 && r.Timestamp.UnixMilli() != -1
}

// Clone returns a copy that does not keep the record's fetch response in memory.
func (r Record) Clone() Record {
	stored := *r.Record
	stored.Context = nil
	stored.Key = bytes.Clone(r.Key)
	stored.Value = bytes.Clone(r.Value)
	stored.Headers = make([]kgo.RecordHeader, len(r.Headers))
	for i, h := range r.Headers {
		stored.Headers[i] = kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)}
	}
	r.Record = &stored
	r.DecodedKey.Text = bytes.Clone(r.DecodedKey.Text)
	r.DecodedValue.Text = bytes.Clone(r.DecodedValue.Text)
	return r
}

// Readable returns the decoded text, or else the stored bytes.
func Readable(d schema.Decoded, stored []byte) []byte {
	if d.Text != nil {
		return d.Text
	}
	return stored
}

// Decoder decodes the keys and values of one topic.
type Decoder struct {
	Key, Value schema.Decoder
	// FindRegistry, if set, is called at the first record that needs a registry and has none,
	// so that plain records never wait for one. It returns nil if the cluster has none.
	FindRegistry func() (*schema.Registry, error)
	// Rewrite, if set, may change a record before it is decoded.
	Rewrite func(*kgo.Record)

	searched  bool
	searchErr error
}

// Decode sets the decoded key and value of a record.
func (d *Decoder) Decode(ctx context.Context, r *Record) {
	if d.Rewrite != nil {
		d.Rewrite(r.Record)
	}
	r.DecodedKey = d.decodeField(ctx, &d.Key, r.Record, "key", r.Key)
	r.DecodedValue = d.decodeField(ctx, &d.Value, r.Record, "value", r.Value)
}

func (d *Decoder) decodeField(ctx context.Context, with *schema.Decoder, r *kgo.Record, side string, data []byte) schema.Decoded {
	if data == nil {
		return schema.Decoded{}
	}

	lacksRegistry := with.Format == "" && with.Registry == nil && schema.IsFramed(data, schema.IDHeader(r, side))
	if lacksRegistry && d.FindRegistry != nil && !d.searched {
		d.searched = true
		d.Key.Registry, d.searchErr = d.FindRegistry()
		d.Value.Registry = d.Key.Registry
	}

	decoded := with.DecodeSide(ctx, r, side)
	if errors.Is(decoded.Err, schema.ErrNoRegistry) && d.searchErr != nil {
		decoded.Err = d.searchErr
	}
	return decoded
}

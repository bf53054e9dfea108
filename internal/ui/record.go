package ui

import (
	"cmp"
	"context"
	"encoding/hex"
	"net/http"
	"unicode/utf8"

	"barnabas/internal/operation/records"

	"github.com/twmb/franz-go/pkg/kerr"
)

// How much of a key, of a value and of all headers is sent in a list, and for one record.
const (
	previewBytes = 256
	detailBytes  = 128 << 10
)

// blob is the beginning of a byte string. A nil *blob is Kafka's null.
type blob struct {
	Text      string `json:"text"` // hexadecimal if Binary
	Binary    bool   `json:"binary"`
	Size      int    `json:"size"`
	Truncated bool   `json:"truncated"`

	// Of a record's key or value, whose Size is that of the stored bytes.
	Format   string `json:"format,omitempty"`
	SchemaID int    `json:"schemaId,omitempty"`
	Schema   *blob  `json:"schema,omitempty"`  // only for a single record
	Problem  string `json:"problem,omitempty"` // why it is not decoded
	Omitted  string `json:"omitted,omitempty"` // why it is decoded in part
	Doubt    string `json:"doubt,omitempty"`   // why its schema may be another
	// Ambiguous is schema.Decoded.Ambiguous.
	Ambiguous bool `json:"ambiguous,omitempty"`
}

func viewBytes(data []byte, limit int) *blob {
	if data == nil {
		return nil
	}
	b := &blob{Size: len(data), Truncated: len(data) > limit}
	if b.Truncated {
		for lowest := max(0, limit-utf8.UTFMax+1); limit > lowest && !utf8.RuneStart(data[limit]); {
			limit--
		}
		data = data[:limit]
	}
	b.Binary = records.IsBinary(data)
	if b.Binary {
		b.Text = hex.EncodeToString(data)
	} else {
		b.Text = string(data)
	}
	return b
}

type recordView struct {
	Partition     int32      `json:"partition"`
	Offset        int64      `json:"offset"`
	Time          int64      `json:"time"`
	Key           *blob      `json:"key"`
	Value         *blob      `json:"value"`
	Headers       [][2]*blob `json:"headers"`
	HeaderCount   int        `json:"headerCount"`
	Transactional bool       `json:"transactional"`
	Transaction   string     `json:"transaction"` // a records.Transaction

	Columns map[string]*blob `json:"columns,omitempty"` // by field; nil if the record lacks it
	Fields  []string         `json:"fields,omitempty"`  // that could be columns, if the request asks for them

	sortTime int64 // see search.setSortTimes
}

func viewRecord(r records.Record, limit int) recordView {
	v := recordView{
		Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UnixMilli(),
		Key: viewDecoded(r.DecodedKey, r.Key, limit), Value: viewDecoded(r.DecodedValue, r.Value, limit), Headers: [][2]*blob{}, HeaderCount: len(r.Headers),
		Transactional: r.Attrs.IsTransactional(), Transaction: string(r.Transaction),
	}
	for _, h := range r.Headers {
		v.Headers = append(v.Headers, [2]*blob{viewBytes([]byte(h.Key), limit), viewBytes(h.Value, limit)})
		if limit -= len(h.Key) + len(h.Value) + 128; limit <= 0 { // empty headers count too
			break
		}
	}
	return v
}

// fetch is a records.Fetcher that waits for its turn (invariant 4).
func (r *request) fetch(ctx context.Context, s records.Span, visit func(records.Record) bool) (next int64, err error) {
	next = s.From
	err = r.server.fetches.Do(ctx, func() error {
		next, err = records.Reader{Client: r.kafka, PastStable: true}.Fetch(ctx, s, visit)
		return err
	})
	return next, err
}

// selectedPartitions describes the query's topic, narrowed to its partition if it names one.
func (r *request) selectedPartitions() (topicMetadata, error) {
	p, errPartition := r.integer("partition")
	t, err := r.topic(r.query.Get("name"))
	if err = cmp.Or(errPartition, err); err != nil || p < 0 {
		return t, err
	}
	if p >= int64(len(t.Partitions)) {
		return t, kerr.UnknownTopicOrPartition
	}
	t.Partitions = t.Partitions[p : p+1]
	return t, nil
}

// visitRecord visits the record at the query's partition and offset.
func (r *request) visitRecord(visit func(records.Record)) error {
	offset, errOffset := r.integer("offset")
	t, err := r.selectedPartitions()
	if err = cmp.Or(errOffset, err); err != nil {
		return err
	}
	if offset < 0 || len(t.Partitions) != 1 {
		return invalid("Name a partition and an offset.")
	}
	return r.visitRecordAt(*t.Topic, t.Partitions[0], offset, visit)
}

// visitRecordAt visits one record, or says that there is none.
func (r *request) visitRecordAt(topic string, p partitionMetadata, offset int64, visit func(records.Record)) (err error) {
	span := records.Span{Topic: topic, Partition: p.Partition, Leader: p.Leader, From: offset, To: offset + 1}
	found := false
	for next := offset; next == offset && err == nil; {
		next, err = r.fetch(r.ctx, span, func(record records.Record) bool {
			visit(record)
			found = true
			return false
		})
	}

	isOutside := err == kerr.OffsetOutOfRange || err == kerr.OffsetNotAvailable
	if !found && (err == nil || isOutside) {
		return &problem{http.StatusNotFound, "There is no record at this offset.", "Retention or compaction may have removed it."}
	}
	return err
}

func getRecord(r *request) (view any, err error) {
	d, err := r.decoder(r.query.Get("name"))
	if err != nil {
		return nil, err
	}
	err = r.visitRecord(func(record records.Record) {
		d.Decode(r.ctx, &record)
		view = viewRecord(record, detailBytes)
	})
	return view, err
}

// getValue sends a whole value. It does so outside the fetch, so that a slow
// download delays only other downloads.
func getValue(r *request) (any, error) {
	return nil, r.server.downloads.Do(r.ctx, func() error {
		var value []byte
		if err := r.visitRecord(func(record records.Record) { value = record.Value }); err != nil {
			return err
		}
		r.out.Header().Set("Content-Type", "application/octet-stream")
		r.out.Header().Set("Content-Disposition", "attachment")
		_, _ = r.out.Write(value) // fails only if the browser has gone
		return nil
	})
}

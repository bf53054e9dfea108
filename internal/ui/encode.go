package ui

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"

	"barnabas/internal/operation/records"
	"barnabas/internal/schema"
)

// producingSchema is the schema with which Produce encodes a key or a value.
type producingSchema struct {
	Format   string   `json:"format"`
	Origin   string   `json:"origin"`
	Text     *blob    `json:"text"`
	Messages []string `json:"messages"` // of Protobuf
	Digest   string   `json:"digest"`   // of the whole text

	schema *schema.Schema
}

// producingSchema returns the latest schema of the subject TOPIC-key or TOPIC-value, else the
// local file, else the schema of a recent record, else nil. If it cannot tell, it fails:
// plain JSON among encoded records would stop their consumers.
func (r *request) producingSchema(t topicMetadata, side string) (*producingSchema, error) {
	registry, err := r.registry()
	if err != nil {
		return nil, unknownSchema(side, err)
	}

	var s *schema.Schema
	subject := *t.Topic + "-" + side
	origin := "the latest version of " + subject
	if registry != nil {
		err = r.server.fetches.Do(r.ctx, func() (err error) {
			s, err = registry.Latest(r.ctx, subject)
			return err
		})
		if err != nil && !errors.Is(err, schema.ErrNotFound) {
			return nil, unknownSchema(side, err)
		}
	}

	if s == nil {
		origin = "the file " + subject
		if s, err = r.localSchema(*t.Topic, side); err != nil {
			return nil, err
		}
	}
	if s == nil && registry != nil {
		origin, s = "a recent record", r.recentSchema(registry, t, side)
	}

	if s == nil {
		return nil, nil
	}
	text := []byte(s.Text())
	digest := fmt.Sprintf("%s %x", s.Format(), sha256.Sum256(text))
	return &producingSchema{s.Format().Title(), origin, viewBytes(text, detailBytes), array(s.Messages()), digest, s}, nil
}

func unknownSchema(side string, err error) error {
	p := *explain(registryProblem(err))
	p.Message = fmt.Sprintf("The schema of the %s could not be looked up: %v.", side, err)
	p.Hint = "To produce without a schema, choose the format Text."
	return &p
}

// recentSchema serves topics whose subjects are named after their records.
func (r *request) recentSchema(registry *schema.Registry, t topicMetadata, side string) (found *schema.Schema) {
	const window = 4 // the last offsets may be transaction markers
	r, cancel := r.detail()
	defer cancel()
	starts, ends := r.bounds(earliest, t)
	for _, p := range t.Partitions {
		id := partitionID{*t.Topic, p.Partition}
		if ends[id] <= starts[id] {
			continue
		}
		last := records.Span{Topic: id.topic, Partition: id.partition, Leader: p.Leader, From: max(starts[id], ends[id]-window), To: ends[id]}
		_, _ = r.fetch(r.ctx, last,
			func(record records.Record) bool {
				d := schema.Decoder{Registry: registry}
				if decoded := d.DecodeSide(r.ctx, record.Record, side); decoded.Err == nil && decoded.SchemaID > 0 {
					found = decoded.Schema
				}
				return true
			}) // a principal that may write need not be allowed to read
		break
	}
	return found
}

// getTopicSchemas tells the Produce dialog what it will encode with.
func getTopicSchemas(r *request) (any, error) {
	t, err := r.topic(r.query.Get("name"))
	found := map[string]*producingSchema{}
	for _, side := range []string{"key", "value"} {
		if err == nil {
			found[side], err = r.producingSchema(t, side)
		}
	}
	return found, err
}

// encode converts JSON with the topic's schema, if it has one. message selects one of Protobuf.
// shown is the digest of the schema that the dialog has shown, if there was a dialog.
func (r *request) encode(t topicMetadata, side string, text []byte, message string, shown *previewed[string]) (data []byte, err error) {
	if text == nil {
		return nil, nil
	}
	p, err := r.producingSchema(t, side)
	if err != nil {
		return nil, err
	}
	var digest *string
	if p != nil {
		digest = &p.Digest
	}
	if shown != nil && shown.differsFrom(digest) {
		return nil, &problem{http.StatusConflict, "The schema of the " + side + " has changed since the preview.", "Check the record against the new one."}
	}
	if p == nil {
		return text, nil
	}

	s := p.schema
	if message != "" {
		if s, err = s.WithMessage(message); err != nil {
			return nil, invalid("%v.", err)
		}
	}
	err = r.server.fetches.Do(r.ctx, func() error {
		if data, err = s.Encode(text); err != nil {
			return invalid("The %s %v.", side, err)
		}
		return nil
	})
	if err == nil && s.Format() == schema.JSON && r.takesPlainJSON(t, side) {
		return text, nil
	}
	return data, err
}

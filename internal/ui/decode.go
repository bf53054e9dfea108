package ui

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/operation/coordinatorlog"
	"barnabas/internal/operation/records"
	"barnabas/internal/schema"
)

// decoder reads the query's formats, and the topic's files in the schema directory.
func (r *request) decoder(topic string) (d *records.Decoder, err error) {
	d = &records.Decoder{FindRegistry: r.registry, Rewrite: coordinatorlog.Rewrite}
	for side, to := range map[string]*schema.Decoder{"key": &d.Key, "value": &d.Value} {
		*to = schema.Decoder{Format: r.query.Get(side + "s"), Registry: r.identity.registry}
		if to.Format == "" {
			if to.Local, err = r.localSchema(topic, side); err != nil {
				return nil, err
			}
		} else if !slices.Contains(schema.Formats, to.Format) {
			return nil, invalid("%ss=%s: expected one of %v.", side, to.Format, schema.Formats)
		}
	}
	return d, nil
}

// localSchema reads a topic's file in the schema directory, or returns nil.
func (r *request) localSchema(topic, side string) (s *schema.Schema, err error) {
	file, err := r.schemaFile(topic, side)
	if file == "" {
		return nil, err
	}

	err = r.server.fetches.Do(r.ctx, func() error {
		if s, err = schema.Load(file); err != nil {
			return invalid("%v", err)
		}
		return nil
	})
	return s, err
}

// schemaFile returns the path of a topic's file in the schema directory, or "".
func (r *request) schemaFile(topic, side string) (string, error) {
	dir := r.server.options.SchemaDir
	if dir == "" || filepath.Base(topic) != topic {
		return "", nil
	}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}

	for _, format := range []schema.Format{schema.Avro, schema.Protobuf, schema.JSON} {
		i := slices.IndexFunc(entries, func(entry fs.DirEntry) bool {
			name := entry.Name()
			return schema.FormatOf(name) == format && strings.TrimSuffix(name, filepath.Ext(name)) == topic+"-"+side
		})
		if i >= 0 {
			return filepath.Join(dir, entries[i].Name()), nil
		}
	}
	return "", err
}

func viewDecoded(d schema.Decoded, stored []byte, limit int) *blob {
	b := viewBytes(records.Readable(d, stored), limit)
	if b == nil {
		return nil
	}
	b.Size, b.Format, b.SchemaID, b.Omitted = len(stored), d.Format, d.SchemaID, d.Omitted
	b.Ambiguous = d.Ambiguous
	b.Doubt = d.Doubt
	if d.Err != nil {
		b.Problem = viewBytes([]byte(d.Err.Error()), previewBytes).Text
	}
	if d.Schema != nil && limit == detailBytes {
		b.Schema = viewBytes([]byte(d.Schema.Text()), limit)
	}
	return b
}

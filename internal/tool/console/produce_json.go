package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"barnabas/client"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"
)

// jsonPair is a key and a value as jsonFormat writes them. An absent field is nil, unlike a null one.
type jsonPair struct {
	Key, Value             json.RawMessage
	KeyBase64, ValueBase64 []byte
}

// jsonRecord is a line of --input json.
type jsonRecord struct {
	jsonPair
	Headers   json.RawMessage // see parseJSONHeaders
	Partition *int32
	Timestamp *int64
	// These say where the record came from.
	Topic   string
	Offset  *int64
	Decoded []string
}

// jsonReader reads the lines of --input json.
type jsonReader struct {
	c          *cli.Call
	key, value jsonField
}

// jsonField turns the key, or the value, of a line into bytes.
type jsonField struct {
	name      string
	encode    encoder // nil sends the text
	hasSchema bool    // encode takes JSON, so a string keeps its quotes
}

func newJSONReader(c *cli.Call, props map[string]string, key, value encoder) (*jsonReader, error) {
	for _, name := range readerProperties {
		if _, given := props[name]; given {
			return nil, cli.Usage("%s does not apply to --input json.", name)
		}
	}
	field := func(name string, encode encoder) jsonField {
		isPlain := slices.Contains(schema.Formats, strings.TrimSpace(props[name+".format"]))
		return jsonField{name, encode, encode != nil && !isPlain}
	}
	return &jsonReader{c, field("key", key), field("value", value)}, nil
}

func (j *jsonReader) record(topic, line string, n int) (*client.Record, error) {
	r := &client.Record{Topic: topic, Timestamp: time.Now()}
	parsed, err := parseJSONRecord(line)
	if err == nil {
		err = cmp.Or(j.setContent(r, parsed), j.setPlace(r, parsed))
	}
	if err != nil {
		return nil, cli.Errorf("Line %d of the input: %v", n, err)
	}
	return r, nil
}

func parseJSONRecord(line string) (parsed jsonRecord, err error) {
	if !utf8.ValidString(line) { // the decoder would replace those bytes
		return parsed, errors.New("it is not UTF-8; give other bytes as keyBase64 or valueBase64")
	}
	decoder := json.NewDecoder(strings.NewReader(line))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&parsed)
	switch {
	case err != nil:
		return parsed, explainJSONRecord(line, err)
	case strings.TrimSpace(line[decoder.InputOffset():]) != "":
		return parsed, errors.New("text follows the record; to put each record on its own line, " + convertWith("."))
	case parsed.Value == nil && parsed.ValueBase64 == nil: // a tombstone deletes, so it must be asked for
		return parsed, errors.New(`it has no "value"; a tombstone has "value":null`)
	}
	return parsed, nil
}

// parseJSONHeaders takes a list of keys and values, or an object with a member for each header.
func parseJSONHeaders(text json.RawMessage) (headers []jsonPair, err error) {
	if text == nil {
		return nil, nil
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	if text[0] != '{' {
		decoder.DisallowUnknownFields()
		if decoder.Decode(&headers) != nil {
			return nil, errors.New(`"headers" must be {"NAME":"VALUE"} or [{"key":"NAME","value":"VALUE"}], ` +
				`in which keyBase64 and valueBase64 may give other bytes`)
		}
		return headers, nil
	}

	// A map would lose the order of the headers, and all but one of the same name.
	// The line has been parsed, so none of these steps can fail.
	_, _ = decoder.Token()
	for decoder.More() {
		var h jsonPair
		name, _ := decoder.Token()
		h.Key, _ = json.Marshal(name)
		_ = decoder.Decode(&h.Value)
		headers = append(headers, h)
	}

	if looksLikeOneHeader(headers) {
		return nil, errors.New(`"headers" could be one header, or two that are named key and value; write them as a list, in [ ]`)
	}
	return headers, nil
}

// looksLikeOneHeader reports whether an object has just the two fields of an entry in the list form.
func looksLikeOneHeader(fields []jsonPair) bool {
	has := func(name string) bool {
		return slices.ContainsFunc(fields, func(f jsonPair) bool {
			return string(f.Key) == `"`+name+`"` || string(f.Key) == `"`+name+`Base64"`
		})
	}
	return len(fields) == 2 && has("key") && has("value")
}

func (j *jsonReader) setContent(r *client.Record, parsed jsonRecord) error {
	if j.key.lacksSchema(parsed, parsed.Key) || j.value.lacksSchema(parsed, parsed.Value) {
		return errors.New("the record was decoded, and would be stored without its schema; " +
			"use consume --raw, or --property value.format=schema and likewise for a key")
	}
	key, keyErr := j.key.bytes(parsed.Key, parsed.KeyBase64)
	value, valueErr := j.value.bytes(parsed.Value, parsed.ValueBase64)
	// A nil slice within an interface would not be null.
	if key != nil {
		r.Key = key
	}
	if value != nil {
		r.Value = value
	}

	headers, err := parseJSONHeaders(parsed.Headers)
	if err != nil {
		return err
	}
	for _, h := range headers {
		name, nameErr := jsonField{name: "header's key"}.bytes(h.Key, h.KeyBase64)
		data, dataErr := jsonField{name: "header's value"}.bytes(h.Value, h.ValueBase64)
		if name == nil || dataErr != nil {
			return cmp.Or(nameErr, dataErr, errors.New("a header has no key"))
		}
		r.Headers = append(r.Headers, client.Header{Key: string(name), Value: data})
	}
	return cmp.Or(keyErr, valueErr)
}

func (j *jsonReader) setPlace(r *client.Record, parsed jsonRecord) error {
	if j.c.Args.Has("keep-partitions") {
		if parsed.Partition == nil || *parsed.Partition < 0 {
			return errors.New(`it has no "partition" to keep`)
		}
		r.Partition = parsed.Partition
	}
	if j.c.Args.Has("keep-timestamps") {
		if parsed.Timestamp == nil {
			return errors.New(`it has no "timestamp" to keep`)
		}
		r.Timestamp = time.UnixMilli(*parsed.Timestamp)
	}
	return nil
}

// lacksSchema reports whether a field was decoded, and would be sent as text.
func (f jsonField) lacksSchema(line jsonRecord, text json.RawMessage) bool {
	isNested := text != nil && text[0] != '"' && string(text) != "null"
	// The lines of console-consumer do not say what it has decoded.
	wasDecoded := slices.Contains(line.Decoded, f.name) || isNested && line.Offset != nil
	return wasDecoded && f.encode == nil
}

// bytes returns nil for a field that is null or absent.
func (f jsonField) bytes(text json.RawMessage, stored []byte) ([]byte, error) {
	switch {
	case text == nil || string(text) == "null":
		return stored, nil
	case stored != nil:
		return nil, fmt.Errorf("the %s is given both as text and in base64", f.name)
	case text[0] == '"' && !f.hasSchema:
		var s string
		_ = json.Unmarshal(text, &s) // the line has been parsed
		text = []byte(s)
	}
	if f.encode == nil {
		return text, nil
	}
	data, err := f.encode(text)
	if err != nil {
		return nil, fmt.Errorf("the %s %w", f.name, err)
	}
	return append([]byte{}, data...), nil // an empty encoding is no null
}

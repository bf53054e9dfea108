package schema

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

// Formats are the values of Decoder.Format, beside the empty one.
var Formats = []string{"text", "integer", "uuid", "hex"}

// Decoder decodes the keys, or the values, of one topic.
type Decoder struct {
	// Format is one of Formats. If it is empty, a schema is used where there is one.
	Format   string
	Registry *Registry // optional
	Local    *Schema   // optional; for payloads that the registry does not describe
	// LengthPrefix is set if a value of the Avro schema "bytes" has its length after the schema id,
	// as releases up to 0.7.0 wrote it.
	LengthPrefix bool
}

// Decoded is the result of decoding a key or a value.
type Decoded struct {
	// Text is the readable form, or nil if the data is to be shown as it is.
	Text []byte
	// Omitted describes data that Text lacks: a Protobuf field that is newer than the schema.
	Omitted string
	// Ambiguous is set if the payload would also decode with Decoder.LengthPrefix.
	Ambiguous bool
	// Doubt is why the schema id may stand for another schema than the one that was used.
	Doubt string
	// Format names what it was decoded as.
	Format   string
	SchemaID int     // 0 if the data is not framed
	Schema   *Schema // nil if none was found
	// Err is why data that should have been decoded was not.
	Err error
}

// ErrNoRegistry is the error for a framed payload that only a registry could describe.
var ErrNoRegistry = errors.New("no schema registry is configured")

const headerSize = 5

// IDHeader returns the value of the record header that names the schema of a side, key or
// value, or nil.
func IDHeader(r *kgo.Record, side string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == "__"+side+"_schema_id" {
			return h.Value
		}
	}
	return nil
}

// framedID returns the schema id that precedes a payload, or 0.
func framedID(data []byte) int {
	if len(data) < headerSize || data[0] != 0 {
		return 0
	}
	return max(0, int(int32(binary.BigEndian.Uint32(data[1:]))))
}

// IsFramed reports whether data, or its IDHeader, seems to name a schema in a registry.
func IsFramed(data, idHeader []byte) bool { return idHeader != nil || framedID(data) > 0 }

// DecodeSide decodes a side of a record, key or value.
func (d *Decoder) DecodeSide(ctx context.Context, r *kgo.Record, side string) Decoded {
	data := r.Value
	if side == "key" {
		data = r.Key
	}

	idHeader := IDHeader(r, side)
	subject := ""
	if IsFramed(data, idHeader) {
		subject = r.Topic + "-" + side
	}
	return d.decode(ctx, subject, data, idHeader)
}

// Decode decodes data of an unknown topic, whose ids are those of the default context. idHeader is
// the record's IDHeader.
func (d *Decoder) Decode(ctx context.Context, data, idHeader []byte) Decoded {
	return d.decode(ctx, "", data, idHeader)
}

func (d *Decoder) decode(ctx context.Context, subject string, data, idHeader []byte) (r Decoded) {
	if d.Format != "" {
		r.Format = d.Format
		r.Text, r.Err = decodePlain(d.Format, data)
		return r
	}

	payload, id := data, 0
	if idHeader == nil && framedID(data) > 0 {
		payload, id = data[headerSize:], framedID(data)
	}
	switch r.SchemaID = id; {
	case idHeader != nil:
		r = d.decodeByHeader(ctx, subject, data, idHeader)
	case id > 0 && d.Registry != nil:
		if r.Schema, r.Err = d.Registry.ByID(ctx, id, subject); r.Err == nil {
			d.decodeFramed(&r, payload)
		} else if d.Local != nil && errors.Is(r.Err, ErrNotFound) { // then the zero was no magic byte
			if text, omitted, err := d.Local.decode(data, nil); err == nil {
				r = Decoded{Text: text, Omitted: omitted, Schema: d.Local}
			}
		}
	case d.Local != nil:
		r = d.decodeLocally(data, id)
	case id > 0:
		r.Err = ErrNoRegistry
	}

	if r.Schema != nil {
		r.Format = r.Schema.format.Title()
		r.Doubt = r.Schema.doubt.reason
		if r.Schema.doubt.isGuess { // the payload may well decode, to other fields and values than were written
			r.Err, r.Doubt, r.Omitted = errors.New(r.Doubt), "", ""
		}
	} else if r.Err != nil && isDocument(payload) {
		r.Text, r.Format, r.Err = payload, "JSON", nil
	}
	if r.Err != nil {
		r.Text = nil
	}
	return r
}

// decodeByHeader decodes a payload whose schema id or GUID, and message index, are in a record header.
func (d *Decoder) decodeByHeader(ctx context.Context, subject string, payload, header []byte) (r Decoded) {
	var key schemaKey
	var rest []byte
	var err error
	if key.guid, rest, err = new(sr.ConfluentHeader).DecodeGUID(header); err != nil {
		key.id, rest, err = new(sr.ConfluentHeader).DecodeID(header)
		key.subject = subject
	}

	switch r.SchemaID = key.id; {
	case err != nil:
		r.Err = errors.New("its schema id header is invalid")
	case d.Registry != nil:
		r.Schema, r.Err = d.Registry.lookUp(ctx, key)
	case d.Local != nil:
		r.Schema = d.Local
	default:
		r.Err = ErrNoRegistry
	}
	if r.Err != nil {
		return r
	}
	var index []int
	if index, _, r.Err = r.Schema.splitIndex(rest); r.Err == nil {
		d.decodePayload(&r, payload, index)
	}
	return r
}

// decodeFramed decodes what follows a schema id with r.Schema.
func (d *Decoder) decodeFramed(r *Decoded, data []byte) {
	index, payload, err := r.Schema.splitIndex(data)
	if r.Err = err; err == nil {
		d.decodePayload(r, payload, index)
	}
}

// decodePayload decodes a payload that has a schema id with r.Schema.
func (d *Decoder) decodePayload(r *Decoded, payload []byte, index []int) {
	if r.Schema.isAvroBytes() && !d.LengthPrefix {
		length, size := binary.Varint(payload)
		r.Ambiguous = size > 0 && length == int64(len(payload)-size)
		payload = append(binary.AppendVarint(nil, int64(len(payload))), payload...)
	}
	r.Text, r.Omitted, r.Err = r.Schema.decode(payload, index)
}

func isDocument(data []byte) bool {
	return len(data) > 0 && len(data) <= maxPayload && (data[0] == '{' || data[0] == '[') && json.Valid(data)
}

// decodeLocally tries a payload with and without a header, since unframed Avro may begin
// with a zero too.
func (d *Decoder) decodeLocally(data []byte, id int) Decoded {
	bare := Decoded{Schema: d.Local}
	if bare.Text, bare.Omitted, bare.Err = d.Local.decode(data, nil); id == 0 {
		return bare
	}
	framed := Decoded{Schema: d.Local, SchemaID: id}
	d.decodeFramed(&framed, data[headerSize:])
	switch {
	case bare.Err == nil && framed.Err == nil:
		framed.Err = errors.New("it is valid both with and without a schema id")
	case bare.Err == nil:
		return bare
	}
	return framed
}

func decodePlain(format string, data []byte) ([]byte, error) {
	switch n := len(data); {
	case format == "hex":
		return hex.AppendEncode([]byte{}, data), nil
	case format == "text" && utf8.Valid(data):
		return data, nil
	case format == "text":
		return nil, errNotUTF8
	case format == "integer" && (n == 1 || n == 2 || n == 4 || n == 8):
		value := int64(int8(data[0]))
		for _, b := range data[1:] {
			value = value<<8 | int64(b)
		}
		return strconv.AppendInt(nil, value, 10), nil
	case format == "integer":
		return nil, fmt.Errorf("it has %d bytes, not 1, 2, 4 or 8", n)
	case n == 16:
		return []byte(formatUUID(data)), nil
	case n == 36 && utf8.Valid(data): // as Kafka's UUIDSerializer writes it
		return data, nil
	default:
		return nil, fmt.Errorf("it has %d bytes, not the 16 of a UUID", n)
	}
}

func formatUUID(data []byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", data[:4], data[4:6], data[6:8], data[8:10], data[10:])
}

// EncodePlain is the inverse of decoding in one of Formats. An integer takes 8 bytes.
func EncodePlain(format string, text []byte) ([]byte, error) {
	switch format {
	case "integer":
		n, err := strconv.ParseInt(string(text), 10, 64)
		if err != nil {
			return nil, errors.New("is not a 64-bit integer")
		}
		return binary.BigEndian.AppendUint64(nil, uint64(n)), nil
	case "uuid", "hex":
		data, err := hex.AppendDecode([]byte{}, bytes.ReplaceAll(text, []byte("-"), nil))
		if err != nil || format == "uuid" && len(data) != 16 {
			return nil, fmt.Errorf("is not valid in the format %s", format)
		}
		return data, nil
	}
	return text, nil
}

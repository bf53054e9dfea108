package records

import (
	"encoding/json"
	"unicode/utf8"

	"barnabas/internal/sys/escape"

	"github.com/twmb/franz-go/pkg/kgo"
)

// JSONForm is the form of a record as one line of JSON, in the commands' output and the web UI's downloads.
type JSONForm struct {
	Key, Value bool // whether it was decoded to JSON, which is nested and not quoted
	// ExactHeaders writes headers like keys and values. console-consumer has always written them as text.
	ExactHeaders bool
	// Decoded names the key or the value if it is not printed as it is stored.
	Decoded []string
}

// Line returns r with a final newline. Bytes that are not valid UTF-8 go into keyBase64 or
// valueBase64, because a JSON string cannot hold them. In headers that happens only with
// ExactHeaders. A record without a timestamp gets no such field.
func (f JSONForm) Line(r *kgo.Record) ([]byte, error) {
	doc := map[string]any{"topic": r.Topic, "partition": r.Partition, "offset": r.Offset}
	if r.Attrs.TimestampType() >= 0 {
		doc["timestamp"] = r.Timestamp.UnixMilli()
	}

	putBytes(doc, "key", r.Key, f.Key)
	putBytes(doc, "value", r.Value, f.Value)
	if len(f.Decoded) > 0 {
		doc["decoded"] = f.Decoded
	}

	if len(r.Headers) > 0 {
		doc["headers"] = f.headers(r.Headers)
	}

	line, err := json.Marshal(doc)
	if err != nil {
		return nil, err
	}
	return append(escape.JSON(line), '\n'), nil
}

// HeadersJSON returns the list that a line has in its field headers, with ExactHeaders.
func HeadersJSON(headers []kgo.RecordHeader) ([]byte, error) {
	return json.Marshal(JSONForm{ExactHeaders: true}.headers(headers))
}

func (f JSONForm) headers(headers []kgo.RecordHeader) []map[string]any {
	list := []map[string]any{}
	for _, h := range headers {
		header := map[string]any{}
		if f.ExactHeaders {
			putBytes(header, "key", []byte(h.Key), false)
			putBytes(header, "value", h.Value, false)
		} else {
			header["key"] = h.Key
			header["value"] = string(h.Value)
		}
		list = append(list, header)
	}
	return list
}

func putBytes(doc map[string]any, name string, b []byte, nested bool) {
	switch {
	case b == nil:
		doc[name] = nil
	case nested && utf8.Valid(b):
		doc[name] = json.RawMessage(b)
	case utf8.Valid(b):
		doc[name] = string(b)
	default:
		doc[name+"Base64"] = b
	}
}

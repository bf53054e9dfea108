package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"sync"

	"github.com/twmb/avro"
)

type avroCodec struct {
	schema *avro.Schema
	mu     struct {
		sync.Mutex // held while a payload is decoded
		output     int
	}
}

func parseAvro(text string, references []document) (*avroCodec, error) {
	c := new(avroCodec)
	options := []avro.SchemaOpt{avro.WithLaxNames(avro.JavaNaming),
		avro.CustomType{AvroType: "record", Decode: c.count}, avro.CustomType{AvroType: "enum", Decode: c.count}}
	var cache avro.SchemaCache
	for _, r := range references {
		if _, err := cache.Parse(r.text, options...); err != nil {
			return nil, fmt.Errorf("reference %s: %w", r.name, err)
		}
	}
	var err error
	c.schema, err = cache.Parse(text, options...)
	return c, err
}

// fieldCost approximates the memory of a decoded field, beside its name.
const fieldCost = 32

// count charges the names of fields and symbols, which are not in the payload.
func (c *avroCodec) count(value any, _ *avro.SchemaNode) (any, error) {
	switch value := value.(type) {
	case string:
		c.mu.output += len(value)
	case map[string]any:
		for name := range value {
			c.mu.output += len(name) + fieldCost
		}
	}
	if c.mu.output > maxOutput {
		return nil, errTooLarge
	}
	return nil, avro.ErrSkipCustomType
}

func (c *avroCodec) decode(payload []byte, _ []int) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.output = 0
	var value any
	rest, err := c.schema.Decode(payload, &value)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("%d bytes follow the Avro value", len(rest))
	}
	text, err := c.schema.EncodeJSON(value)
	if err != nil || !hasDecimal(value) {
		return text, err
	}
	return appendDecimals(nil, json.NewDecoder(bytes.NewReader(text)), value)
}

func hasDecimal(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Values(value)), hasDecimal)
	case []any:
		return slices.ContainsFunc(value, hasDecimal)
	}
	_, ok := value.(*big.Rat)
	return ok
}

// appendDecimals copies the JSON of a value, but writes decimals as numbers. Avro's JSON
// has their bytes, which nobody can read or compare.
func appendDecimals(out []byte, text *json.Decoder, value any) ([]byte, error) {
	fields, isObject := value.(map[string]any)
	elements, isArray := value.([]any)
	if !isObject && !isArray {
		var raw json.RawMessage
		err := text.Decode(&raw)
		if decimal, ok := value.(*big.Rat); ok {
			digits, _ := decimal.FloatPrec()
			return append(out, decimal.FloatString(digits)...), err
		}
		return append(out, raw...), err
	}
	delimiter, err := text.Token()
	out = fmt.Append(out, delimiter)
	for i := 0; err == nil && text.More(); i++ {
		if i > 0 {
			out = append(out, ',')
		}
		if isArray {
			out, err = appendDecimals(out, text, elements[i])
			continue
		}
		token, _ := text.Token() // a failure recurs at the value
		name, _ := token.(string)
		quoted, _ := json.Marshal(name)
		out, err = appendDecimals(append(append(out, quoted...), ':'), text, fields[name])
	}
	if err == nil {
		delimiter, err = text.Token()
	}
	return fmt.Append(out, delimiter), err
}

func (c *avroCodec) encode(text []byte, _ []int) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.output = 0
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		return nil, err
	}
	// Tagged, so that the value keeps the branch that the text chose.
	var value any
	if err := c.schema.DecodeJSON(text, &value, avro.RejectUnknownKeys(), avro.TaggedUnions()); err != nil {
		return nil, err
	}
	return c.schema.Encode(value)
}

package console

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/operation/registries"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// serdeHelp describes the properties that the producers and consumers share.
const serdeHelp = "These properties are for Avro, Protobuf and JSON Schema, and those for values exist with key. too. " +
	"schema.registry.url names a registry, and value.format=schema uses the cluster's own. value.format may also be text, integer, uuid or hex. " +
	"value.schema.file names a .avsc, .proto or .json file, value.schema.import.path the directories of its imports, " +
	"and value.schema.message a Protobuf message other than the first. " +
	"value.schema.bytes, which is raw or length-prefixed, says how the Avro schema \"bytes\" follows a schema id."

// schemaFormat, as key.format or value.format, asks for the schemas of a registry.
const schemaFormat = "schema"

// schemaProperties may follow key.schema. and value.schema.
var schemaProperties = []string{"file", "id", "message", "import.path", "bytes"}

// The values of key.schema.bytes and value.schema.bytes.
const (
	rawBytes       = "raw"
	lengthPrefixed = "length-prefixed"
)

// lengthPrefixAdvice explains schema.Decoded.Ambiguous.
func lengthPrefixAdvice(side string) string {
	return fmt.Sprintf("it may begin with its length, as Barnabas 0.7.0 and earlier wrote Avro bytes; "+
		"--property %s.schema.bytes=%s reads such records", side, lengthPrefixed)
}

// newRegistry returns the registry that the properties name or ask for, or nil. It also warns
// of misspelled properties, without which records would pass as bytes. client holds the
// properties of the Kafka client.
func newRegistry(c *cli.Call, props, client map[string]string) (*schema.Registry, error) {
	known := []string{schema.URLProperty, "basic.auth.user.info", "bearer.auth.token", "auto.register.schemas", "key.format", "value.format"}
	for _, side := range []string{"key", "value"} {
		for _, name := range schemaProperties {
			known = append(known, side+".schema."+name)
		}
	}
	for _, name := range cli.SortedKeys(props) {
		if near := cli.Nearest(strings.ToLower(name), known); near != "" && near != name {
			fmt.Fprintf(c.Err, "Warning: unknown property %q has no effect; did you mean %s?\n", name, near)
		}
	}
	asked := func(side string) bool {
		return strings.TrimSpace(props[side+".format"]) == schemaFormat || strings.TrimSpace(props[side+".schema.id"]) != ""
	}
	if registry, err := schema.NewRegistry(props); registry != nil || err != nil || (!asked("key") && !asked("value")) {
		return registry, err
	}
	return findRegistry(c, props, client)
}

// findRegistry returns the cluster's own registry.
func findRegistry(c *cli.Call, props, client map[string]string) (*schema.Registry, error) {
	servers := cmp.Or(c.Args.Text("bootstrap-server"), client["bootstrap.servers"])
	if servers == "" {
		return nil, cli.Terse("Without --bootstrap-server, schemas need %s", schema.URLProperty)
	}
	k, err := c.Open(c.Servers(servers, client), client)
	if err != nil {
		return nil, err
	}
	defer k.Close()
	all := map[string]string{}
	maps.Copy(all, client)
	maps.Copy(all, props)
	if all, err = registries.Find(c.Context, k, all); err != nil {
		return nil, err
	}
	if all[schema.URLProperty] == "" {
		return nil, cli.NoRegistry("For another registry, give --property " + schema.URLProperty + "=URL.")
	}
	return registries.New(all)
}

// newDecoder reads the properties of one side, key or value.
func newDecoder(props map[string]string, side string, registry *schema.Registry) (d schema.Decoder, err error) {
	d = schema.Decoder{Format: strings.TrimSpace(props[side+".format"]), Registry: registry}
	if d.Format == schemaFormat {
		d.Format = ""
	}
	for name := range props {
		if rest, ok := strings.CutPrefix(name, side+".schema."); ok && !slices.Contains(schemaProperties, rest) {
			return d, cli.Terse("Unknown property %s; expected %s.schema.%s", name, side,
				strings.Join(schemaProperties, ", "+side+".schema."))
		}
	}

	framing := cmp.Or(strings.TrimSpace(props[side+".schema.bytes"]), rawBytes)
	d.LengthPrefix = framing == lengthPrefixed
	file := strings.TrimSpace(props[side+".schema.file"])
	importPath := strings.FieldsFunc(props[side+".schema.import.path"], func(r rune) bool { return r == ',' })

	switch {
	case framing != rawBytes && framing != lengthPrefixed:
		return d, cli.Terse("%s.schema.bytes=%s: expected %s or %s", side, framing, rawBytes, lengthPrefixed)
	case len(importPath) > 0 && file == "":
		return d, cli.Terse("%[1]s.schema.import.path needs %[1]s.schema.file", side)
	case d.Format != "" && !slices.Contains(schema.Formats, d.Format):
		return d, cli.Terse("%s.format=%s: expected %s, %s", side, d.Format, schemaFormat, strings.Join(schema.Formats, ", "))
	case d.Format != "" && file != "":
		return d, cli.Terse("%s.format and %s.schema.file exclude each other", side, side)
	case props[side+".schema"] != "":
		return d, cli.Terse("%s.schema is not supported; save the schema and name it in %s.schema.file", side, side)
	case file != "":
		if d.Local, err = schema.Load(file, importPath...); err == nil {
			d.Local, err = selectMessage(props, side, d.Local)
		}
	}
	return d, err
}

func selectMessage(props map[string]string, side string, s *schema.Schema) (*schema.Schema, error) {
	name := strings.TrimSpace(props[side+".schema.message"])
	if name == "" {
		return s, nil
	}
	s, err := s.WithMessage(name)
	if err != nil {
		return nil, fmt.Errorf("%s.schema.message: %w", side, err)
	}
	return s, nil
}

// decodingFormat decodes keys and values for another formatter. What does not decode is
// passed on as it is, with the reason on standard error.
type decodingFormat struct {
	formatter
	c          *cli.Call
	key, value schema.Decoder
	hint       bool            // whether to suggest a registry at the next value with a schema id
	warned     map[string]bool // see warnOnce
	expectsID  map[string]bool // the sides of which the next record without a schema id is reported
}

// withDecoding adds the decoding that the properties ask for, if any.
func withDecoding(c *cli.Call, props, client map[string]string, f formatter) (formatter, error) {
	registry, err := newRegistry(c, props, client)
	if err != nil {
		return nil, err
	}
	d := &decodingFormat{formatter: f, c: c, hint: c.Scrolls, warned: map[string]bool{}}
	// Plain keys are usual beside values with a schema.
	d.expectsID = map[string]bool{"value": true, "key": strings.TrimSpace(props["key.format"]) == schemaFormat}
	if d.key, err = newDecoder(props, "key", registry); err != nil {
		return nil, err
	}
	if d.value, err = newDecoder(props, "value", registry); err != nil {
		return nil, err
	}
	if plain, ok := f.(*defaultFormat); ok && (!plain.key || props["key.deserializer"]+c.Args.Text("key-deserializer") != "") {
		d.key = schema.Decoder{}
	}
	return d, nil
}

func (f *decodingFormat) write(w *bufio.Writer, r *kgo.Record) error {
	if f.hint && f.value == (schema.Decoder{}) {
		if id := f.value.Decode(f.c.Context, r.Value, nil).SchemaID; id > 0 {
			f.hint = false
			fmt.Fprintf(f.c.Err, "A value seems to begin with schema id %d; --property %s=URL decodes it, "+
				"or value.format=schema with the cluster's own registry.\n", id, schema.URLProperty)
		}
	}
	decode := func(side string, d *schema.Decoder, data []byte) (_ []byte, isJSON bool) {
		if data == nil || *d == (schema.Decoder{}) {
			return data, false
		}
		// After a signal, the rest of the fetch would otherwise be printed as bytes, and committed.
		decoded := d.DecodeSide(context.WithoutCancel(f.c.Context), r, side)
		if decoded.Err != nil {
			fmt.Fprintf(f.c.Err, "The %s at offset %d of %s-%d is printed as bytes: %v\n", side, r.Offset, r.Topic, r.Partition, decoded.Err)
		} else if decoded.Format == "" && f.expectsID[side] {
			f.expectsID[side] = false
			fmt.Fprintf(f.c.Err, "Warning: the %[1]s at offset %[2]d of %[3]s-%[4]d has no schema id and is printed "+
				"as bytes, as later ones may be; %[1]s.schema.file decodes such records\n",
				side, r.Offset, r.Topic, r.Partition)
		}
		if decoded.Omitted != "" {
			f.warnOnce(r, side, "in part", decoded.Omitted)
		}
		if decoded.Doubt != "" {
			f.warnOnce(r, side, "with an uncertain schema", decoded.Doubt)
		}
		if decoded.Ambiguous {
			f.warnOnce(r, side, "as raw bytes", lengthPrefixAdvice(side))
		}

		if decoded.Text == nil {
			return data, false
		}
		return decoded.Text, d.Format == ""
	}
	// Not a copy: franz-go finds a record's delivery count by its address.
	key, value := r.Key, r.Value
	defer func() { r.Key, r.Value = key, value }()
	var nested jsonFormat
	r.Key, nested.Key = decode("key", &f.key, key)
	r.Value, nested.Value = decode("value", &f.value, value)
	if _, ok := f.formatter.(jsonFormat); ok {
		return nested.write(w, r)
	}
	return f.formatter.write(w, r)
}

// warnOnce says how a side is printed, at the first such record.
func (f *decodingFormat) warnOnce(r *kgo.Record, side, how, cause string) {
	if !f.warned[side+how] {
		f.warned[side+how] = true
		fmt.Fprintf(f.c.Err, "Warning: the %s at offset %d of %s-%d is printed %s, as later ones may be: %s\n",
			side, r.Offset, r.Topic, r.Partition, how, cause)
	}
}

// encoder turns the text of a key or a value into its bytes.
type encoder func(text []byte) ([]byte, error)

// newEncoder reads the properties of one side. It returns nil if the text is sent as it
// is. With a registry and no other property, a value uses the latest schema of its subject.
// It also returns the schema, if there is one.
func newEncoder(ctx context.Context, props map[string]string, side, topic string, registry *schema.Registry) (encoder, *schema.Schema, error) {
	d, err := newDecoder(props, side, registry)
	if err != nil {
		return nil, nil, err
	}
	s, subject, idText := d.Local, topic+"-"+side, strings.TrimSpace(props[side+".schema.id"])
	switch id, notNumber := strconv.Atoi(idText); {
	case idText != "" && (d.Format != "" || s != nil):
		return nil, nil, cli.Terse("%[1]s.schema.id excludes %[1]s.format and %[1]s.schema.file", side)
	case d.Format != "":
		return func(text []byte) ([]byte, error) { return schema.EncodePlain(d.Format, text) }, nil, nil
	case s != nil && registry == nil:
		return s.Encode, s, nil
	case s != nil:
		s, err = registry.Register(ctx, subject, s, !strings.EqualFold(strings.TrimSpace(props["auto.register.schemas"]), "false"))
	case idText == "latest", idText == "" && registry != nil && (side == "value" || strings.TrimSpace(props["key.format"]) == schemaFormat):
		s, err = registry.Latest(ctx, subject)
	case idText == "":
		return nil, nil, nil
	case notNumber != nil || id <= 0:
		return nil, nil, cli.Terse("%s.schema.id=%s: expected a positive number or latest", side, idText)
	default:
		s, err = registry.ByID(ctx, id, subject)
	}
	if err == nil {
		s, err = selectMessage(props, side, s)
	}
	if err != nil {
		return nil, nil, cli.Errorf("the %s's schema: %v", side, err) // unwrapped: the hints are about brokers
	}

	if d.LengthPrefix {
		s = s.WithLengthPrefix()
	}
	return s.Encode, s, nil
}

// apply encodes a field of a line, which is a string or nil.
func (e encoder) apply(field any, side string, line int) (any, error) {
	text, ok := field.(string)
	if e == nil || !ok {
		return field, nil
	}
	data, err := e([]byte(text))
	if err != nil {
		return nil, cli.Errorf("The %s on line number %d %v", side, line, err)
	}
	return data, nil
}

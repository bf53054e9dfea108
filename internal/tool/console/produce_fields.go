package console

import (
	"strings"

	"barnabas/client"
	"barnabas/internal/tool/cli"
)

// fixedFields is what --key, --partition and --header give to every record.
type fixedFields struct {
	key       []byte
	partition *int32
	headers   []client.Header
}

// checkKeySeparator rejects --key-separator beside the options with which a line is not split.
func checkKeySeparator(a *cli.Args) error {
	separator, err := a.One("key-separator")
	switch {
	case err != nil || !a.Has("key-separator"):
		return err
	case separator == "":
		return cli.Usage("--key-separator is empty.")
	case a.Text("input") == "json":
		return cli.Usage("--key-separator does not go together with --input json, where each line has its own key.")
	}
	return a.Exclude("key-separator", "key", "file")
}

// applyKeySeparator sets the reader properties for which --key-separator stands.
func applyKeySeparator(a *cli.Args, props map[string]string) error {
	if !a.Has("key-separator") {
		return nil
	}

	implied := map[string]string{"parse.key": "true", "key.separator": strings.ReplaceAll(a.Text("key-separator"), `\t`, "\t")}
	for name, value := range implied {
		if given, ok := props[name]; ok && given != value {
			return cli.Terse("--key-separator sets the property %s. Leave out one of them.", name)
		}
		props[name] = value
	}
	return nil
}

func readFixedFields(c *cli.Call, reader *lineReader) (f fixedFields, err error) {
	a := c.Args
	if a.Has("file") && (reader.parseKey || reader.parseHeaders) {
		return f, cli.Usage("--file is not split into fields. Use --key and --header.")
	}
	if a.Has("key") {
		if f.key, err = fixedKey(a, reader); err != nil {
			return f, err
		}
	}

	partition, given, err := a.Integer("partition", 32)
	if err != nil || partition < 0 {
		return f, cli.Usage("--partition %s: expected the number of one partition.", a.Text("partition"))
	}
	if given {
		f.partition = new(int32(partition))
	}

	for _, pair := range a.All("header") {
		header, err := parseHeader(c, pair)
		if err != nil {
			return f, err
		}
		f.headers = append(f.headers, header)
	}
	return f, nil
}

// parseHeader reads NAME=VALUE, or NAME:VALUE if there is no equals sign.
func parseHeader(c *cli.Call, pair string) (client.Header, error) {
	name, value, ok := strings.Cut(pair, "=")
	if !ok {
		name, value, ok = strings.Cut(pair, ":")
	}
	if !ok || name == "" {
		return client.Header{}, cli.Usage("--header %s: expected name=value.", pair)
	}

	// urn:x=1 and sig:YWJjZA== look alike. What follows the colon may be a secret, so it is not shown.
	if prefix, _, hasColon := strings.Cut(name, ":"); hasColon && prefix != "" {
		c.Warnf("the name of the header %[1]s:... ends at its first =, and not at the colon. For a header named %[1]s, use -H %[1]s=VALUE.", prefix)
	}
	return client.Header{Key: name, Value: []byte(value)}, nil
}

func fixedKey(a *cli.Args, reader *lineReader) ([]byte, error) {
	text, err := a.One("key")
	switch {
	case err != nil:
		return nil, err
	case reader.parseKey || reader.whole != nil:
		return nil, cli.Usage("--key cannot be used with parse.key=true or --input json, where each line has its own key.")
	case reader.key == nil:
		return []byte(text), nil
	}
	key, err := reader.key([]byte(text))
	if err != nil {
		return nil, cli.Errorf("--key %v", err)
	}
	return append([]byte{}, key...), nil // an empty encoding is no null
}

func (f *fixedFields) apply(r *client.Record) {
	if f.key != nil {
		r.Key = f.key
	}
	if f.partition != nil {
		r.Partition = f.partition
	}
	r.Headers = append(r.Headers, f.headers...)
}

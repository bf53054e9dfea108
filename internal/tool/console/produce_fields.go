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

func readFixedFields(a *cli.Args, reader *lineReader) (f fixedFields, err error) {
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
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return f, cli.Usage("--header %s: expected name=value.", pair)
		}
		f.headers = append(f.headers, client.Header{Key: name, Value: []byte(value)})
	}
	return f, nil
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

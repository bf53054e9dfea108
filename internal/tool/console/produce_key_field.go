package console

import (
	"encoding/json"
	"strings"

	"barnabas/internal/operation/records"
	"barnabas/internal/tool/cli"
)

// keyField is the field of --key-field, in lines that are JSON objects.
type keyField struct {
	name   string
	fields *records.Fields
}

// checkKeyField rejects --key-field beside the options that give a record another key.
func checkKeyField(a *cli.Args) error {
	name, err := a.One("key-field")
	switch {
	case err != nil || !a.Has("key-field"):
		return err
	case name == "":
		return cli.Usage("--key-field is empty.")
	case a.Text("input") == "json":
		return cli.Usage("--key-field does not go together with --input json, where each line has its own key. " +
			"For lines that are values, leave out --input json.")
	}
	return a.Exclude("key-field", "key", "key-separator")
}

// readFieldOptions applies --key-field, and rejects the properties that contradict it or --input csv.
func (l *lineReader) readFieldOptions(a *cli.Args, props map[string]string) error {
	switch {
	case a.Text("input") == "csv":
		for _, name := range readerProperties {
			if _, given := props[name]; given {
				return cli.Usage("%s does not apply to --input csv.", name)
			}
		}
	case a.Has("key-field") && l.parseKey:
		return cli.Usage("--key-field does not go together with parse.key=true.")
	case a.Has("key-field"):
		name := a.Text("key-field")
		l.keyField, l.isJSON = &keyField{name, records.NewFields(name)}, true
	}
	return nil
}

// keyInLine returns the encoded key of a value in line n.
func (l *lineReader) keyInLine(value string, n int) (any, error) {
	field := l.keyField.fields.In([]byte(value))[0]
	isObject := strings.HasPrefix(strings.TrimSpace(value), "{")
	text := records.FieldText(field)
	switch {
	case !isObject || field == nil && !json.Valid([]byte(value)):
		return nil, cli.Errorf("Line %d is not one JSON object, which --key-field needs. For a table, add --input csv.", n)
	case len(text) == 0 || string(field) == "null":
		return nil, errNoKey(int64(n), l.keyField.name)
	case l.keySchema != nil: // it takes JSON, so a string keeps its quotes
		text = field
	}
	return l.key.apply(string(text), "key", n)
}

// errNoKey is for an empty key too: on a compacted topic, all records with one would replace each other.
func errNoKey(line int64, field string) error {
	return cli.Errorf("Line %d has no key, because its %q is missing or empty.", line, field)
}

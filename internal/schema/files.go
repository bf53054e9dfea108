package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"barnabas/internal/java/textfile"
)

// FormatOf returns the format that the extension of a file stands for in any case, or "".
func FormatOf(file string) Format {
	switch strings.ToLower(filepath.Ext(file)) {
	case ".avsc":
		return Avro
	case ".proto":
		return Protobuf
	case ".json":
		return JSON
	}
	return ""
}

// ReadSource reads a schema as an editor saved it. name is for the errors.
func ReadSource(in io.Reader, name string, format Format) (Source, error) {
	data, err := textfile.ReadAll(in, MaxSize)
	source := Source{Format: format, Text: withLineFeeds(string(data))}
	if format == Avro {
		source.Text = withoutComments(source.Text)
	}
	if err == nil && format != Protobuf {
		err = checkSyntax(source.Text)
	}
	if err != nil {
		return Source{}, fmt.Errorf("schema file %s: %w", name, err)
	}
	return source, nil
}

func readSourceFile(file string, format Format) (Source, error) {
	in, err := os.Open(file)
	if err != nil {
		return Source{}, err
	}
	defer in.Close()
	return ReadSource(in, file, format)
}

// withLineFeeds ends lines with LF, without which a comment would not end.
func withLineFeeds(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}

// checkSyntax names the line in which a text stops being JSON.
func checkSyntax(text string) error {
	if i := slices.IndexFunc(strings.Split(text, "\n"), func(line string) bool { return !utf8.ValidString(line) }); i >= 0 {
		return fmt.Errorf("line %d is not UTF-8; save the file as UTF-8", i+1)
	}
	return withLine(text, json.Unmarshal([]byte(text), new(json.RawMessage)))
}

// withLine adds the line to a syntax error in JSON, and returns any other as it is.
func withLine(text string, err error) error {
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return err
	}
	before := withLineFeeds(text[:max(0, syntax.Offset-1)])
	return fmt.Errorf("line %d: invalid JSON: %w", 1+strings.Count(before, "\n"), err)
}

// Load parses a schema file, and the local files that it refers to.
func Load(file string, importPath ...string) (*Schema, error) {
	format := FormatOf(file)
	if format == "" {
		return nil, fmt.Errorf("schema file %s: expected a name that ends in .avsc (Avro), .proto (Protobuf) or .json (JSON Schema)", file)
	}
	source, err := readSourceFile(file, format)
	if err != nil {
		return nil, err
	}

	// Unlike a registry, the parser takes JSON Schemas that form a cycle, which it opens itself.
	// It also reports what is wrong with an import, but cannot search for an Avro type.
	path := ImportPath{Directories: importPath, File: file}
	if whole, err := path.Resolve(source); err == nil {
		source = whole
	} else if format == Avro {
		return nil, fmt.Errorf("schema file %s: %w", file, err)
	}

	p := Options{}.start()
	p.open = func(name string) (string, error) {
		found := path.search(name, format)
		if found == "" {
			return "", fmt.Errorf("%w, nor a file below its directory", errNoReference)
		}
		imported, err := readSourceFile(found, format)
		return imported.Text, err
	}
	parsed, err := p.parse(source)
	if err != nil {
		return nil, fmt.Errorf("schema file %s: %w", file, err)
	}

	s := newSchema(parsed, 0)
	s.path = path
	if p, ok := s.codec.(*protobufCodec); ok && p.file.Messages().Len() == 0 {
		return nil, fmt.Errorf("schema file %s defines no message", file)
	}
	return s, nil
}

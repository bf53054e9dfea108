package schema

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestImportsThatCannotBeFollowedNameTheCause(t *testing.T) {
	root := t.TempDir()
	uses := func(name, other string) string { return avroRecord(name, `{"name":"f","type":"`+other+`"}`) }
	for name, text := range map[string]string{
		"outside.json":       `{}`,
		"in/top.json":        `{}`,
		"in/a/up.json":       `{"$ref":"../top.json"}`,
		"in/a/escapes.json":  `{"$ref":"../../outside.json"}`,
		"in/a/linked.json":   `{"$ref":"../link.json"}`,
		"in/a/escapes.proto": `import "../../outside.json";`,
		"in/cycle.avsc":      uses("A", "B"),
		"in/b.avsc":          uses("B", "A"),
		"in/ambiguous.avsc":  uses("C", "D"),
		"in/v1/d.avsc":       uses("D", "int"),
		"in/v2/d.avsc":       uses("D", "long"),
		"in/missing.avsc":    uses("E", "F"),
		"in/v1/f.avsc":       `{"type":`,
	} {
		file := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../outside.json", filepath.Join(root, "in/link.json")); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct{ file, importPath, want string }{
		{"in/a/up.json", "in", ""},
		{"in/a/up.json", "in/a", "within the import path"},
		{"in/a/escapes.json", "in", "within the import path"},
		{"in/a/linked.json", "in", "within the import path"},
		{"in/a/escapes.proto", "in", "within the import path"},
		{"in/cycle.avsc", "in", "refers to itself"},
		{"in/ambiguous.avsc", "in", "d.avsc define D"},
		{"in/ambiguous.avsc", "in/v2", ""},
		{"in/missing.avsc", "in", "f.avsc: line 1"},
		{"in/missing.avsc", "in/v2", `unknown type "F"`},
	} {
		path := ImportPath{File: filepath.Join(root, c.file), Directories: []string{filepath.Join(root, c.importPath)}}
		source, err := readSourceFile(path.File, FormatOf(c.file))
		if err == nil {
			_, err = path.Resolve(source)
		}
		expectError(t, c.file+" with "+c.importPath, err, c.want)
	}
}

func TestASyntaxErrorInAnImportedJSONSchemaNamesItsFile(t *testing.T) {
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "unit.json"), []byte(`{"$id":"urn:unit",}`), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, ref := range []string{"unit.json", "urn:unit"} {
		var messages []string
		path := ImportPath{File: filepath.Join(root, "order.json"), Directories: []string{root}}
		path.warn = func(warning string) { messages = append(messages, warning) }
		if _, err := path.Resolve(Source{Format: JSON, Text: `{"$ref":"` + ref + `"}`}); err != nil {
			messages = append(messages, err.Error())
		}

		if len(messages) != 1 || !strings.Contains(messages[0], "unit.json: line 1") {
			t.Errorf("$ref %s: messages = %q, want one that names line 1 of unit.json", ref, messages)
		}
	}
}

package lists

import (
	"go/ast"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// treePath matches a path from the root, an import path of this module, or a page with an anchor.
var treePath = regexp.MustCompile(
	`^(?:barnabas/)?((?:barnabastest|bench|client|cmd|docs|examples|internal|packaging|test)(?:/[\w.-]+)*)(?:#[\w-]+)?$`)

func TestPathsInLintListsExist(t *testing.T) {
	paths := 0
	check := func(file, variable string, n ast.Node) {
		text, _ := stringLiteral(n)
		if match := treePath.FindStringSubmatch(text); match != nil {
			paths++
			if _, err := fs.Stat(tree, match[1]); err != nil {
				t.Errorf("%s: %s names %s, which does not exist; rename or remove the entry", file, variable, match[1])
			}
		}
	}

	for _, file := range goFiles(t, "internal/lint") {
		for variable, list := range packageLists(parse(t, file)) {
			for n := range ast.Preorder(list) {
				check(file, variable, n)
			}
		}
	}

	if paths < 100 {
		t.Errorf("recognized %d paths, want at least 100", paths)
	}
}

// A stale exemption would cover the next function that gets its name.
func TestTextsInLintListsExist(t *testing.T) {
	var writers []string
	for _, dir := range names(t, "internal/lint/storage_test.go", "partitionWriters") {
		writers = append(writers, sourceFiles(t, dir)...)
	}
	product := slices.DeleteFunc(goFiles(t, "internal"), isTest)

	for _, list := range []struct {
		file, variable string
		in             []string
		before, after  string // patterns around the entry
	}{
		{"storage_test.go", "logDirectoryWriters", writers, `\nfunc (\(.*?\) )?`, `\(`},
		{"log_test.go", "logWrappers", product, ``, `\(`},
		{"properties_test.go", "getters", sourceFiles(t, "internal/config"), `\nfunc \(.*?\) `, `\(`},
		{"properties_test.go", "clientProperties", product, `"`, `"`},
	} {
		var source strings.Builder
		for _, file := range list.in {
			source.WriteString(read(t, file))
		}

		file := path.Join("internal/lint", list.file)
		for _, name := range names(t, file, list.variable) {
			if !regexp.MustCompile(list.before + regexp.QuoteMeta(name) + list.after).MatchString(source.String()) {
				t.Errorf("%s: %s names %s, which the source does not have; rename or remove the entry", file, list.variable, name)
			}
		}
	}
}

func TestCallsWithComputedPropertyNamesExist(t *testing.T) {
	const list = "internal/lint/properties_test.go"
	product := goFiles(t, "internal")
	for _, entry := range names(t, list, "computedNames") {
		// The getter may be called through a function value, so only its argument is certain to be in the text.
		name, call, _ := strings.Cut(entry, ": ")
		_, argument, _ := strings.Cut(call, "(")

		hasCall := func(file string) bool {
			return strings.HasSuffix(file, "/"+name) && strings.Contains(withoutSpaces(read(t, file)), withoutSpaces(argument))
		}
		if !slices.ContainsFunc(product, hasCall) {
			t.Errorf("%s: computedNames has %q, which the source does not have; rename or remove the entry", list, entry)
		}
	}
}

func withoutSpaces(text string) string { return strings.ReplaceAll(text, " ", "") }

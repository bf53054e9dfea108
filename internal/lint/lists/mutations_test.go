package lists

import (
	"go/ast"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
)

// mutationList is a variable whose entries each change one text of the product in a build overlay.
type mutationList struct {
	file, variable string
	base           string // the directory that an entry's field "file" is relative to
	textField      string
}

var mutationLists = []mutationList{
	{"internal/zk/quorum/mutation_test.go", "mutations", "internal/zk/quorum", "old"},
	{"test/durability/replication/guards_test.go", "guards", ".", "code"},
	{"test/simulation/mutation_list_test.go", "mutations", ".", "after"},
}

// stringFields returns the fields of a struct literal, or of a map's entry, that are named and are string literals.
func stringFields(entry ast.Expr) map[string]string {
	fields := map[string]string{}
	ast.Inspect(entry, func(n ast.Node) bool {
		if pair, ok := n.(*ast.KeyValueExpr); ok {
			name, isField := pair.Key.(*ast.Ident)
			if value, isString := stringLiteral(pair.Value); isField && isString {
				fields[name.Name] = value
			}
		}
		return true
	})
	return fields
}

// Only "make soak" builds the mutations, so this reports a line that has changed under one.
func TestEveryMutationFindsItsLine(t *testing.T) {
	for _, list := range mutationLists {
		for i, entry := range elements(t, list.file, list.variable) {
			fields := stringFields(entry)
			file, text := path.Join(list.base, fields["file"]), fields[list.textField]
			source, err := fs.ReadFile(tree, file)

			switch n := strings.Count(string(source), text); {
			case fields["file"] == "" || text == "":
				t.Errorf("%s: entry %d of %s needs the named fields file and %s, as string literals", list.file, i+1, list.variable, list.textField)
			case strings.Contains(text, "\n"):
				t.Errorf("%s: %q spans lines, so a blank line or comment would break it; match within one line", list.file, text)
			case err != nil:
				t.Errorf("%s: %v; adapt the mutation", list.file, err)
			case n != 1:
				t.Errorf("%s: %s has %q %d times, want 1; adapt the mutation", list.file, file, text, n)
			}
		}
	}
}

func TestEveryPackageThatBuildsAnOverlayHasItsMutationsChecked(t *testing.T) {
	const flag = `"-` + `overlay"` // in two parts, so that this file does not match
	for _, file := range slices.Concat(goFiles(t, "internal"), goFiles(t, "test"), goFiles(t, "client")) {
		listed := slices.ContainsFunc(mutationLists, func(list mutationList) bool { return path.Dir(list.file) == path.Dir(file) })
		if !listed && strings.Contains(read(t, file), flag) {
			t.Errorf("%s builds with an overlay; add its mutations to mutationLists", file)
		}
	}
}

func TestTheSimulationsLockingPackagesExist(t *testing.T) {
	const file = "test/simulation/mutation_test.go"
	for _, name := range names(t, file, "lockingPackages") {
		if _, err := fs.Stat(tree, "internal/"+name); err != nil {
			t.Errorf("%s: %v; adapt lockingPackages", file, err)
		}
	}
}

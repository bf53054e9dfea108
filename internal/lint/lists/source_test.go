package lists

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// tree is the repository. All paths in this package are relative to its root.
var tree = os.DirFS("../../..")

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := fs.ReadFile(tree, file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func parse(t *testing.T, file string) *ast.File {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, read(t, file), parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// goFiles returns the Go files in and below dir, whatever their build tags.
func goFiles(t *testing.T, dir string) (files []string) {
	t.Helper()
	err := fs.WalkDir(tree, dir, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{"testdata", "node_modules"}, entry.Name()):
			return fs.SkipDir
		case !entry.IsDir() && path.Ext(file) == ".go":
			files = append(files, file)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func isTest(file string) bool { return strings.HasSuffix(file, "_test.go") }

// sourceFiles returns the files of the package in dir, without its tests.
func sourceFiles(t *testing.T, dir string) []string {
	t.Helper()
	return slices.DeleteFunc(goFiles(t, dir), func(file string) bool { return isTest(file) || path.Dir(file) != dir })
}

// packageLists returns the composite literals that a file assigns to package variables, by variable.
func packageLists(file *ast.File) map[string]*ast.CompositeLit {
	lists := map[string]*ast.CompositeLit{}
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok {
			for i, value := range spec.Values {
				if list, ok := value.(*ast.CompositeLit); ok {
					lists[spec.Names[i].Name] = list
				}
			}
		}
		_, isFunction := n.(*ast.FuncDecl)
		return !isFunction
	})
	return lists
}

// elements returns the elements of a slice or map that a file assigns to a package variable.
func elements(t *testing.T, file, variable string) []ast.Expr {
	t.Helper()
	list := packageLists(parse(t, file))[variable]
	if list == nil || len(list.Elts) == 0 {
		t.Fatalf("%s has no list %s; adapt this test", file, variable)
	}
	return list.Elts
}

// names returns the strings of such a slice, or the keys of such a map.
func names(t *testing.T, file, variable string) (found []string) {
	t.Helper()
	for _, element := range elements(t, file, variable) {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			element = pair.Key
		}
		name, ok := stringLiteral(element)
		if !ok {
			t.Fatalf("%s: an entry of %s is not a string literal", file, variable)
		}
		found = append(found, name)
	}
	return found
}

func stringLiteral(n ast.Node) (string, bool) {
	literal, ok := n.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil
}

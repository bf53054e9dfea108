package lint

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// program is the product's packages with their types, without tests.
type program struct {
	set      *token.FileSet
	files    []*ast.File
	info     *types.Info
	packages map[string]*types.Package
	compiled types.Importer // for the packages of other modules
}

type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

func goList(t *testing.T, args ...string) (packages []listedPackage) {
	t.Helper()
	list := exec.Command("go", append([]string{"list", "-C", root(t)}, args...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
	return packages
}

// loadProgram reads this module from source, so that a variable is the same object in all its packages.
func loadProgram(t *testing.T) *program {
	t.Helper()
	var ours []listedPackage // dependencies first
	others := []string{"-export", "-json=ImportPath,Export"}
	for _, listed := range goList(t, "-deps", "-json=ImportPath,Dir,GoFiles", "./cmd/...", "./barnabastest/...") {
		if within(listed.ImportPath, module) {
			ours = append(ours, listed)
		} else {
			others = append(others, listed.ImportPath)
		}
	}
	exports := map[string]string{}
	for _, listed := range goList(t, others...) {
		exports[listed.ImportPath] = listed.Export
	}
	p := &program{set: token.NewFileSet(), packages: map[string]*types.Package{}}
	p.info = &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{},
		Defs:  map[*ast.Ident]types.Object{},
		Uses:  map[*ast.Ident]types.Object{},
	}
	p.compiled = importer.ForCompiler(p.set, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for _, listed := range ours {
		p.add(t, listed)
	}
	return p
}

func (p *program) add(t *testing.T, listed listedPackage) {
	t.Helper()
	var files []*ast.File
	for _, name := range listed.GoFiles {
		file, err := parser.ParseFile(p.set, filepath.Join(listed.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	checked, err := (&types.Config{Importer: p}).Check(listed.ImportPath, p.set, files, p.info)
	if err != nil {
		t.Fatal(err)
	}
	p.packages[listed.ImportPath] = checked
	p.files = append(p.files, files...)
}

func (p *program) Import(path string) (*types.Package, error) {
	if checked := p.packages[path]; checked != nil {
		return checked, nil
	}
	return p.compiled.Import(path)
}

// object returns what a name or a selector refers to, or nil for any other expression.
func (p *program) object(e ast.Expr) types.Object {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return p.info.ObjectOf(e)
	case *ast.SelectorExpr:
		return p.info.ObjectOf(e.Sel)
	}
	return nil
}

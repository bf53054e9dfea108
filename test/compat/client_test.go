package compat

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/real"
)

func TestReleasedClientAPIRemains(t *testing.T) {
	source, _ := real.Release(t)
	old, now := clientAPI(t, source), clientAPI(t, "../..")
	t.Logf("%d declarations", len(old))
	if len(old) < 50 {
		t.Error("the API was not read")
	}
	for _, declaration := range old {
		if !slices.Contains(now, declaration) {
			t.Errorf("removed or changed: %s", declaration)
		}
	}
}

// clientAPI lists the exported declarations of package client in a source tree, as the
// compiler sees them.
func clientAPI(t *testing.T, tree string) (api []string) {
	export := real.Run(t, 20*time.Minute, exec.Command("go", "list", "-C", tree, "-export", "-f", "{{.Export}}", "./client"))
	pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", func(string) (io.ReadCloser, error) {
		return os.Open(strings.TrimSpace(export))
	}).Import("barnabas/client")
	must(t, err)
	add := func(prefix string, o types.Object) {
		if o.Exported() {
			api = append(api, prefix+o.Name()+" "+typeText(o.Type()))
		}
	}
	for _, name := range pkg.Scope().Names() {
		o := pkg.Scope().Lookup(name)
		if !o.Exported() {
			continue
		}
		add("", o)
		switch o := o.(type) {
		case *types.Const:
			api = append(api, name+" = "+o.Val().ExactString())
		case *types.TypeName:
			for prefix, receiver := range map[string]types.Type{name + ".": o.Type(), "*" + name + ".": types.NewPointer(o.Type())} {
				for method := range types.NewMethodSet(receiver).Methods() {
					add(prefix, method.Obj())
				}
			}
			switch u := o.Type().Underlying().(type) {
			case *types.Struct:
				for field := range u.Fields() {
					add(name+".", field)
				}
			case *types.Interface: // a new method breaks implementations
				api = append(api, fmt.Sprintf("%s has %d methods", name, u.NumMethods()))
			default:
				api = append(api, name+" is "+typeText(u))
			}
		}
	}
	return api
}

// typeText leaves out parameter names, which may change.
func typeText(t types.Type) string {
	s, ok := t.(*types.Signature)
	if !ok {
		return t.String()
	}
	list := func(tuple *types.Tuple) (texts []string) {
		for v := range tuple.Variables() {
			texts = append(texts, typeText(v.Type()))
		}
		return texts
	}
	return fmt.Sprintf("func%v %v variadic=%v", list(s.Params()), list(s.Results()), s.Variadic())
}

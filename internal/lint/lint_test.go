package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	module       = "barnabas"
	maxFileLines = 1000
	maxFuncLines = 150
)

// layers lists the directories of the product from lowest to highest. A directory
// may import itself and those before it. docs/internals/architecture.md shows the same order.
var layers = []string{
	"internal/sys",
	"internal/java",
	"internal/protocol",
	"internal/zk",
	"internal/config",
	"internal/bucket",
	"internal/schema",
	"internal/storage",
	"internal/security",
	"internal/clientconn",
	"internal/replica",
	"internal/origin",
	"internal/tier",
	"internal/cluster",
	"internal/coordinator",
	"internal/service",
	"internal/api",
	"internal/server",
	"internal/interbroker",
	"internal/cut",
	"internal/mirror",
	"internal/backup",
	"internal/registry",
	"internal/diagnosis",
	"internal/metrics",
	"internal/operation",
	"internal/declare",
	"internal/broker",
	"internal/launch",
	"internal/tool",
	"internal/weblogin",
	"internal/ui",
	"internal/restproxy",
	"cmd/barnabas",
}

// decisions names the files (or directories) that decide without I/O, clock, lock
// or goroutine: time comes in as an argument, effects go out as values.
var decisions = []string{
	"internal/security/acl",
	"internal/cluster/controller/core",
	"internal/cluster/balance",
	"internal/coordinator/group",
	"internal/coordinator/txn",
	"internal/coordinator/reconcile/decide.go",
	"internal/registry/catalog",
	"internal/diagnosis/notify/decide.go", "internal/diagnosis/notify/message.go",
	"internal/tier/catalog",
	"internal/coordinator/share", "internal/replica/delivery/window.go",
	"internal/zk/keeper/acl.go", "internal/zk/keeper/apply.go", "internal/zk/keeper/container.go", "internal/zk/keeper/core.go", "internal/zk/keeper/path.go",
	"internal/zk/keeper/prepare.go", "internal/zk/keeper/quota.go", "internal/zk/keeper/session.go", "internal/zk/keeper/snapshot.go", "internal/zk/keeper/tree.go", "internal/zk/keeper/watch.go",
	"internal/zk/keeper/replicated.go", "internal/zk/quorum/bootstrap.go", "internal/zk/quorum/roster.go",
	"internal/security/quota/bucket.go", "internal/security/quota/limits.go",
	"internal/cluster/health/detector.go", "internal/cluster/health/verdict.go", "internal/cluster/health/connectivity.go",
	"internal/cluster/health/accusations.go", "internal/cluster/health/padding.go",
	"internal/replica/isr.go",
	"internal/mirror/state", "internal/mirror/plan", "internal/mirror/compare",
	"internal/cut/cut.go", "internal/cut/assemble.go",
	"internal/storage/manifest/plan.go",
	"internal/declare/plan.go", "internal/declare/plan_topics.go", "internal/declare/plan_access.go",
	"internal/declare/plan_schemas.go", "internal/declare/order.go", "internal/declare/order_topics.go", "internal/declare/order_logins.go",
}

// notInDecisions are the imports that decision code must not have. log/slog is
// not among them: its levels are values, and a line to be logged is an effect.
var notInDecisions = []string{"os", "net", "sync", "context", "barnabas/internal/sys/vfs", "barnabas/internal/zk/zookeeper"}

// notCalled are the functions of otherwise harmless packages that decision code
// must not use.
var notCalled = map[string][]string{
	"time":   {"Now", "Since", "Until", "After", "AfterFunc", "NewTimer", "NewTicker", "Sleep"},
	"pacing": {"Sleep", "SleepOrWake"},
	"slog":   {"Default", "Debug", "Info", "Warn", "Error", "Log", "New"},
}

// free are directories outside the layers: the public client, the examples, and what
// only tests and benchmarks use.
var free = []string{"client", "barnabastest", "packaging", "test", "bench", "examples", "internal/lint"}

type source struct {
	path string // slashes, from the root of the tree
	file *ast.File
	test bool
}

func root(t *testing.T) string {
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			t.Fatal("no go.mod above the test's directory")
		}
		dir = filepath.Dir(dir)
	}
}

func parse(t *testing.T) (*token.FileSet, []source) {
	t.Helper()
	if parsed.set != nil {
		return parsed.set, parsed.sources
	}

	set := token.NewFileSet()
	var sources []source
	top := root(t)
	err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		if d.IsDir() {
			if path != top && (strings.HasPrefix(name, ".") || name == "testdata" || name == "bin" || name == "barnabas-data") {
				return fs.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") {
			return nil
		}
		f, err := parser.ParseFile(set, path, nil, parser.ParseComments)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(top, path)
		sources = append(sources, source{filepath.ToSlash(rel), f, strings.HasSuffix(name, "_test.go")})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	parsed.set, parsed.sources = set, sources
	return set, sources
}

// parsed is the result of parse. The tests run one at a time, and only read it.
var parsed struct {
	set     *token.FileSet
	sources []source
}

func directory(path string) string { return filepath.ToSlash(filepath.Dir(path)) }

func isFree(dir string) bool {
	return slices.ContainsFunc(free, func(f string) bool { return dir == f || strings.HasPrefix(dir, f+"/") })
}

// layer returns the position in layers of the entry that contains dir, or -1.
func layer(dir string) int {
	return slices.IndexFunc(layers, func(l string) bool { return within(dir, l) })
}

func within(dir, parent string) bool { return dir == parent || strings.HasPrefix(dir, parent+"/") }

func TestImportsPointDownwards(t *testing.T) {
	_, sources := parse(t)
	for _, s := range sources {
		from := directory(s.path)
		if isFree(from) {
			continue
		}
		if layer(from) < 0 {
			t.Errorf("%s: the directory is in none of `layers`; move it into the lowest one that its imports allow", s.path)
			continue
		}
		for _, spec := range s.file.Imports {
			path, _ := strconv.Unquote(spec.Path.Value)
			to, ours := strings.CutPrefix(path, module+"/")
			if !ours || layer(to) <= layer(from) {
				continue
			}
			t.Errorf("%s imports %s, which is not below it. Pass in what it needs as an argument or an interface that %s declares, or move the code down", s.path, to, from)
		}
	}
}

func TestEveryPackageSaysWhatItIs(t *testing.T) {
	_, sources := parse(t)
	comments := map[string]bool{}
	for _, s := range sources {
		if !s.test {
			dir := directory(s.path)
			comments[dir] = comments[dir] || s.file.Doc != nil && len(s.file.Doc.Text()) > 60
		}
	}
	for dir, ok := range comments {
		if !ok {
			t.Errorf("%s: no package comment. Say in doc.go what the package owns, what it rejects, its locks, its bytes on disk, and its invariants", dir)
		}
	}
}

func TestFilesAndFunctionsStaySmall(t *testing.T) {
	set, sources := parse(t)
	for _, s := range sources {
		if lines := set.File(s.file.Pos()).LineCount(); lines > maxFileLines {
			t.Errorf("%s has %d lines, more than %d: split it by idea", s.path, lines, maxFileLines)
		}
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			if lines := set.Position(f.End()).Line - set.Position(f.Pos()).Line + 1; lines > maxFuncLines {
				t.Errorf("%s: %s has %d lines, more than %d: give its parts names", s.path, f.Name.Name, lines, maxFuncLines)
			}
		}
	}
}

func TestTestsDoNotSleep(t *testing.T) {
	set, sources := parse(t)
	for _, s := range sources {
		if !s.test && !within(directory(s.path), "test") {
			continue
		}
		eachCall(s.file, func(pkg, name string, at token.Pos) {
			if pkg == "time" && name == "Sleep" {
				t.Errorf("%s: a test sleeps. Wait on the condition, or use testing/synctest", set.Position(at))
			}
		})
	}
}

func TestDecisionCodeHasNoClockAndNoIO(t *testing.T) {
	set, sources := parse(t)
	for _, s := range sources {
		if s.test || !slices.ContainsFunc(decisions, func(d string) bool { return within(s.path, d) }) {
			continue
		}
		for _, spec := range s.file.Imports {
			path, _ := strconv.Unquote(spec.Path.Value)
			if slices.Contains(notInDecisions, path) {
				t.Errorf("%s imports %s; decision code takes what it needs as arguments and returns effects", s.path, path)
			}
		}
		eachCall(s.file, func(pkg, name string, at token.Pos) {
			if slices.Contains(notCalled[pkg], name) {
				t.Errorf("%s: %s.%s in decision code; take `now` as an argument, return lines to log as effects", set.Position(at), pkg, name)
			}
		})
		ast.Inspect(s.file, func(n ast.Node) bool {
			if g, ok := n.(*ast.GoStmt); ok {
				t.Errorf("%s: a goroutine in decision code; its caller runs things", set.Position(g.Pos()))
			}
			return true
		})
	}
}

func eachCall(f *ast.File, visit func(pkg, name string, at token.Pos)) {
	ast.Inspect(f, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok {
			if id, ok := sel.X.(*ast.Ident); ok && id.Obj == nil {
				visit(id.Name, sel.Sel.Name, sel.Pos())
			}
		}
		return true
	})
}

package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// hintKind is where a command is printed, which decides who names its cluster.
type hintKind int

const (
	inMessage   hintKind = iota // the text itself must name the cluster
	inHelp                      // no cluster is in use, so it may rely on the default one where that works
	inExample                   // as inHelp, and test/operations/tools runs it
	inTask                      // as inHelp, and the whole text is a line for a shell
	inReference                 // only a page of the manual has it
	asArguments                 // the code that prints the words adds the cluster, and perhaps more words
)

// source is a text or a list of words in the program that may hold commands.
type source struct {
	at    string
	kind  hintKind
	text  string
	words []string
}

// unknownValue stands for what the program computes, and inUse for the options of its connection.
const unknownValue, inUse = "%v", "--bootstrap-server HOST:PORT"

var namesConnection = regexp.MustCompile(`(?i)connection|ClusterInUse`)

// collectSources returns the strings of the program's Go code and of the UI's scripts.
func collectSources(t *testing.T, top string) (all []source) {
	visit := func(path string, _ fs.DirEntry, err error) error {
		name, _ := filepath.Rel(top, path)
		switch {
		case err != nil:
			return err
		case strings.HasSuffix(path, "_test.go"), strings.Contains(path, "testdata"):
		case filepath.Ext(path) == ".go":
			all = append(all, goSources(t, path, name)...)
		case filepath.Ext(path) == ".js":
			all = append(all, scriptSources(t, path, name)...)
		}
		return nil
	}
	for _, dir := range []string{"cmd", "internal"} {
		if err := filepath.WalkDir(filepath.Join(top, dir), visit); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func goSources(t *testing.T, path, name string) (found []source) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
		at := func() string { return fmt.Sprintf("%s:%d", name, files.Position(node.Pos()).Line) }
		addWords := func(list []ast.Expr) {
			var words []string
			for _, e := range list {
				words = append(words, fold(e))
			}
			found = append(found, source{at: at(), kind: asArguments, words: words})
		}

		switch n := node.(type) {
		case *ast.CompositeLit:
			if n.Type != nil && types.ExprString(n.Type) == "[]string" {
				addWords(n.Elts)
			}
		case *ast.CallExpr:
			if strings.HasSuffix(types.ExprString(n.Fun), ".suggest") {
				found = append(found, source{at: at(), kind: asArguments, words: strings.Fields(fold(n.Args[0]))})
			}
			for i := range n.Args {
				if literal, ok := n.Args[i].(*ast.BasicLit); ok && literal.Kind == token.STRING {
					addWords(n.Args[i:])
				}
			}
		case *ast.BasicLit, *ast.BinaryExpr:
			if _, isPart := stack[len(stack)-1].(*ast.BinaryExpr); isPart && isSum(stack[len(stack)-1]) {
				break
			}
			if text := fold(n.(ast.Expr)); strings.Contains(text, "barnabas ") {
				found = append(found, source{at: at(), kind: kindOf(name, stack), text: withConnection(text, stack)})
			}
		}
		return true
	})
	return found
}

func isSum(node ast.Node) bool {
	sum, ok := node.(*ast.BinaryExpr)
	return ok && sum.Op == token.ADD
}

// fold returns the text of a sum of strings.
func fold(e ast.Expr) string {
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
		return text
	}
	if isSum(e) {
		return fold(e.(*ast.BinaryExpr).X) + fold(e.(*ast.BinaryExpr).Y)
	}
	if _, isClosure := e.(*ast.FuncLit); !isClosure && namesConnection.MatchString(types.ExprString(e)) && !strings.Contains(types.ExprString(e), "CommandLine") {
		return inUse
	}
	return unknownValue
}

var formatVerb = regexp.MustCompile(`%(?:\[(\d)\])?[svdq]`)

// withConnection replaces the verbs of a format whose arguments are the options of a connection.
func withConnection(format string, stack []ast.Node) string {
	call, ok := stack[len(stack)-1].(*ast.CallExpr)
	if !ok {
		return format
	}
	first := slices.IndexFunc(call.Args, func(e ast.Expr) bool { return fold(e) == format })
	next := first
	return formatVerb.ReplaceAllStringFunc(format, func(verb string) string {
		next++
		if index, err := strconv.Atoi(formatVerb.FindStringSubmatch(verb)[1]); err == nil {
			next = first + index
		}
		if next < len(call.Args) && fold(call.Args[next]) == inUse {
			return " " + inUse
		}
		return verb
	})
}

// kindOf tells by the field that a string is the value of.
func kindOf(file string, stack []ast.Node) hintKind {
	isCommand := strings.HasPrefix(file, "internal/tool/") || strings.HasPrefix(file, "cmd/")
	for _, node := range slices.Backward(stack) {
		var field string
		switch n := node.(type) {
		case *ast.KeyValueExpr:
			field = types.ExprString(n.Key)
		case *ast.AssignStmt:
			field = strings.TrimPrefix(filepath.Ext(types.ExprString(n.Lhs[0])), ".")
		case *ast.CallExpr:
			if types.ExprString(n.Fun) == "problem.Define" {
				return inReference
			}
		}

		switch {
		case field == "Examples":
			return inExample
		case field == "Command" && strings.HasPrefix(file, "internal/tool/howto/"):
			return inTask
		case isCommand && slices.Contains([]string{"Long", "Details", "Summary", "Text", "Texts"}, field):
			return inHelp
		}
	}

	if file == "internal/config/page.go" {
		return inReference
	}
	return inMessage
}

var (
	scriptComment    = regexp.MustCompile(`^\s*(//|/?\*)`)
	scriptOnCluster  = regexp.MustCompile("onCluster\\([\"`](.*?)[\"`]\\)")
	scriptExpression = regexp.MustCompile(`\$\{[^}]*\}`)
)

func scriptSources(t *testing.T, path, name string) (found []source) {
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	for i, line := range strings.Split(string(data), "\n") {
		if !strings.Contains(line, "barnabas ") || scriptComment.MatchString(line) {
			continue
		}
		text := scriptExpression.ReplaceAllStringFunc(line, func(expression string) string {
			if namesConnection.MatchString(expression) {
				return inUse
			}
			return unknownValue
		})
		text = scriptOnCluster.ReplaceAllString(text, `"$1 `+inUse+`"`)
		found = append(found, source{at: fmt.Sprintf("%s:%d", name, i+1), text: text})
	}
	return found
}

package lint

import (
	"go/ast"
	"go/parser"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	formatVerb = regexp.MustCompile(`%[-+# 0-9.*\[\]]*[a-zA-Z%]`)
	// A single letter, as in "v%d", is no word.
	messageWord = regexp.MustCompile(`[a-zA-Z]{2}`)
	// errorValue matches err, closeErr, result.Err and scanner.Err().
	errorValue = regexp.MustCompile(`(\berr|Err)(\(\))?$`)
	// notTests are packages that have functions with the same names as testing.TB.
	notTests = []string{"http", "log"}
)

// canFailATest reports whether s is a test or supports one. A fixture can reach
// its test through a field, without importing testing.
func canFailATest(s source) bool {
	importsTesting := slices.ContainsFunc(s.file.Imports, func(spec *ast.ImportSpec) bool { return spec.Path.Value == `"testing"` })
	inSupportPackage := within(s.path, "test") || within(s.path, "bench") || strings.HasSuffix(s.file.Name.Name, "test")
	return s.test || importsTesting || inSupportPackage
}

// failsWithoutAWord reports whether call fails a test and prints only values.
// It goes by the method's name, since many fixtures embed testing.TB.
func failsWithoutAWord(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || slices.Contains(notTests, types.ExprString(method.X)) {
		return false
	}

	switch method.Sel.Name {
	case "Error", "Fatal":
		plainError := len(call.Args) == 1 && errorValue.MatchString(types.ExprString(call.Args[0]))
		return !plainError && !slices.ContainsFunc(call.Args, printsAWord)
	case "Errorf", "Fatalf":
		passesOnAMessage := call.Ellipsis.IsValid()
		return !passesOnAMessage && !slices.ContainsFunc(call.Args, printsAWord)
	}
	return false
}

// printsAWord reports whether a literal in arg puts a word into the message.
// The literal in read("name") does not.
func printsAWord(arg ast.Expr) bool {
	switch arg := arg.(type) {
	case *ast.BinaryExpr:
		return printsAWord(arg.X) || printsAWord(arg.Y)
	case *ast.CallExpr:
		return strings.HasPrefix(types.ExprString(arg.Fun), "fmt.") && slices.ContainsFunc(arg.Args, printsAWord)
	}

	text, _ := stringLiteral(arg)
	return messageWord.MatchString(formatVerb.ReplaceAllString(text, " "))
}

func TestFailureMessagesHaveWords(t *testing.T) {
	set, sources := parse(t)
	for _, s := range sources {
		if !canFailATest(s) {
			continue
		}

		// Only statements count: err.Error() and fmt.Errorf are used for their results.
		for n := range ast.Preorder(s.file) {
			statement, ok := n.(*ast.ExprStmt)
			if !ok {
				continue
			}
			if call, ok := statement.X.(*ast.CallExpr); ok && failsWithoutAWord(call) {
				t.Errorf(`%s:%d: the failure message has no word. Name what was checked, what it was and what it should be: "start offset = 4, want 7"`,
					s.path, set.Position(call.Pos()).Line)
			}
		}
	}
}

func TestOnlyFailuresWithoutAWordAreRejected(t *testing.T) {
	for text, want := range map[string]bool{
		`t.Fatal()`:                        true,
		`t.Error(got)`:                     true,
		`t.Error(stderr)`:                  true,
		`t.Fatal(name, err)`:               true,
		`t.Fatal(read("name"))`:            true,
		`t.Fatal(fmt.Sprintf("%d", n))`:    true,
		`c.T().Fatalf("%v", err)`:          true,
		`w.t.Errorf("v%d:\n%+v", v, got)`:  true,
		`b.Errorf("%.20q%[1]s %ds", s, n)`: true,

		`t.Fatal(err)`:                         false,
		`t.Error(scanner.Err())`:               false,
		`t.Errorf("offset = %d, want 7", n)`:   false,
		`t.Fatal(name + " is missing")`:        false,
		`t.Fatal(fmt.Sprint("offset = ", n))`:  false,
		`t.Fatalf(format, args...)`:            false,
		`t.Log(got)`:                           false,
		`log.Fatal(serve())`:                   false,
		`http.Error(w, text, http.StatusGone)`: false,
	} {
		call, err := parser.ParseExpr(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := failsWithoutAWord(call.(*ast.CallExpr)); got != want {
			t.Errorf("%s: rejected = %t, want %t", text, got, want)
		}
	}
}

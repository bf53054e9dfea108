package lint

import (
	"flag"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strconv"
	"testing"
)

var listMessages = flag.Bool("messages", false, "print every log message")

// messageAt gives the position of the message among the arguments of slog's
// methods. With has none.
var messageAt = map[string]int{
	"Debug": 0, "Info": 0, "Warn": 0, "Error": 0, "DebugContext": 1, "InfoContext": 1, "WarnContext": 1, "ErrorContext": 1,
	"Log": 2, "LogAttrs": 2, "With": -1,
}

// logWrappers pass a message and its attributes on to a logger, or return them as
// an effect. Their callers are checked in their place. The key is a
// call's function expression, the value the position of the message.
var logWrappers = map[string]int{
	"s.warn": 1, "c.s.warn": 1, "out.Log": 0, "c.log": 1, "m.warn": 0, "m.info": 0,
}

var (
	// notLoggers have methods with the same names.
	notLoggers = regexp.MustCompile(`^(http|math|jute|t|tb)$|\.(t|tb)$`)
	snakeCase  = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`)
	// paraphrases are words that operators would not search for.
	paraphrases = regexp.MustCompile(`\b(answer\w*|folders?|refus\w+|room|cut|damaged|under way|anew|mend\w*|can't)\b`)
)

// logCall returns the position of the message if call logs.
func logCall(call *ast.CallExpr) (at int, ok bool) {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return 0, false
	}
	if at, ok := logWrappers[types.ExprString(method)]; ok {
		return at, len(call.Args) > at
	}
	at, ok = messageAt[method.Sel.Name]
	return at, ok && len(call.Args) > at && !notLoggers.MatchString(types.ExprString(method.X))
}

func stringLiteral(e ast.Expr) (string, bool) {
	if sum, ok := e.(*ast.BinaryExpr); ok {
		left, leftOK := stringLiteral(sum.X)
		right, rightOK := stringLiteral(sum.Y)
		return left + right, leftOK && rightOK
	}
	literal, ok := e.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil
}

// attributeKeys returns the literal keys of a list of pairs and slog.Attr values.
func attributeKeys(args []ast.Expr) (keys []string) {
	for i := 0; i < len(args); i++ {
		if key, ok := stringLiteral(args[i]); ok && i+1 < len(args) { // go vet reports a key without a value
			keys = append(keys, key)
			i++
		} else if call, ok := args[i].(*ast.CallExpr); ok {
			keys = append(keys, attributeKeys(call.Args)...) // slog.String(key, value), or append(args, key, value)
		} else if list, ok := args[i].(*ast.CompositeLit); ok {
			keys = append(keys, attributeKeys(list.Elts)...)
		}
	}
	return keys
}

// assigned returns what a function assigns to e, if that is a variable; else e.
func assigned(f ast.Node, e ast.Expr) (values []ast.Expr) {
	variable, ok := e.(*ast.Ident)
	if !ok {
		return []ast.Expr{e}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if a, ok := n.(*ast.AssignStmt); ok {
			for i, left := range a.Lhs {
				if types.ExprString(left) == variable.Name {
					values = append(values, a.Rhs[min(i, len(a.Rhs)-1)])
				}
			}
		}
		return true
	})
	return values
}

func checkLogCall(t *testing.T, where string, f ast.Node, call *ast.CallExpr, at int) {
	keys := attributeKeys(call.Args[at+1:])
	if last, ok := call.Args[len(call.Args)-1].(*ast.Ident); ok && call.Ellipsis.IsValid() {
		keys = append(keys, attributeKeys(assigned(f, last))...)
	}
	for _, key := range keys {
		if !snakeCase.MatchString(key) {
			t.Errorf("%s: log key %q is not snake_case", where, key)
		}
	}
	if at < 0 {
		return
	}
	if _, isField := call.Args[at].(*ast.SelectorExpr); isField && call.Ellipsis.IsValid() {
		return // performs the effect of a wrapper
	}
	for _, value := range assigned(f, call.Args[at]) {
		message, constant := stringLiteral(value)
		if !constant {
			t.Errorf("%s: the log message %s is not constant; move its variable parts into attributes", where, types.ExprString(value))
		} else if word := paraphrases.FindString(message); word != "" {
			t.Errorf("%s: %q in a log message; use the standard term (response, directory, reject, disk space, truncate, corrupt, failed)", where, word)
		}
		if *listMessages {
			fmt.Printf("%s: %s %v\n", where, message, keys)
		}
	}
}

func TestLogMessagesAreConstantWithSnakeCaseKeys(t *testing.T) {
	set, sources := parse(t)
	calls := 0
	for _, s := range sources {
		if s.test || within(s.path, "test") || within(s.path, "bench") {
			continue
		}
		for _, declaration := range s.file.Decls {
			ast.Inspect(declaration, func(n ast.Node) bool {
				if call, ok := n.(*ast.CallExpr); ok && len(call.Args) > 0 {
					if at, ok := logCall(call); ok {
						calls++
						checkLogCall(t, fmt.Sprint(s.path, ":", set.Position(call.Pos()).Line), declaration, call, at)
					}
				}
				return true
			})
		}
	}
	if calls < 100 {
		t.Errorf("only %d log calls were recognized", calls)
	}
}

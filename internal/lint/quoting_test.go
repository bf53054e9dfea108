package lint

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const problemPackage = module + "/internal/protocol/problem"

// An operator pastes a printed command into a shell, and any client can choose the name of a group.
// So each word that the program computes for such a command must come from problem.Quote.
func TestPrintedCommandsQuoteWhatTheyCompute(t *testing.T) {
	f := loadFlow(t)
	var inExamples []string
	checked := 0
	for _, file := range f.files {
		ast.Inspect(file, func(node ast.Node) bool {
			text, isText := f.template(node)
			for _, value := range text.inCommands() {
				checked++
				switch at := f.set.Position(value.expr.Pos()); {
				case value.verb != 'q' && f.isQuoted(value.expr, map[types.Object]bool{}):
				case at.Filename == unquotedCommands:
					inExamples = append(inExamples, types.ExprString(value.expr))
				default:
					t.Errorf("%s: %s is part of a printed command; pass it through problem.Quote, or use Call.Suggest", at, types.ExprString(value.expr))
				}
			}
			_, isSum := node.(*ast.BinaryExpr)
			return !isText || !isSum
		})
	}

	if checked < 40 {
		t.Errorf("found %d computed words in commands, want at least 40", checked)
	}
	if want := []string{"inFormat", "inSum", "inGoQuotes", "afterOption", "copied"}; !slices.Equal(inExamples, want) {
		t.Errorf("faults in %s = %q, want %q", unquotedCommands, inExamples, want)
	}
}

var scriptCommand = regexp.MustCompile("`barnabas [^`]*`")

func TestCommandsOfTheUIQuoteWhatTheyCompute(t *testing.T) {
	checked := 0
	for name, text := range textFiles(t) {
		if !strings.HasPrefix(name, "internal/ui/assets/") {
			continue
		}
		for _, command := range scriptCommand.FindAllString(text, -1) {
			checked++
			if strings.Count(command, "${") != strings.Count(command, "${shellWord(") {
				t.Errorf("%s: %s has a value that does not pass through shellWord", name, command)
			}
		}
	}
	if checked == 0 {
		t.Error("found no computed command in the UI, want some")
	}
}

// hole stands for a computed value in a template.
const hole = "\x00"

// template is a text that the program puts together, with a value for each hole.
type template struct {
	text   string
	values []computed
}

type computed struct {
	expr ast.Expr
	verb byte
}

func (t *template) add(other template) {
	t.text += other.text
	t.values = append(t.values, other.values...)
}

var indexedVerb = regexp.MustCompile(`%%|%(?:\[(\d)\])?[-+#.\d]*[a-zA-Z]`)

// template returns the text of a sum of strings, or of a call that has a format and its arguments.
func (f *flow) template(node ast.Node) (t template, ok bool) {
	switch n := node.(type) {
	case *ast.BinaryExpr:
		if basic, isBasic := f.info.TypeOf(n).Underlying().(*types.Basic); isBasic && basic.Info()&types.IsString != 0 && n.Op == token.ADD {
			return f.fold(n), true
		}
	case *ast.CallExpr:
		if signature, isFunc := f.info.TypeOf(n.Fun).(*types.Signature); isFunc && signature.Variadic() {
			if last := signature.Params().Len() - 2; last >= 0 && last+1 < len(n.Args) && signature.Params().At(last).Name() == "format" {
				return f.format(f.fold(n.Args[last]).text, n.Args[last+1:]), true
			}
		}
	}
	return t, false
}

func (f *flow) fold(e ast.Expr) (t template) {
	if value := f.info.Types[e].Value; value != nil && value.Kind() == constant.String {
		return template{text: strings.ReplaceAll(constant.StringVal(value), hole, "\n")}
	}
	if sum, ok := ast.Unparen(e).(*ast.BinaryExpr); ok && sum.Op == token.ADD {
		t.add(f.fold(sum.X))
		t.add(f.fold(sum.Y))
		return t
	}
	return template{hole, []computed{{expr: e}}}
}

func (f *flow) format(format string, args []ast.Expr) (t template) {
	next := 0
	t.text = indexedVerb.ReplaceAllStringFunc(format, func(verb string) string {
		if index, err := strconv.Atoi(indexedVerb.FindStringSubmatch(verb)[1]); err == nil {
			next = index - 1
		}
		if verb == "%%" || next >= len(args) {
			return verb
		}
		argument := f.fold(args[next])
		for _, value := range argument.values {
			t.values = append(t.values, computed{value.expr, verb[len(verb)-1]})
		}
		next++
		return argument.text
	})
	return t
}

// printedCommand matches a command up to the first word of the sentence around it: its name, perhaps an action,
// and then options with their values, placeholders and holes.
var printedCommand = regexp.MustCompile(`\bbarnabas [a-z][a-z-]*(?: [a-z][a-z-]*)?\x00*` +
	`(?: +(?:-[\w.=\x00-]+(?: [a-z\d'][\w.=:/*'\x00-]*)?|[A-Z:_=]+\b|[\w.=:/'-]*\x00[\w.=:/'\x00-]*))*`)

// inCommands returns the values that are words, or parts of words, of a command.
func (t template) inCommands() (values []computed) {
	text := strings.NewReplacer(". ", "\n ", ": ", "\n ", "barnabas version", "").Replace(t.text)
	for _, span := range printedCommand.FindAllStringIndex(text, -1) {
		values = append(values, t.values[strings.Count(text[:span[0]], hole):strings.Count(text[:span[1]], hole)]...)
	}
	return values
}

// quoting are the functions whose results a shell takes literally.
var quoting = []string{
	problemPackage + ".Quote", "(" + problemPackage + ".Connection).Options", module + "/internal/backup.quoteOptions",
	"strconv.Itoa", "strconv.FormatInt", cliPackage + ".Itoa", cliPackage + ".JoinInts",
}

// isQuoted reports whether all values of an expression are numbers, constants or results of quoting.
func (f *flow) isQuoted(e ast.Expr, seen map[types.Object]bool) bool {
	if e == nil {
		return false
	}
	if basic, ok := f.info.TypeOf(e).Underlying().(*types.Basic); f.info.Types[e].Value != nil || ok && basic.Info()&types.IsNumeric != 0 {
		return true
	}
	areQuoted := func(list ...ast.Expr) bool {
		return len(list) > 0 && !slices.ContainsFunc(list, func(e ast.Expr) bool { return !f.isQuoted(e, seen) })
	}
	holdsQuoted := func(variable types.Object) bool {
		wasSeen := seen[variable]
		seen[variable] = true
		return wasSeen || areQuoted(f.assigned[variable]...)
	}

	switch e := ast.Unparen(e).(type) {
	case *ast.BinaryExpr:
		return areQuoted(e.X, e.Y)
	case *ast.CallExpr:
		callee, ok := f.object(e.Fun).(*types.Func)
		switch {
		case !ok:
			return false
		case slices.Contains(quoting, callee.FullName()):
			return true
		case callee.FullName() == "fmt.Sprintf":
			return areQuoted(e.Args...)
		}
		return holdsQuoted(callee.Signature().Results().At(0))
	case *ast.Ident: // not a field, which may also be decoded from a response
		return holdsQuoted(f.object(e))
	}
	return false
}

package lint

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/tool"
)

const (
	toolPackage = module + "/internal/tool"
	cliPackage  = toolPackage + "/cli"
)

// extensions are the functions that add to a command which another package defines.
var extensions = map[string]string{"ExtendWhy": "why"}

// An option that a command lacks is never given, so a misspelled name silently turns a check off.
// Code that several commands share may read what one of them defines.
func TestCommandsReadOnlyTheOptionsThatTheyDefine(t *testing.T) {
	f := loadFlow(t)
	code := toolDeclarations(f)

	reads := optionNames(f, code)
	if len(reads) < 500 {
		t.Fatalf("found %d names of options, want over 500", len(reads))
	}

	inExamples := map[int]string{}
	for _, name := range reads {
		option := constant.StringVal(f.info.Types[name].Value)
		commands := code.commandsAt(name.Pos())
		isOfUI := option == "schema-registry" && code.at(name.Pos()).pkg == cliPackage // that command is defined outside internal/tool
		if option == "" || isOfUI || slices.ContainsFunc(commands, func(command string) bool { return defines(command, option) }) {
			continue
		}

		if at := f.set.Position(name.Pos()); at.Filename == misreadOptions {
			inExamples[at.Line] = option
		} else {
			t.Errorf("%s: --%s is no option of %s. Correct the name, or define the option", at, option, strings.Join(commands, " or "))
		}
	}

	text, err := os.ReadFile(misreadOptions)
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(string(text), "\n") {
		if _, want, _ := strings.Cut(line, "// want "); inExamples[i+1] != want {
			t.Errorf("%s:%d: the rule reports %q, want %q", misreadOptions, i+1, inExamples[i+1], want)
		}
	}
}

// defines reports whether a command has an option of this full name. A letter or an alias reads nothing.
func defines(command, name string) bool {
	option, _ := tool.Find(command).Option(name)
	return option.Name == name
}

// declaration is a function, variable or constant of a package below internal/tool.
type declaration struct {
	node     ast.Node
	pkg      string
	commands map[string]bool // those whose definitions lead to it
}

type declarations map[types.Object]*declaration

func toolDeclarations(f *flow) declarations {
	all := declarations{}
	add := func(name *ast.Ident, node ast.Node) {
		if o := f.info.Defs[name]; o != nil && within(o.Pkg().Path(), toolPackage) {
			all[o] = &declaration{node, o.Pkg().Path(), map[string]bool{}}
		}
	}
	for _, file := range f.files {
		for _, decl := range file.Decls {
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				add(decl.Name, decl)
			case *ast.GenDecl:
				for _, spec := range decl.Specs {
					if value, ok := spec.(*ast.ValueSpec); ok {
						add(value.Names[0], value)
					}
				}
			}
		}
	}

	for o, d := range all {
		for _, command := range append(commandsDefinedIn(f, d.node), strings.Fields(extensions[o.Name()])...) {
			all.markReached(f, d, command)
		}
	}
	return all
}

// commandsDefinedIn returns the names in the literals of type cli.Command.
func commandsDefinedIn(f *flow, node ast.Node) (names []string) {
	ast.Inspect(node, func(n ast.Node) bool {
		if pair, ok := n.(*ast.KeyValueExpr); ok && f.object(pair.Key) == cliMember(f, "Command", "Name") {
			values, _ := f.strings(pair.Value)
			names = append(names, values...)
		}
		return true
	})
	return names
}

func cliMember(f *flow, typeName, member string) types.Object {
	cli := f.packages[cliPackage]
	found, _, _ := types.LookupFieldOrMethod(cli.Scope().Lookup(typeName).Type(), true, cli, member)
	return found
}

// markReached marks a declaration, and all that it refers to, as code of a command.
func (all declarations) markReached(f *flow, d *declaration, command string) {
	if d == nil || d.commands[command] {
		return
	}
	d.commands[command] = true

	ast.Inspect(d.node, func(n ast.Node) bool {
		if name, ok := n.(*ast.Ident); ok {
			used := f.info.Uses[name]
			if function, ok := used.(*types.Func); ok {
				used = function.Origin()
			}
			all.markReached(f, all[used], command)
		}
		return true
	})
}

// at returns the declaration that contains a position, or nil.
func (all declarations) at(pos token.Pos) *declaration {
	for _, d := range all {
		if d.node.Pos() <= pos && pos < d.node.End() {
			return d
		}
	}
	return nil
}

// commandsAt returns the commands that may run some code. The parser serves all of them, and a
// method that is called only through an interface serves those of its package.
func (all declarations) commandsAt(pos token.Pos) []string {
	d := all.at(pos)
	if len(d.commands) > 0 && d.pkg != cliPackage {
		return slices.Sorted(maps.Keys(d.commands))
	}

	commands := map[string]bool{}
	for _, other := range all {
		if other.pkg == d.pkg || d.pkg == cliPackage {
			maps.Copy(commands, other.commands)
		}
	}
	return slices.Sorted(maps.Keys(commands))
}

// optionNames returns the constants below internal/tool that reach a method of cli.Args as the name of an option.
func optionNames(f *flow, code declarations) (names []ast.Expr) {
	// Each method has a function that picks the arguments which name options.
	type pick func([]ast.Expr) []ast.Expr
	first := func(args []ast.Expr) []ast.Expr { return args[:1] }
	all := func(args []ast.Expr) []ast.Expr { return args }
	fromThird := func(args []ast.Expr) []ast.Expr { return args[2:] }
	readers := map[types.Object]pick{}
	for method, which := range map[string]pick{
		"Has": first, "Positional": first, "All": first, "One": first, "Files": first, "Text": first,
		"Integer": first, "Trimmed": first, "Require": all, "Exclude": all, "Count": all, "OnlyWith": fromThird,
	} {
		readers[cliMember(f, "Args", method)] = which
	}

	var queue []ast.Expr
	for _, call := range f.calls {
		if which, ok := readers[f.object(call.Fun)]; ok {
			queue = append(queue, which(call.Args)...)
		}

		// A method may also be the test of a search, as in slices.IndexFunc(names, a.Has).
		if len(call.Args) == 2 && f.object(call.Args[1]) == cliMember(f, "Args", "Has") {
			queue = append(queue, call.Args[0])
		}
	}

	seen := map[ast.Expr]bool{nil: true}
	for ; len(queue) > 0; queue = queue[1:] {
		e := ast.Unparen(queue[0])
		if seen[e] || isDefinition(f, e) {
			continue
		}
		seen[e] = true

		value := f.info.Types[e].Value
		if value == nil {
			queue = append(queue, stepBackToColumn(f, e)...)
		} else if value.Kind() == constant.String && code.at(e.Pos()) != nil {
			names = append(names, e)
		}
	}
	return names
}

// stepBackToColumn is flow.stepBack, except that row[0] takes only that column of a table of arrays.
func stepBackToColumn(f *flow, e ast.Expr) (cells []ast.Expr) {
	cell, ok := e.(*ast.IndexExpr)
	if !ok || f.info.Types[cell.Index].Value == nil {
		return f.stepBack(e)
	}
	row, ok := f.info.TypeOf(cell.X).(*types.Array)
	if !ok {
		return f.stepBack(e)
	}

	column, _ := constant.Int64Val(f.info.Types[cell.Index].Value)
	seen := map[ast.Expr]bool{}
	for queue := []ast.Expr{cell.X}; len(queue) > 0; queue = queue[1:] {
		literal, ok := queue[0].(*ast.CompositeLit)
		if ok && types.Identical(f.info.TypeOf(literal), row) {
			cells = append(cells, nth(literal.Elts, int(column)))
		} else if !seen[queue[0]] {
			seen[queue[0]] = true
			queue = append(queue, f.stepBack(queue[0])...)
		}
	}
	return cells
}

// isDefinition reports whether an expression is a field of one of cli's types. A name from there is that of
// the running command's own option or action, which other tests check. The flow would mix those of all commands.
func isDefinition(f *flow, e ast.Expr) bool {
	field, ok := f.object(e).(*types.Var)
	return ok && field.IsField() && field.Pkg().Path() == cliPackage
}

package lint

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// flow traces strings and functions back to where they are written. It errs toward too many values:
// it ignores the order of statements, takes a field to be one variable for all values of its struct,
// and takes a slice or map for any of its elements.
type flow struct {
	*program
	// assigned has the values of each variable, field, parameter and result. nil is an unknown value.
	assigned map[types.Object][]ast.Expr
	calls    []*ast.CallExpr
	callees  map[*ast.CallExpr][]*types.Signature
}

// The files with mistakes that the rules must find.
const (
	misreadProperties = "testdata/misread.go"
	misreadOptions    = "testdata/misread_options.go"
	unquotedCommands  = "testdata/unquoted.go"
)

// sharedFlow is loaded once, because that takes most of the package's time. Its tests are not parallel.
var sharedFlow *flow

// loadFlow returns the flow of the product and of the files with mistakes.
func loadFlow(t *testing.T) *flow {
	t.Helper()
	if sharedFlow == nil {
		p := loadProgram(t)
		p.add(t, listedPackage{ImportPath: "misread", GoFiles: []string{misreadProperties}})
		p.add(t, listedPackage{ImportPath: module + "/internal/tool/misread", GoFiles: []string{misreadOptions}})
		p.add(t, listedPackage{ImportPath: "unquoted", GoFiles: []string{unquotedCommands}})
		sharedFlow = newFlow(p)
	}
	return sharedFlow
}

func newFlow(p *program) *flow {
	f := &flow{program: p, assigned: map[types.Object][]ast.Expr{}, callees: map[*ast.CallExpr][]*types.Signature{}}
	for _, file := range p.files {
		f.collect(file, nil)
	}
	// A function that is passed as an argument gives further calls a callee.
	for more := true; more; {
		more = false
		for _, call := range f.calls {
			for _, origin := range f.origins(call.Fun) {
				if callee := f.function(origin); callee != nil && !slices.Contains(f.callees[call], callee) {
					f.bind(call, callee)
					more = true
				}
			}
		}
	}
	return f
}

// collect records the assignments and calls in a file, or in the body of the function in.
func (f *flow) collect(body ast.Node, in *types.Signature) {
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Body != nil {
				f.collect(n.Body, f.function(n.Name))
			}
			return false
		case *ast.FuncLit:
			f.collect(n.Body, f.function(n))
			return false
		case *ast.CallExpr:
			f.calls = append(f.calls, n)
		case *ast.AssignStmt:
			for i, to := range n.Lhs {
				if n.Tok == token.ADD_ASSIGN {
					f.assign(f.variable(to), nil)
				} else {
					f.assign(f.variable(to), nth(n.Rhs, i))
				}
			}
		case *ast.ValueSpec:
			for i := 0; i < len(n.Names) && len(n.Values) > 0; i++ {
				f.assign(f.object(n.Names[i]), nth(n.Values, i))
			}
		case *ast.ReturnStmt:
			if len(n.Results) > 0 {
				f.assign(in.Results().At(0), n.Results[0])
			}
		case *ast.RangeStmt:
			f.assign(f.object(n.Key), nil)
			f.assign(f.object(n.Value), n.X)
		case *ast.CompositeLit:
			f.assignFields(n)
		}
		return true
	})
}

// nth returns nil for the second and later results of a call, which are not traced.
func nth(values []ast.Expr, i int) ast.Expr {
	if i < len(values) {
		return values[i]
	}
	return nil
}

func (f *flow) variable(to ast.Expr) types.Object {
	if element, ok := to.(*ast.IndexExpr); ok {
		return f.variable(element.X)
	}
	return f.object(to)
}

func (f *flow) assign(to types.Object, value ast.Expr) {
	if to != nil {
		f.assigned[to] = append(f.assigned[to], value)
	}
}

func (f *flow) assignFields(literal *ast.CompositeLit) {
	t := f.info.TypeOf(literal)
	if pointer, ok := t.(*types.Pointer); ok { // as in []*T{{...}}
		t = pointer.Elem()
	}
	fields, ok := t.Underlying().(*types.Struct)
	if !ok {
		return
	}
	for i, element := range literal.Elts {
		if keyed, ok := element.(*ast.KeyValueExpr); ok {
			f.assign(f.object(keyed.Key), keyed.Value)
		} else {
			f.assign(fields.Field(i), element)
		}
	}
}

// function returns the signature that identifies a function, method or function literal, or nil.
func (f *flow) function(e ast.Expr) *types.Signature {
	if literal, ok := e.(*ast.FuncLit); ok {
		return f.info.TypeOf(literal).(*types.Signature)
	}
	if declared, ok := f.object(e).(*types.Func); ok {
		return declared.Origin().Signature()
	}
	return nil
}

func (f *flow) bind(call *ast.CallExpr, callee *types.Signature) {
	f.callees[call] = append(f.callees[call], callee)
	last := callee.Params().Len() - 1 // takes all variadic arguments
	for i := 0; i < len(call.Args) && last >= 0; i++ {
		f.assign(callee.Params().At(min(i, last)), call.Args[i])
	}
}

// origins returns the expressions whose value may reach e unchanged.
func (f *flow) origins(e ast.Expr) (found []ast.Expr) {
	seen := map[ast.Expr]bool{}
	for queue := []ast.Expr{e}; len(queue) > 0; queue = queue[1:] {
		e := ast.Unparen(queue[0])
		if seen[e] {
			continue
		}
		seen[e] = true
		if earlier := f.stepBack(e); len(earlier) > 0 {
			queue = append(queue, earlier...)
		} else {
			found = append(found, e)
		}
	}
	return found
}

// stepBack returns the expressions from which e gets its value, or none if e is an origin.
func (f *flow) stepBack(e ast.Expr) (earlier []ast.Expr) {
	switch e := e.(type) {
	case *ast.IndexExpr:
		return []ast.Expr{e.X}
	case *ast.KeyValueExpr:
		return []ast.Expr{e.Value}
	case *ast.CompositeLit:
		return e.Elts
	case *ast.CallExpr:
		if f.info.Types[e.Fun].IsType() || f.object(e.Fun) == types.Universe.Lookup("append") {
			return e.Args
		}
		for _, callee := range f.callees[e] {
			if callee.Results().Len() > 0 {
				earlier = append(earlier, f.assigned[callee.Results().At(0)]...)
			}
		}
		return earlier
	}
	return f.assigned[f.object(e)]
}

// strings returns the values of a string expression that are made of constants, and whether it has
// no others. outer are the concatenations that e is part of.
func (f *flow) strings(e ast.Expr, outer ...ast.Expr) (values []string, complete bool) {
	complete = true
	for _, origin := range f.origins(e) {
		if value := f.info.Types[origin].Value; value != nil && value.Kind() == constant.String {
			values = append(values, constant.StringVal(value))
			continue
		}
		sum, ok := origin.(*ast.BinaryExpr)
		if !ok || slices.Contains(outer, origin) {
			complete = false
			continue
		}
		prefixes, allPrefixes := f.strings(sum.X, append(outer, origin)...)
		suffixes, allSuffixes := f.strings(sum.Y, append(outer, origin)...)
		complete = complete && allPrefixes && allSuffixes
		for _, prefix := range prefixes {
			for _, suffix := range suffixes {
				values = append(values, prefix+suffix)
			}
		}
	}
	slices.Sort(values)
	return slices.Compact(values), complete
}

package lint

import (
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/config"
)

var integers = []config.Type{config.TypeShort, config.TypeInt, config.TypeLong}

// getters are the methods of config.Broker whose last argument names a property, with the types
// that each can read. nil means any.
var getters = map[string][]config.Type{
	"Has":               nil,
	"IsSet":             nil,
	"SetForListener":    nil,
	"MechanismProperty": nil,
	"Bool":              {config.TypeBoolean},
	"Int":               integers,
	"Int16":             {config.TypeShort},
	"Int32":             {config.TypeShort, config.TypeInt},
	"Int64":             integers,
	"Duration":          integers,
	"Float64":           {config.TypeDouble},
	"String":            {config.TypeString, config.TypeClass, config.TypePassword},
	"List":              {config.TypeList},
}

var timeUnit = regexp.MustCompile(`\.(ms|seconds|secs|minutes|hours)$`)

// clientProperties may be looked up through Scoped, because brokers and tools share the code that logs in.
var clientProperties = []string{
	"client.id",
	"security.protocol",
	"sasl.mechanism",
	"sasl.oauthbearer.header.urlencode",
	"sasl.oauthbearer.jwt.validator.class",
}

// computedNames are the calls whose property cannot be traced, with why each is accepted.
var computedNames = map[string]string{
	"config/kraft.go: String(key)":             "the same condition compares it with a constant",
	"config/restrictions.go: Scoped(name)":     "the names are the keys of a table, and the lookup cannot panic",
	"bucket/settings.go: String(prefix + key)": "it filters constants that are also read directly",
	"security/zookeeper.go: Scoped(names[0])":  "the other elements are system properties of Java, and the lookup cannot panic",
	"weblogin/embedded.go: Bool(d.Name)":       "the name and the type come from a definition",
	"weblogin/embedded.go: List(d.Name)":       "the name and the type come from a definition",
	"weblogin/embedded.go: String(d.Name)":     "the name and the type come from a definition",
}

// A getter panics if the property does not exist or has another type, and some are rarely called.
func TestBrokerPropertiesAreReadByTheirNameAndType(t *testing.T) {
	const examples = misreadProperties
	f := loadFlow(t)
	unusedExemptions := maps.Clone(computedNames)
	inExamples := map[int]string{}
	for _, read := range propertyReads(f) {
		at := f.set.Position(read.name.Pos())
		call := fmt.Sprintf("%s/%s: %s(%s)", filepath.Base(filepath.Dir(at.Filename)), filepath.Base(at.Filename), read.getter, types.ExprString(read.name))
		if computedNames[call] != "" {
			delete(unusedExemptions, call)
			continue
		}
		for _, mistake := range read.mistakes(f) {
			if at.Filename == examples {
				inExamples[at.Line] += mistake
			} else {
				t.Errorf("%s: wrong read of a property in %s: %s", at, call, mistake)
			}
		}
	}
	for call := range unusedExemptions {
		t.Errorf("remove %q from computedNames", call)
	}

	text, err := os.ReadFile(examples)
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(string(text), "\n") {
		_, want, wrong := strings.Cut(line, "// want ")
		if got := inExamples[i+1]; wrong != (got != "") || !strings.Contains(got, want) {
			t.Errorf("%s:%d: the rule reports %q, want %q", examples, i+1, got, want)
		}
	}
}

type propertyRead struct {
	getter string
	name   ast.Expr
}

// propertyReads returns the calls of getters: direct, through a function value, or through an interface.
// The function that Scoped returns counts as a getter of any type.
func propertyReads(f *flow) (reads []propertyRead) {
	broker := types.NewPointer(f.packages[module+"/internal/config"].Scope().Lookup("Broker").Type())
	scoped, _, _ := types.LookupFieldOrMethod(broker, false, nil, "Scoped")
	for _, call := range f.calls {
		var called []string
		for _, origin := range f.origins(call.Fun) {
			if lookup, ok := origin.(*ast.FuncLit); ok && scoped.(*types.Func).Scope().Contains(lookup.Pos()) {
				called = append(called, "Scoped")
			}
			method, ok := f.object(origin).(*types.Func)
			if !ok || method.Signature().Recv() == nil {
				continue
			}
			_, isGetter := getters[method.Name()]
			if isGetter && types.AssignableTo(broker, method.Signature().Recv().Type()) {
				called = append(called, method.Name())
			}
		}
		slices.Sort(called)
		for _, getter := range slices.Compact(called) {
			reads = append(reads, propertyRead{getter, call.Args[len(call.Args)-1]})
		}
	}
	return reads
}

func (r propertyRead) mistakes(f *flow) (found []string) {
	names, complete := f.strings(r.name)
	if !complete {
		found = append(found, "the name cannot be traced to constants. Use some, or add the call to computedNames")
	}
	definitions := config.BrokerDefinitions()
	readable := getters[r.getter]
	for _, name := range names {
		switch i := slices.IndexFunc(definitions, func(d *config.Definition) bool { return d.Name == name }); {
		case r.getter == "Scoped" && slices.Contains(clientProperties, name):
		case i < 0:
			found = append(found, fmt.Sprintf("no broker property is called %q", name))
		case readable != nil && !slices.Contains(readable, definitions[i].Type):
			found = append(found, fmt.Sprintf("%s is of type %s", name, definitions[i].Type))
		case r.getter == "Duration" && !timeUnit.MatchString(name):
			found = append(found, name+" ends with no unit of time")
		}
	}
	return found
}

package command

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Access is what the sender must be allowed on the cluster resource.
type Access int8

// The kinds of access. The zero value is the strictest for an operator's command.
const (
	AlterAndAlterConfigs Access = iota
	Alter
	Describe
	ClusterAction // for commands between brokers
	Anyone        // the handler decides what its Caller may see
	DeleteOnTopic // on the topic in the field "topic" of the request, and nothing on the cluster
	DescribeAndDescribeConfigs
)

// Spec is one entry of the table of commands.
type Spec struct {
	Name string
	// Summary is one sentence for the reference.
	Summary string
	Access  Access
	// Insiders also admits a team's insider who lacks the Access. The handler must then heed Caller.Confined.
	Insiders bool
	// Changes marks a command that changes anything. It is decoded strictly, and is audited.
	Changes bool
	// Resource is the kind of thing that a change applies to, such as "topic" or "link".
	Resource string
	// Finished is for a change whose sender repeats the same request until the work is done. It
	// tells from a response whether it is, so that only the start and the end are audited. See [When].
	Finished func(response []byte) bool

	// Define sets the rest.
	Request reflect.Type
	Fields  []Field
	Version int // the highest Since of the Fields, and at least 1
}

var table = map[string]*Spec{}

// Define adds a command whose request is an In to the table. It is for a package-level declaration,
// and panics on a mistake.
func Define[In any](spec Spec) struct{} {
	if spec.Name == "" || strings.ContainsAny(spec.Name, " /") {
		panic("command: invalid name " + spec.Name)
	}
	if table[spec.Name] != nil {
		panic("command: two definitions of " + spec.Name)
	}
	spec.Request = reflect.TypeFor[In]()
	spec.Fields = fieldsOf(spec.Request, "", nil)
	spec.Version = 1
	for _, f := range spec.Fields {
		spec.Version = max(spec.Version, f.Since)
	}
	table[spec.Name] = &spec
	return struct{}{}
}

// When returns a value for Spec.Finished that decodes the response.
func When[Out any](finished func(Out) bool) func(response []byte) bool {
	return func(response []byte) bool {
		var out Out
		err := json.Unmarshal(response, &out)
		return err == nil && finished(out)
	}
}

// Lookup returns the command with this name, or nil.
func Lookup(name string) *Spec { return table[name] }

// All returns the commands of the packages in this program, in order of name.
func All() []*Spec {
	return slices.SortedFunc(maps.Values(table), func(a, b *Spec) int { return strings.Compare(a.Name, b.Name) })
}

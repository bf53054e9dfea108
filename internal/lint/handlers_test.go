package lint

import (
	"go/token"
	"path"
	"slices"
	"strconv"
	"testing"
)

// brokerUsers are the packages that may name api.Broker.
var brokerUsers = []string{"internal/api", "internal/server", "internal/broker"}

// api.Broker leads to nearly every component, so a package that takes it hides what it depends on.
func TestOnlyServerAndBrokerUseTheHandlersBroker(t *testing.T) {
	set, sources := parse(t)
	for _, s := range sources {
		if slices.Contains(brokerUsers, directory(s.path)) {
			continue
		}
		api := importName(s, "internal/api")
		eachCall(s.file, func(pkg, name string, at token.Pos) {
			if pkg == api && name == "Broker" {
				t.Errorf("%s: api.Broker outside api, server and broker. Take the components that the package uses, or an interface that it declares",
					set.Position(at))
			}
		})
	}
}

// importName returns the name under which a file imports one of the module's directories, or "".
func importName(s source, dir string) string {
	for _, spec := range s.file.Imports {
		if spec.Path.Value != strconv.Quote(module+"/"+dir) {
			continue
		}
		if spec.Name != nil {
			return spec.Name.Name
		}
		return path.Base(dir)
	}
	return ""
}

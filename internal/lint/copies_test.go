package lint

import (
	"go/ast"
	"go/token"
	"regexp"
	"testing"
)

var commandsAndUI = []string{"internal/operation", "internal/declare", "internal/tool", "internal/ui", "internal/restproxy", "cmd"}

// jobs are what was once written many times. Each has the names and string literals that give a new copy away.
var jobs = []struct {
	telltale string
	among    []string // the directories that are checked
	homes    []string // the files and directories that may have it
	use      string
}{{
	telltale: `^(\w+\.ListGroupsByType|admin\.ListGroups|\(\)\.ListGroups|kmsg\.(NewPtr|New)?ListGroupsRequest)$`,
	among:    []string{"internal", "cmd"},
	homes:    []string{"internal/protocol/grouplist", "internal/api/list_groups.go"},
	use:      "operation.ListGroups or package grouplist, which notice the groups of a broker that is down",
}, {
	telltale: `^(kmsg\.(NewPtr|New)?DescribeConfigsRequest|.*\.Describe(Topic|Broker)Configs)$`,
	among:    commandsAndUI,
	homes:    []string{"internal/operation/configs", "internal/operation/topics/describe.go"},
	use:      "configs.DescribeMany or topics.KnownConfigs",
}, {
	telltale: `^kmsg\.(NewPtr|New)?ListOffsetsRequest$`,
	among:    commandsAndUI,
	homes:    []string{"internal/operation/list_offsets.go"},
	use:      "topics.Offsets or operation.OffsetQuery",
}, {
	telltale: `^".*and %d more"$`,
	among:    []string{"internal", "cmd"},
	homes:    []string{"internal/sys/prose"},
	use:      "prose.Some, First, Join or AndMore",
}, {
	telltale: `^("github.com/spf13/pflag"|\w+\.(Persistent)?Flags)$`,
	among:    []string{"cmd"},
	use:      "a cli.Command, which parses its own options",
}}

func TestJobsAreWrittenOnce(t *testing.T) {
	set, sources := parse(t)
	for _, job := range jobs {
		telltale := regexp.MustCompile(job.telltale)
		for _, s := range sources {
			if s.test || !withinAny(s.path, job.among) || withinAny(s.path, job.homes) {
				continue
			}
			ast.Inspect(s.file, func(n ast.Node) bool {
				if text := spellingOf(n); text != "" && telltale.MatchString(text) {
					t.Errorf("%s: %s does a job a second time. Use %s", set.Position(n.Pos()), text, job.use)
				}
				return true
			})
		}
	}
}

// spellingOf returns a string literal with its quotes, or the last two parts of a selector, or "". A call is "()".
func spellingOf(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		if n.Kind == token.STRING {
			return n.Value
		}
	case *ast.SelectorExpr:
		switch x := n.X.(type) {
		case *ast.Ident:
			return x.Name + "." + n.Sel.Name
		case *ast.SelectorExpr:
			return x.Sel.Name + "." + n.Sel.Name
		}
		return "()." + n.Sel.Name
	}
	return ""
}

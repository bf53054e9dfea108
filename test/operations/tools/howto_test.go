//go:build interop

package tools

import (
	"slices"
	"strings"
	"testing"

	"barnabas/internal/tool/howto"
	"barnabas/test/support/fixture"
)

// onlyParsed are the tasks' commands that do not end, or need more than one broker. cmd/barnabas parses
// every command of the table, and the examples of the help run these.
var onlyParsed = []string{
	"--follow", "barnabas start", "barnabas ui", "rest-proxy", "decommission", "backup status", "restore", "mirror create", "streams-groups",
	"connectors",
}

func TestTheCommandOfEachDailyTaskRuns(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.WithRegistry(),
		fixture.With("authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"))
	s := newExampleShell(t, c.Bootstrap, nil)
	s.succeeds(`echo '"string"' > a.avsc; printf 'id\n1\n' > a.csv; echo 'topics: []' > a.yaml; echo bootstrap.servers=` + c.Bootstrap + ` > a.properties`)
	c.CreateTopic("orders", 1)
	c.Produce("orders", "a=1")
	c.Commit("billing", "orders", 0, 1)
	c.Commit("gone", "orders", 0, 1)

	// Of the placeholders that begin at the same place, the first one here is replaced.
	names := strings.NewReplacer(
		"create TOPIC -p COUNT", "create doomed -p 1", "alter TOPIC -p COUNT", "alter doomed -p 2", "topics delete TOPIC", "topics delete doomed",
		"delete-key TOPIC KEY", "delete-key customers a", "set TOPIC", "set doomed", "empty TOPIC", "empty signups", "groups delete GROUP", "groups delete gone",
		"share-groups create GROUP --topic TOPIC --delay", "share-groups create later --topic signups --delay",
		"share-groups create GROUP", "share-groups create workers", "share-groups describe GROUP", "share-groups describe workers",
		"replay GROUP", "replay workers", "dlq.GROUP", "dlq.workers", "-g GROUP", "-g workers",
		"produce TOPIC --input csv --key-field COLUMN < FILE", "produce signups --input csv --key-field id < a.csv", "COLUMN", "value",
		"apply FILE", "apply a.yaml", "--command-config FILE", "--command-config a.properties", "> FILE", "> out", "FILE", "a.avsc",
		"HOST:PORT", c.Bootstrap, "TOPIC", "orders", "OTHER", "signups", "GROUP", "billing", "PARTITION", "0", "NEXT", "1", "COUNT", "1", "BROKER", "1",
		"why --group", "why --interval 1s --group", "--num-records 10000", "--num-records 10", "HOST1,HOST2,HOST3", "127.0.0.1,127.0.0.2,127.0.0.3",
	)
	c.CreateTopic("signups", 1)
	c.CreateTopic("customers", 1, "cleanup.policy=compact")
	c.Produce("customers", "a=1")

	for _, task := range howto.Tasks {
		isSkipped := slices.ContainsFunc(onlyParsed, func(part string) bool { return strings.Contains(task.Command, part) })
		switch line := names.Replace(task.Command); {
		case line == "", isSkipped:
		case line == "barnabas status": // a single broker has warnings
			if output, _ := s.try(line); !strings.Contains(output, "roker") {
				t.Errorf("%s prints %q, want the brokers", line, output)
			}
		default:
			s.succeeds(line)
		}
	}
}

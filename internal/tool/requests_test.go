package tool

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/api"
	_ "barnabas/internal/broker" // it imports every package that defines a command
	"barnabas/internal/protocol/command"
)

const requestsIntroduction = `# Barnabas's administrative requests

This page is generated from the table in ` + "`internal/protocol/command`" + `; do not edit it.

These commands do what Kafka's protocol has no API for. They travel as JSON in a [tagged field](../internals/formats/extensions.md) of DescribeCluster, and are sent by ` + "`barnabas`" + `, the web UI and other brokers. The page shows which ACLs each needs, and what its name in the [audit log](../operate/security/audit.md) stands for.

A command that changes anything is rejected if it has a field that the broker does not know. A request that sets an option of a later version is not served by an earlier release, which therefore cannot ignore the option.
`

var accessNames = map[command.Access]string{
	command.AlterAndAlterConfigs:       "Alter and AlterConfigs on Cluster",
	command.Alter:                      "Alter on Cluster",
	command.Describe:                   "Describe on Cluster",
	command.ClusterAction:              "ClusterAction on Cluster",
	command.Anyone:                     "none",
	command.DescribeAndDescribeConfigs: "Describe and DescribeConfigs on Cluster",
	command.DeleteOnTopic:              "Delete on Topic",
}

func requestsPage() string {
	var fromTools, betweenBrokers strings.Builder
	for _, c := range command.All() {
		changes := "no"
		if c.Changes {
			changes = "yes"
		}
		access := accessNames[c.Access]
		if c.Insiders {
			access += ", or [an insider](teams.md#what-a-team-sees)"
		}
		if c.Access == command.ClusterAction {
			fmt.Fprintf(&betweenBrokers, "| `%s` | %d | %s | %s |\n", c.Name, c.Version, changes, c.Summary)
		} else {
			fmt.Fprintf(&fromTools, "| `%s` | %d | %s | %s | %s |\n", c.Name, c.Version, access, changes, c.Summary)
		}
	}

	var page strings.Builder
	page.WriteString(requestsIntroduction)
	page.WriteString("\n## From tools\n\n| Command | Version | Authorization | Changes anything | Purpose |\n|---|---|---|---|---|\n")
	page.WriteString(fromTools.String())
	fmt.Fprintf(&page, "\n## Between brokers\n\nThese need %s.\n\n", accessNames[command.ClusterAction])
	page.WriteString("| Command | Version | Changes anything | Purpose |\n|---|---|---|---|\n")
	page.WriteString(betweenBrokers.String())
	return page.String()
}

func TestPagesHaveTheTableOfAdministrativeRequests(t *testing.T) {
	const file = "../../docs/reference/admin-requests.md"
	if *update {
		if err := os.WriteFile(file, []byte(requestsPage()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	data, err := os.ReadFile(file)
	if err != nil || string(data) != requestsPage() {
		t.Errorf("%s is not what the table says; run go generate ./internal/tool (%v)", file, err)
	}
}

// A command is audited if it is marked with Changes, so one that needs the right to change must be.
func TestEveryCommandThatChangesAnythingIsAudited(t *testing.T) {
	privilegedReads := []string{"backup.list", "mirror.preview", "restore.access", "restore.cluster-access", "restore.preview", "debug.collect"}
	readsBetweenBrokers := strings.Fields(`controller.list-reassignments controller.sync cut.offsets fsync.settings history.backlog history.handover
		mirror.bounds mirror.check mirror.defaults mirror.groups mirror.report mirror.shares mirror.writes
		notify.state release restore.defaults teams.bytes`)
	for _, c := range command.All() {
		mayChange := !slices.Contains([]command.Access{command.Describe, command.DescribeAndDescribeConfigs, command.Anyone}, c.Access)
		switch {
		case c.Summary == "" || accessNames[c.Access] == "":
			t.Errorf("%s has no summary, or an access without a name", c.Name)
		case c.Access == command.ClusterAction:
			if c.Changes == slices.Contains(readsBetweenBrokers, c.Name) {
				t.Errorf("%s: set Changes if it changes anything, and list it here otherwise", c.Name)
			}
		case c.Changes != (mayChange && !slices.Contains(privilegedReads, c.Name)):
			t.Errorf("%s needs %s, and Changes is %t", c.Name, accessNames[c.Access], c.Changes)
		case c.Changes && c.Resource == "":
			t.Errorf("%s does not say what kind of resource it changes", c.Name)
		}
	}
}

func TestOnlyCommandsBetweenBrokersAreRoutine(t *testing.T) {
	for _, name := range api.RoutineCommands {
		if c := command.Lookup(name); c == nil || c.Access != command.ClusterAction {
			t.Errorf("%s = %+v, want a command that needs ClusterAction", name, c)
		}
	}
}

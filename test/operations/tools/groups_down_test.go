//go:build interop

package tools

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// startTwoCoordinators returns a cluster whose two groups have different coordinators.
func startTwoCoordinators(t *testing.T, replicas string) *fixture.Cluster {
	c := fixture.NewOn(t, fixture.Standalone, 2, fixture.With(real.PatientPeers,
		"offsets.topic.num.partitions=2", "offsets.topic.replication.factor="+replicas,
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true"))
	c.Start(c.Nodes...)
	c.AwaitLiveBrokers(2)
	c.CreateTopicOn("t", []int32{1})
	c.Commit("group-a", "t", 0, 0)
	c.Commit("group-b", "t", 0, 0)
	c.Await("groups list", "group-a", "group-b")
	return c
}

func TestGroupsOfABrokerThatIsDownAreNotTakenForAbsent(t *testing.T) {
	t.Parallel()
	c := startTwoCoordinators(t, "1")
	listed, err := c.Admin().ListGroups(c.Context())
	fixture.Check(t, err)
	kept, lost := "group-a", "group-b"
	if listed[kept].Coordinator != 1 {
		kept, lost = lost, kept
	}

	c.Node(2).Stop()
	u := c.Via(c.Node(1))
	u.AwaitLiveBrokers(1)

	const cause = "some groups have no coordinator"
	t.Run("commands", func(t *testing.T) {
		for line, parts := range map[string][]string{
			"groups list":                              {kept},
			"groups describe --all-groups":             {kept},
			"groups list -o json":                      {`"error"`},
			"consumer-groups list":                     {kept},
			"consumer-groups delete --all-groups":      nil,
			"consumer-groups delete --dry-run " + lost: nil,
			"share-groups list":                        nil,
			"streams-groups list":                      nil,
			"configs describe --entity-type groups":    nil,
		} {
			t.Run(line, func(t *testing.T) {
				t.Parallel()
				fixture.Lacks(t, u.In(t).Exits(1, line, append(parts, cause)...), "does not exist")
			})
		}
	})
	u.Succeeds("consumer-groups delete --dry-run "+kept, "would delete")

	// Kafka's script succeeds here, so its users get the cause on standard error.
	links := t.TempDir()
	real.Run(t, time.Minute, exec.Command(real.Binary(t), "install-links", links))
	script := exec.Command(filepath.Join(links, "kafka-consumer-groups"), "--list", "--bootstrap-server", u.Bootstrap)
	stdout, stderr, err := real.Try(t, time.Minute, script)
	fixture.Check(t, err)
	fixture.Equal(t, []string{stdout}, kept+"\n")
	fixture.Contains(t, stderr, cause)

	u.Run("acls add --deny-principal User:ANONYMOUS --operation Describe --topic __consumer_offsets")
	u.Await("groups list", kept, "broker 2 is down", "Describe on __consumer_offsets")
}

//tier:release runs a cluster for a rarer case of a command
func TestABrokerWhoseGroupsHaveMovedDoesNotFailTheirList(t *testing.T) {
	t.Parallel()
	c := startTwoCoordinators(t, "2")
	c.Node(2).Stop()
	u := c.Via(c.Node(1))

	u.Await("groups list", "group-a", "group-b")
	fixture.Lacks(t, u.Succeeds("groups list", "group-a", "group-b"), "Warning")
}

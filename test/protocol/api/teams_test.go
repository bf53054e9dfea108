//go:build interop

package api

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

//tier:release starts a JVM, and CI checks the same limits with other clients
func TestJavasClientsLearnWhichLimitOfTheirTeamTheyBreak(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.Run("configs set --broker-defaults team.shop.prefixes=shop. team.shop.max.partitions=4 team.shop.max.retention.ms=30d " +
		"team.pay.prefixes=pay. team.pay.min.replicas=3")
	c.CreateTopic("shop.a", 1)

	const topics, configs = "org.apache.kafka.tools.TopicCommand ", "kafka.admin.ConfigCommand "
	tools := real.StartTools(t, "4.1.0")
	for line, want := range map[string]string{
		topics + "--create --topic pay.a":                               "Topic 'pay.a' would break the limits of team pay: it needs at least 3 replicas, not 1 (min.replicas).",
		topics + "--alter --topic shop.a --partitions 5":                "it may have at most 4 partitions, not 5 (max.partitions).",
		configs + "--alter --topic shop.a --add-config retention.ms=-1": "which is 30 d (max.retention.ms).",
	} {
		words := strings.Fields(line + " --bootstrap-server " + c.Bootstrap)
		stdout, stderr, status := tools.Try(t, words[0], words[1:]...)
		if status == 0 {
			t.Errorf("exit status of %s = 0, want a failure", line)
		}
		fixture.Contains(t, stdout+stderr, want)
	}

	// A producer gets no reason, and waits for the topic.
	tools.WithInput("lost\n").Try(t, "org.apache.kafka.tools.ConsoleProducer", "--bootstrap-server", c.Bootstrap, "--topic", "pay.new", "--max-block-ms", "3000")
	c.Await("clients --failing", "could not create topic pay.new, which would break the limits of team pay: it needs at least 3 replicas, not 1 (min.replicas)")
	fixture.Lacks(t, c.Run("topics list"), "pay.")
}

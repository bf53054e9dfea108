//go:build bench

package bench

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

// TestCommands measures how long commands take from their start to their end,
// the broker's own time included.
func TestCommands(t *testing.T) {
	broker := real.Barnabas(t, 1)
	binary := real.Binary(t)
	createTopic(t, broker.Addr, "a", 3)
	produce(t, broker.Addr, "a", 100, 100)
	run := func(line, input string) time.Duration {
		cmd := exec.Command(binary, strings.Fields(strings.NewReplacer("@B", broker.Addr, "@Z", broker.Keeper).Replace(line))...)
		cmd.Stdin = strings.NewReader(input)
		start := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("command %q failed: %v\n%s", line, err, out)
		}
		return time.Since(start)
	}
	run("consumer-groups --bootstrap-server @B --reset-offsets --group g --topic a --to-earliest --execute", "")
	for _, line := range []string{
		"topics --bootstrap-server @B --list", "topics --bootstrap-server @B --describe", "topics --zookeeper @Z --list",
		"configs --bootstrap-server @B --describe --topic a", "configs --bootstrap-server @B --describe --broker 1 --all",
		"consumer-groups --bootstrap-server @B --list", "consumer-groups --bootstrap-server @B --describe --group g",
		"get-offsets --bootstrap-server @B", "leader-election --bootstrap-server @B --election-type preferred --all-topic-partitions",
		"reassign-partitions --bootstrap-server @B --list", "transactions --bootstrap-server @B list",
		"console-producer --bootstrap-server @B --topic a --timeout 0", "console-consumer --bootstrap-server @B --topic a --from-beginning --max-messages 10",
		"zookeeper-shell @Z ls /brokers", "consumer-offset-checker --zookeeper @Z --group g",
	} {
		var took series
		for range 4 * rounds {
			took = append(took, float64(run(line, "one\n").Microseconds())/1000)
		}
		name := strings.NewReplacer(" --bootstrap-server @B", "", " @Z", "", " @B", "").Replace(line)
		fmt.Printf("%-44s %s ms   goal 50 ms beyond the broker's time\n", name, took)
	}
	var theirs series
	for range rounds {
		start := time.Now()
		real.Run(t, time.Minute, real.Java(t, "3.9.1", "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", broker.Addr, "--list"))
		theirs = append(theirs, float64(time.Since(start).Milliseconds()))
	}
	fmt.Printf("%-44s %s ms\n", "Kafka's kafka-topics --list", theirs)
}

//go:build interop

package tools

import (
	"strings"
	"testing"
)

// The quota keeps the last lines queued for about 18 seconds, which is longer than all attempts at one request may take.
//
//tier:release runs a cluster for a rarer case of a command
func TestConsoleProducerWaitsForASlowBroker(t *testing.T) {
	t.Parallel()
	c := newCommands(t)
	c.run("topics --bootstrap-server @B --create --topic t --partitions 1", "")
	c.run("configs --bootstrap-server @B --alter --entity-type clients --entity-default --add-config producer_byte_rate=100000", "")
	input := strings.Repeat(strings.Repeat("x", 10_000)+"\n", 280)
	c.run("console-producer --bootstrap-server @B --topic t", input)
	if got := c.run("consume --bootstrap-server @B --topic t", ""); got != input {
		t.Errorf("the topic has %d bytes, want the input's %d", len(got), len(input))
	}
}

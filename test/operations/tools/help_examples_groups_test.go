//go:build interop

package tools

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
)

var groupAndRecordCommands = examplesTested(
	"produce", "consume", "console-producer", "console-consumer", "console-share-consumer", "producer-perf-test", "consumer-perf-test",
	"groups", "consumer-groups", "share-groups", "streams-groups", "consumer-offset-checker",
)

//tier:release runs examples of commands that have tests of their own
func TestExamplesOfRecordsAndGroups(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	s := newExampleShell(t, c.Bootstrap, groupAndRecordCommands)
	s.replacements = append(s.replacements, "localhost:2181", c.Node(1).Keeper)
	c.CreateTopic("orders", 2)
	c.Produce("orders", `1={"status":"paid"}`, `2={"status":"failed"}`)
	fixture.Check(t, os.WriteFile(filepath.Join(s.dir, "orders.txt"), []byte("7:seven\n"), 0o600))
	fixture.Check(t, os.WriteFile(filepath.Join(s.dir, "customers.csv"), []byte("id,name\n1,Ann\n"), 0o600))

	// prints runs the examples of an action, each of which must print its text.
	prints := func(path string, texts ...string) {
		t.Helper()
		examples := s.examplesOf(path)
		if len(examples) != len(texts) {
			t.Fatalf("%s has %d examples, want %d", path, len(examples), len(texts))
		}
		for i, example := range examples {
			fixture.Contains(t, s.succeeds(example), texts[i])
		}
	}
	checkOffset := func(group string, want int64) {
		t.Helper()
		if got := c.Committed(group, "orders", 0); got != want {
			t.Fatalf("offset of %s = %d, want %d", group, got, want)
		}
	}

	s.runExamples("produce", "console-producer")
	fixture.Equal(t, strings.Fields(c.Run("consume greetings")), "hello", "hello")
	c.Succeeds("consume customers", `{"id":"1","name":"Ann"}`)
	c.Succeeds("consume copy", "paid", "corrected", "seven")
	prints("consume", "corrected", "paid", "paid", "failed", `"offset":1`, `"2","failed"`)
	checkOffset("billing", -1) // the example is a dry run
	c.Run("consume orders -g billing -n 2")
	checkOffset("billing", 2)
	prints("console-consumer", "total of 2", `2 {"status":"failed"}`, "total of 1")
	prints("producer-perf-test", "10000 records sent")
	prints("consumer-perf-test", ", 10000, ")
	prints("consumer-offset-checker", "legacy orders 1")

	prints("groups list", "billing Classic consumer", `"group":"audit"`)
	prints("groups describe", "billing orders 0 2", "'audit' has no active members")
	prints("groups reset-offsets", "billing orders 0 0", "--execute -b "+c.Bootstrap, "billing orders 0 2")
	checkOffset("billing", 2)

	prints("consumer-groups list", "audit", "billing Empty")
	prints("consumer-groups describe", "billing (all)", "Empty")
	prints("consumer-groups reset-offsets", "billing orders 0 0", "billing orders 1 0")
	checkOffset("billing", 0)
	prints("consumer-groups delete-offsets", "orders 1 Successful")
	prints("consumer-groups validate-regex", "is valid")
	prints("consumer-groups delete", "('billing') was successful")

	c.Commit("billing", "orders", 0, 1)
	prints("groups delete", "would delete group billing", "Deleted group audit. Deleted group billing.")

	prints("share-groups create", "Created topic jobs", "8 attempts")
	s.succeeds("barnabas share-groups create workers --topic jobs")
	s.exits(1, "barnabas share-groups create workers --topic jobs --attempts 2", "Queue workers exists", "does not use the default cluster")
	c.Produce("jobs", "k=job")
	prints("console-share-consumer", "job")
	prints("share-groups list", "workers Empty")
	prints("share-groups describe", "workers jobs 0")
	prints("share-groups replay", "would change nothing", "no dead letters")
	prints("share-groups reset-offsets", "workers jobs 0 0")
	prints("share-groups delete-offsets", "jobs Successful")
	prints("share-groups delete", "('workers') was successful")

	c.CreateStreamsGroup("wordcount", "orders")
	prints("streams-groups list", "wordcount Empty")
	prints("streams-groups describe", "wordcount orders 0 1")
	prints("streams-groups reset-offsets", "wordcount orders 0 0", "wordcount orders 1 0")
	checkOffset("wordcount", 0)
	prints("streams-groups delete-offsets", "orders 0 Successful")
	prints("streams-groups delete", "('wordcount') was successful")
}

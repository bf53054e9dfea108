package topic

import (
	"errors"
	"fmt"

	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/configs"
	"barnabas/internal/tool/input"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// DeleteRecordsCommand is kafka-delete-records
// (org.apache.kafka.tools.DeleteRecordsCommand).
func DeleteRecordsCommand() *cli.Command {
	return &cli.Command{
		Name: "delete-records", Script: "kafka-delete-records", Short: "Delete the records of partitions below an offset",
		Actions: []cli.Action{{
			Details: "The file has an entry for each partition, with the first offset to keep, or -1 to delete all records:\n" +
				"\t" + `{"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": 100}]}` + "\n" +
				"To delete all records of a topic, \"barnabas topics empty\" needs no file.",
			Options:  []string{"offset-json-file", "dry-run", "yes"},
			Rare:     []string{"without-backup"},
			Examples: []string{"barnabas delete-records -f offsets.json --dry-run", "barnabas delete-records -f offsets.json --profile prod"},
		}},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig, cli.Yes, cli.DryRun, withoutBackup,
			{Name: "offset-json-file", Aliases: []string{"f"}, Arg: "file", Required: true,
				Text: `A JSON file whose list "partitions" has a "topic", a "partition" and the first "offset" to keep in each entry.`},
		},
		IgnoresArguments: true,
		Run:              runDeleteRecords,
	}
}

func runDeleteRecords(c *cli.Call) error {
	if err := c.Args.Require("bootstrap-server", "offset-json-file"); err != nil {
		return err
	}
	offsets, err := input.ReadOffsets(c, c.Args.Text("offset-json-file"))
	if err != nil {
		return err
	}

	return c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error {
		configs.WarnOfUnread(c, k, groups.RecordDeletion{Below: offsets})
		if err := c.Confirm("This deletes records."); err != nil {
			return err
		}
		if c.DryRun() {
			return previewDeletion(c, k, offsets)
		}

		c.Printf("Executing records delete operation\n")
		results, err := topics.DeleteRecords(c.Context, k, backupChoice(c), offsets)
		if err != nil {
			return err
		}

		printDeletionHints(c, results)
		if err := printDeleted(c, results); err != nil {
			return err
		}

		// Kafka's script exits with 0, and another partition's error would hide this one.
		mayReturn := topics.CheckAbsentReplicas(c.Context, k, results)
		if mayReturn != nil {
			c.Warnf("%v", mayReturn)
		}
		if c.Script {
			return nil
		}
		if err := deletionFailure(c, admin, results); err != nil || mayReturn == nil {
			return c.Fail(err)
		}
		return cli.ErrReported
	})
}

// deletionFailure names the partitions that still have their records. One that does not exist has
// none, and gets only a warning.
func deletionFailure(c *cli.Call, admin *kadm.Client, results []kadm.DeleteRecordsResponse) error {
	var failures []error
	for _, r := range results {
		switch {
		case r.Err == nil:
		case errors.Is(r.Err, kerr.UnknownTopicOrPartition) && isAbsent(c, admin, r.Topic, r.Partition):
			c.Warnf("partition %s-%d does not exist.", r.Topic, r.Partition)
		case errors.Is(r.Err, kerr.PolicyViolation) && !isNotBackedUp(r.Err):
			failures = append(failures, cli.Wrapf(r.Err, "Deleting records of %s-%d failed: the topic is compacted or read-only.", r.Topic, r.Partition))
		default:
			failures = append(failures, cli.Wrapf(r.Err, "Deleting records of %s-%d failed: %s", r.Topic, r.Partition, cli.ErrorText(r.Err)))
		}
	}
	return errors.Join(failures...)
}

// isAbsent tells a partition that does not exist from one that has just left a broker.
func isAbsent(c *cli.Call, admin *kadm.Client, topic string, partition int32) bool {
	details, err := admin.ListTopicsWithInternal(c.Context, topic)
	_, exists := details[topic].Partitions[partition]
	return err == nil && !exists
}

func previewDeletion(c *cli.Call, k *kgo.Client, below kadm.Offsets) error {
	ranges, err := topics.PlanDeletion(c.Context, k, below)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		if r.Start < r.End {
			c.Would("delete offsets %d to %d of %s-%d", r.Start, r.End-1, r.Topic, r.Partition)
		} else {
			c.Would("delete nothing from %s-%d", r.Topic, r.Partition)
		}
	}
	return c.EndDryRun(map[string]any{"wouldDelete": ranges})
}

func printDeleted(c *cli.Call, results []kadm.DeleteRecordsResponse) error {
	c.Printf("Records delete operation completed:\n")
	list := []map[string]any{}
	for _, r := range results {
		one := map[string]any{"topic": r.Topic, "partition": r.Partition}
		if r.Err == nil {
			one["lowWatermark"] = r.LowWatermark
			c.Printf("partition: %s-%d\tlow_watermark: %d\n", r.Topic, r.Partition, r.LowWatermark)
		} else {
			one["error"] = cli.ErrorText(r.Err)
			c.Printf("partition: %s-%d\terror: %s\n", r.Topic, r.Partition, c.Cause(r.Err))
		}
		list = append(list, one)
	}
	if !c.JSON {
		return nil
	}
	return c.PrintJSON(map[string]any{"partitions": list})
}

// printDeletionHints prints each hint once, however many partitions it concerns.
func printDeletionHints(c *cli.Call, results []kadm.DeleteRecordsResponse) {
	printed := map[string]bool{}
	for _, r := range results {
		hint := deletionHint(r)
		if isNotBackedUp(r.Err) {
			hint = explainBackup(c, r.Err, "delete-records", "--offset-json-file", c.Args.Text("offset-json-file")).Error()
		}
		if hint != "" && !printed[hint] {
			printed[hint] = true
			fmt.Fprintln(c.Err, hint)
		}
	}
}

// deletionHint supplies the message that a DeleteRecords response cannot carry, or returns "".
func deletionHint(r kadm.DeleteRecordsResponse) string {
	switch {
	case isNotBackedUp(r.Err): // it has a message, whatever its code
	case r.Topic == wire.SchemasTopic && errors.Is(r.Err, kerr.PolicyViolation):
		return "Records cannot be deleted from " + wire.SchemasTopic + " while it is compacted, mirrored, or owned by the " +
			"schema registry. The broker setting " + wire.SchemasGuardProperty + "=false lifts the registry's guard."
	case errors.Is(r.Err, kerr.PolicyViolation):
		return topics.ExplainPolicyViolation(r.Topic)
	case errors.Is(r.Err, kerr.KafkaStorageError):
		return "The leader could not save the deletion, because its disk is full or has failed. The records may be hidden now, " +
			"but can return at a restart. Free some space or repair the disk, and repeat the command."
	case errors.Is(r.Err, kerr.RequestTimedOut):
		return "The request timed out, but the leaders may have deleted the records: a follower that is slow, " +
			"or whose disk is full, confirms that late. \"barnabas get-offsets --time earliest\" shows where the logs begin."
	}
	return ""
}

package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"barnabas/internal/backup/backupreq"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/records"
	"barnabas/internal/operation/registries"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tombstoneTimeout is how long the tombstones wait for their leaders.
const tombstoneTimeout = time.Minute

// keyDeletion is one run of topics delete-key.
type keyDeletion struct {
	*cli.Call
	client  *kgo.Client
	topic   string
	configs configs.Values // of the topic
}

// deleteKey writes a tombstone into each partition that holds a key.
func deleteKey(c *cli.Call) error {
	key, err := parseKey(c.Args)
	if err != nil {
		return err
	}
	props, err := cli.ReadProperties(c.Args.Text("command-config"))
	if err != nil {
		return err
	}
	options := append(records.ClientOptions(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AllowIdempotentProduceCancellation())
	k, err := c.Connect(c.Args.Text("bootstrap-server"), props, options...)
	if err != nil {
		return err
	}
	defer k.Close()

	d := &keyDeletion{Call: c, client: k, topic: c.Args.Text("topic")}
	if err := d.checkTopic(); err != nil {
		return err
	}
	places, err := d.find(key, props)
	if err != nil {
		return err
	}
	if len(places) == 0 && !c.Args.Has("if-exists") {
		return cli.Errorf("No record of topic %s has the key %q. For a binary key, give --key-format.", d.topic, c.Args.Text("key"))
	}
	return d.delete(places)
}

func parseKey(a *cli.Args) ([]byte, error) {
	text, err := a.One("key")
	format := a.Text("key-format")
	switch {
	case err != nil:
		return nil, err
	case text == "":
		return nil, cli.Usage("The key is missing or empty.")
	case format != "" && !slices.Contains(schema.Formats, format):
		return nil, cli.Usage("--key-format takes %s.", cli.JoinOr(schema.Formats))
	}

	key, err := schema.EncodePlain(format, []byte(text))
	if err != nil || len(key) == 0 {
		return nil, cli.Usage("The key %q is not valid in the format %s.", text, format)
	}
	return key, nil
}

func (d *keyDeletion) checkTopic() (err error) {
	if topicname.IsInternal(d.topic) {
		return cli.Errorf("%s is an internal topic, whose keys only the brokers delete.", d.topic)
	}

	d.configs, err = configs.Read(d.Context, d.client, configs.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: d.topic})
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		all, _ := kadm.NewClient(d.client).ListTopics(d.Context) // a suggestion is optional
		return cli.Wrapf(err, "%s", describeAbsence(d.topic, all))
	}
	if err != nil || strings.Contains(d.configs.Text("cleanup.policy"), "compact") {
		return err
	}

	return cli.Errorf("Topic %s is not compacted, so a tombstone would delete nothing. Its records leave only by retention, or with all earlier ones.\n"+
		"To find the key's offsets for delete-records: %s\nTo keep only the latest record of every key, and then delete this one: %s", d.topic,
		d.Suggest("consume", d.topic, "--where", keyCondition(d.Args.Text("key")), "--verbose"),
		d.Suggest("configs", "set", d.topic, "cleanup.policy=compact,delete"))
}

// keyCondition returns the filter for a key. Without quotes, one that has spaces would be searched for in the values.
func keyCondition(key string) string {
	if strings.Contains(key, `"`) {
		return "key = '" + key + "'"
	}
	return `key = "` + key + `"`
}

func (d *keyDeletion) find(key []byte, props map[string]string) ([]records.KeyPlace, error) {
	bar := d.Progress("records searched", 0)
	defer bar.End()
	search := records.KeySearch{Key: key, OnProgress: func(read, total int64) {
		bar.Total = total
		bar.Show(min(read, total))
	}}
	if !d.Args.Has("key-format") {
		search.Decoder = &records.Decoder{FindRegistry: func() (*schema.Registry, error) {
			found, err := registries.Find(d.Context, d.client, props)
			if err != nil {
				return nil, err
			}
			return registries.New(found)
		}}
		records.FailOnRegistryOutage(d.Context, d.client, search.Decoder)
	}

	places, err := search.Run(d.Context, d.client, records.Query{Topic: d.topic, Patience: cli.RequestTimeout})
	if err != nil {
		return nil, cli.Wrapf(err, "Nothing was deleted, because the search of topic %s failed: %s\n"+
			"With --key-format, it needs no schemas.", d.topic, cli.ErrorText(err))
	}
	return places, nil
}

func (d *keyDeletion) delete(places []records.KeyPlace) error {
	var tombstones []*kgo.Record
	partitions := []int32{}
	for _, p := range places {
		if !p.Deleted {
			tombstones = append(tombstones, p.Tombstone(d.topic))
			partitions = append(partitions, p.Partition)
		}
	}
	partitions = slices.Compact(partitions)

	what := fmt.Sprintf("the key %q from %s", d.Args.Text("key"), namePartitions(d.topic, partitions))
	switch {
	case len(tombstones) == 0:
		d.Printf("Topic %s has no current value for the key %q.\n", d.topic, d.Args.Text("key"))
	case d.DryRun():
		d.Would("delete %s", what)
	default:
		if err := d.Confirm("This deletes " + what + "."); err != nil {
			return err
		}
		if err := d.write(tombstones); err != nil {
			return err
		}
		d.Printf("Deleted %s.\n", what)
	}

	erasure := []string{}
	if len(places) > 0 {
		erasure = append(d.describeDisks(), d.describeBackup())
		d.Printf("%s\n", strings.Join(erasure, "\n"))
	}
	result := map[string]any{"topic": d.topic, "partitions": partitions, "erasure": erasure}
	switch {
	case d.DryRun():
		return d.EndDryRun(result)
	case d.JSON:
		return d.PrintJSON(result)
	}
	return nil
}

func namePartitions(topic string, partitions []int32) string {
	var names []string
	for _, p := range partitions {
		names = append(names, fmt.Sprintf("%s-%d", topic, p))
	}
	return cli.Named("partition", names)
}

func (d *keyDeletion) write(tombstones []*kgo.Record) error {
	ctx, cancel := context.WithTimeout(d.Context, tombstoneTimeout)
	defer cancel()
	for _, r := range d.client.ProduceSync(ctx, tombstones...) {
		if r.Err != nil {
			return cli.Wrapf(r.Err, "The key may remain in %s-%d, so repeat the command: %s", d.topic, r.Record.Partition, cli.ErrorText(r.Err))
		}
	}
	return nil
}

// describeDisks says when compaction removes the old values. It skips the active segment, which only a write rolls.
func (d *keyDeletion) describeDisks() []string {
	const tombstoneRetention, maxLag = "delete.retention.ms", "max.compaction.lag.ms"
	const rest = "Until then, a consumer that starts at the beginning still reads them. The key itself stays for %s longer (delete.retention.ms)."
	until := fmt.Sprintf(rest, formatMillis(d.configs.Int(tombstoneRetention)))

	lag := d.configs.Int(maxLag)
	if lag <= 0 || lag == math.MaxInt64 {
		return []string{"The old values stay on the disks until compaction, for which the topic has no deadline. To set one: " +
			d.Suggest("configs", "set", d.topic, "max.compaction.lag.ms=1d"), until}
	}
	const format = "The old values leave the disks once the tombstone is %s old (max.compaction.lag.ms), and its partition then gets any other record."
	return []string{fmt.Sprintf(format, formatMillis(lag)), until}
}

// describeBackup allows one retention until the compacted log is copied again, and one for the older snapshots.
func (d *keyDeletion) describeBackup() string {
	ctx, cancel := context.WithTimeout(d.Context, cli.WhyTimeout)
	defer cancel()
	var status backupreq.Status
	err := command.PollController(ctx, d.client, backupreq.StatusCommand, struct{}{}, &status)

	switch {
	case err != nil:
		return "Whether a backup has them could not be checked: " + cli.ErrorText(cmp.Or(ctx.Err(), err))
	case !status.Enabled:
		return "The cluster has no backup."
	}
	return fmt.Sprintf("They leave the backup about %s after the disks at the latest, which is twice backup.retention.ms.", formatMillis(2*status.RetentionMs))
}

package console

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"barnabas/client"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

// consumeOld is kafka.tools.ConsoleConsumer of 0.8.2: one stream of a group
// that ZooKeeper coordinates.
func consumeOld(c *cli.Call) error {
	a := c.Args
	if a.Count("topic", "whitelist", "blacklist") != 1 {
		return cli.Usage("With --zookeeper, give one of --topic, --whitelist and --blacklist.")
	}

	props, err := readConsumerProperties(c, a.Text("consumer.config"), a.All("consumer-property"))
	if err != nil {
		return err
	}
	applyIsolationLevel(c, props)
	props["zookeeper.connect"] = a.Text("zookeeper")
	if a.Has("group") {
		props["group.id"] = a.Text("group")
	}
	if props["group.id"] == "" {
		props["group.id"] = anyGroup()
	} else if commitsOld(props) && !c.DryRun() {
		if err := rejectPipe(c, props["group.id"], "Without --group, the command only looks."); err != nil {
			return err
		}
	}

	if _, set := props["auto.offset.reset"]; !set || a.Has("from-beginning") {
		props["auto.offset.reset"] = "largest"
		if a.Has("from-beginning") {
			props["auto.offset.reset"] = "smallest"
		}
	}
	if _, set := props["isolation.level"]; !set && c.Script {
		props["isolation.level"] = "read_uncommitted" // as in Kafka's script
	}
	if a.Has("timeout-ms") {
		props["consumer.timeout.ms"] = a.Text("timeout-ms")
	}

	most := int64(-1)
	if n, ok, err := a.Integer("max-messages", 64); err != nil {
		return err
	} else if ok {
		most = n
	}
	format, err := newFormatter(c, props)
	if err != nil {
		return err
	}
	zk, err := cli.ZooKeeperOptionsFrom(props["zookeeper.connect"], props)
	if err != nil {
		return err
	}

	if c.DryRun() {
		c.Would("delete group %s and its offsets from ZooKeeper, and then consume", c.Escape(props["group.id"]))
		if c.JSON {
			return c.PrintJSON(map[string]any{"dryRun": true, "wouldDelete": []string{props["group.id"]}})
		}
		return nil
	}

	if err := oldOffsets(c, zk, props); err != nil {
		return err
	}

	options := []client.ConsumerOption{client.ConsumerProperties(props), client.ZooKeeperTLS(zk.TLS)}
	if zk.SASL != nil {
		options = append(options, client.ZooKeeperSASL(func(ctx context.Context, host, addr string) (sasl.Session, []byte, error) {
			return zk.SASL(ctx, host, addr)
		}))
	}
	consumer, err := client.NewConsumer(c.Context, options...)
	if err != nil {
		return err
	}
	defer consumer.Close()

	stream, err := oldStream(c, consumer)
	if err != nil {
		return err
	}

	c.EndWithReader()
	err = writeOld(c, stream, format, most)
	return cmp.Or(err, commitOld(c, consumer, props))
}

func commitsOld(props map[string]string) bool {
	enabled := cmp.Or(props["enable.auto.commit"], props["auto.commit.enable"])
	return !strings.EqualFold(strings.TrimSpace(enabled), "false")
}

// commitOld makes the last commit, whose failure Close would not return.
func commitOld(c *cli.Call, consumer *client.Consumer, props map[string]string) error {
	if !commitsOld(props) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), cli.ShutdownTimeout)
	defer cancel()
	if err := consumer.Commit(ctx); err != nil {
		fmt.Fprintln(c.Err, "Offsets were not committed: "+cli.ErrorText(err))
		c.Notef("Group %s may get the records since its last commit again.", props["group.id"])
		return c.Fail(cli.ErrReported)
	}
	return nil
}

// oldOffsets rejects --from-beginning for a group that has offsets, and deletes
// them if asked to.
func oldOffsets(c *cli.Call, o zookeeper.Options, props map[string]string) error {
	deleting := c.Args.Has("delete-consumer-offsets")
	if !deleting && !c.Args.Has("from-beginning") {
		return nil
	}
	zk, err := zookeeper.New(o)
	if err != nil {
		return err
	}
	defer zk.Close()
	if err := zk.Start(c.Context); err != nil {
		return err
	}
	group := znode.ConsumerGroupPath(props["group.id"])
	if deleting {
		if err := c.Confirm("This deletes group " + props["group.id"] + " and its offsets from ZooKeeper."); err != nil {
			return err
		}
		return deleteTree(c.Context, zk, group)
	}
	_, exists, err := zk.Exists(c.Context, group+"/offsets")
	if err == nil && exists {
		return cli.Terse("Group %s has offsets, so --from-beginning would have no effect. Leave it out, or add --delete-consumer-offsets.", props["group.id"])
	}
	return err
}

func deleteTree(ctx context.Context, zk *zookeeper.Client, path string) error {
	children, _, err := zk.Children(ctx, path)
	if errors.Is(err, jute.ErrNoNode) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, child := range children {
		if err := deleteTree(ctx, zk, strings.TrimSuffix(path, "/")+"/"+child); err != nil {
			return err
		}
	}
	if err := zk.Delete(ctx, path, zookeeper.AnyVersion); err != nil && !errors.Is(err, jute.ErrNoNode) {
		return err
	}
	return nil
}

func oldStream(c *cli.Call, consumer *client.Consumer) (*client.Stream, error) {
	filter, err := client.WhiteList(c.Args.Text("whitelist"))
	switch {
	case c.Args.Has("topic"):
		// as in 0.8 a topic is a white list of one
		filter, err = client.WhiteList(c.Args.Text("topic"))
	case c.Args.Has("blacklist"):
		filter, err = client.BlackList(c.Args.Text("blacklist"))
	}
	if err != nil {
		return nil, err
	}
	streams, err := consumer.FilterStreams(c.Context, filter, 1)
	if err != nil {
		return nil, err
	}
	return streams[0], nil
}

func writeOld(c *cli.Call, stream *client.Stream, format formatter, most int64) error {
	out := bufio.NewWriter(c.RawOut())
	count := int64(0)
	var bad, unwritten error
	for most < 0 || count < most {
		m, err := stream.Next(c.Context)
		if err != nil {
			bad = err
			break
		}

		r := &kgo.Record{Topic: m.Topic, Partition: m.Partition, Offset: m.Offset, Key: m.Key, Value: m.Value, Timestamp: m.Timestamp}
		for _, h := range m.Headers {
			r.Headers = append(r.Headers, kgo.RecordHeader(h))
		}

		if err := format.write(out, r); err != nil && !c.Args.Has("skip-message-on-error") {
			stream.Abandon()
			bad = err
			break
		}
		if err := out.Flush(); err != nil { // the reader is gone
			unwritten = err
			stream.Abandon()
			break
		}
		count++
	}

	fmt.Fprintf(c.Err, "Consumed %d messages\n", count)
	if bad != nil && !errors.Is(bad, client.ErrTimeout) && c.Context.Err() == nil {
		return bad
	}
	return c.Fail(unwritten)
}

package admin

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AcceptLossCommand gives up on damaged records. Kafka has no equivalent.
func AcceptLossCommand() *cli.Command {
	return &cli.Command{
		Name: "accept-loss", Short: "Drop damaged records that no replica can repair",
		Purpose: "This tool lets the replicas of a partition drop missing or corrupt records of which no running replica has an intact copy, so that consumers and coordinators can read past them.",
		Long:    "barnabas why prints the command with the damaged offsets. Intact records in the range are kept, and so are the corrupt bytes, for 7 days. It needs the Delete permission on the topic.",
		Example: []string{"barnabas accept-loss --bootstrap-server localhost:9092 --topic orders --partition 0 --offsets 300-399"},
		Options: []cli.Option{
			{Name: "bootstrap-server", Arg: "String: server to connect to", Default: "localhost:9092", Text: "The Kafka server to connect to."},
			cli.CommandConfig,
			{Name: "topic", Arg: "String: topic", Topic: true, Required: true, Text: "The topic."},
			{Name: "partition", Arg: "Integer: partition", Required: true, Text: "The partition."},
			{Name: "offsets", Arg: "String: FIRST-LAST", Required: true, Text: "The first and last offset that may be dropped."},
		},
		Run: runAcceptLoss,
	}
}

func runAcceptLoss(c *cli.Call) error {
	if err := c.Args.Require("topic", "partition", "offsets"); err != nil {
		return err
	}
	topic, topicErr := c.Args.One("topic")
	text, textErr := c.Args.One("offsets")
	partition, _, partitionErr := c.Args.Integer("partition", 32)
	if err := errors.Join(topicErr, textErr, partitionErr); err != nil {
		return err
	}
	from, to, _ := strings.Cut(text, "-")
	first, firstErr := strconv.ParseInt(from, 10, 64)
	last, lastErr := strconv.ParseInt(to, 10, 64)
	if firstErr != nil || lastErr != nil || first > last || last == math.MaxInt64 {
		return cli.Usage("--offsets must be FIRST-LAST, such as 300-399, not %q.", text)
	}
	tp := wire.TopicPartition{Topic: topic, Partition: int32(partition)}
	return c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error {
		meta, err := admin.Metadata(c.Context, topic)
		if err != nil {
			return err
		}
		if err := meta.Topics[topic].Err; err != nil {
			return cli.Wrapf(err, "cannot describe topic %s: %v", topic, cli.ErrorText(err))
		}
		p, ok := meta.Topics[topic].Partitions[tp.Partition]
		if !ok {
			return cli.Errorf("topic %s has no partition %d", topic, partition)
		}
		accepted := []int32{}
		var failure error
		for _, id := range p.Replicas {
			switch damaged, err := acceptLossOn(c, k.Broker(int(id)), tp, wire.OffsetRange{First: first, End: last + 1}); {
			case err != nil:
				failure = cli.Wrapf(err, "broker %d did not accept the loss: %v", id, cli.ErrorText(err))
			case damaged:
				accepted = append(accepted, id)
			}
		}
		switch {
		case len(accepted) == 0 && failure == nil:
			return cli.Errorf("no replica of %s has known damage in offsets %s; nothing was changed", tp, text)
		case len(accepted) == 0:
		case c.JSON:
			return errors.Join(failure, c.PrintJSON(map[string][]int32{"brokers": accepted}))
		default:
			c.Printf("Brokers %v are dropping the damaged records in offsets %s of %s.\n", accepted, text, tp)
		}
		return failure
	})
}

// acceptLossOn reports whether the broker's replica has damage in the range.
func acceptLossOn(c *cli.Call, broker *kgo.Broker, tp wire.TopicPartition, offsets wire.OffsetRange) (damaged bool, err error) {
	part := kmsg.DeleteRecordsRequestTopicPartition{Partition: tp.Partition}
	part.UnknownTags.Set(wire.LossTag, offsets.Encode())
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{part}}}
	response, err := request.RequestWith(c.Context, broker)
	if err != nil {
		return false, err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			// Other errors come from brokers that do not know the field, and report no damage.
			if wire.Code(p.ErrorCode) == wire.TopicAuthorizationFailed {
				return false, kerr.TopicAuthorizationFailed
			}
			p.UnknownTags.Each(func(tag uint32, value []byte) { damaged = damaged || tag == wire.LossTag && string(value) == "\x01" })
		}
	}
	return damaged, nil
}

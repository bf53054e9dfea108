package partition

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// debugReplicaID in a Fetch makes a follower respond too.
const debugReplicaID = -2

// ReplicaVerificationCommand is kafka-replica-verification (org.apache.kafka.tools.ReplicaVerificationTool).
func ReplicaVerificationCommand() *cli.Command {
	return &cli.Command{
		Name: "replica-verification", Script: "kafka-replica-verification", Short: "Check that replicas hold the same data",
		Actions: []cli.Action{{
			Details: "It compares the checksums of batches up to the high watermark until it is interrupted, " +
				"and exits with 1 if their offsets differ. Replicas of a compacted topic may differ without harm.",
			Options:  []string{"broker-list", "profile", "topics-include", "time", "report-interval-ms"},
			Rare:     []string{"command-config", "fetch-size", "max-wait-ms", "topic-white-list"},
			Examples: []string{"barnabas replica-verification --topics-include 'orders.*' --time -2 --profile prod"},
			Effect:   cli.Reads,
		}},
		Options: []cli.Option{
			{Name: "broker-list", Aliases: []string{"b", "brokers"}, Arg: "host:port", Text: cli.Bootstrap.Text},
			{Name: "command-config", Arg: "file", Ours: true, Text: cli.CommandConfig.Text},
			{Name: "fetch-size", Arg: "bytes", Default: "1048576", Text: "How much of a partition to read in one request."},
			{Name: "max-wait-ms", Arg: "ms", Default: "1000", Text: "How long a broker may wait for new records."},
			{Name: "report-interval-ms", Arg: "ms", Default: "30000", Text: "How often to print how far the comparison lags."},
			{Name: "time", Timestamp: true, Arg: "timestamp", Default: "-1", Text: "Where to start: -2 is the beginning, and -1 the end."},
			{Name: "topic-white-list", Arg: "regex", Text: "The old name of --topics-include."},
			{Name: "topics-include", Arg: "regex", Default: ".*", Topic: true, Text: "Compare the topics whose names match."},
		},
		Instead:          map[string]string{"--bootstrap-server": "Name the cluster with --broker-list or --profile."},
		IgnoresArguments: true,
		Run:              runReplicaVerification,
	}
}

// verification is one run of the command.
type verification struct {
	*cli.Call
	kafka                               *kgo.Client
	fetchSize, maxWait, interval, start int64
	partitions                          []*verifiedPartition
	warned                              map[string]bool
}

type verifiedPartition struct {
	wire.TopicPartition
	replicas      []int32
	offset        int64 // the replicas were compared below it
	highWatermark int64
}

func runReplicaVerification(c *cli.Call) (err error) {
	a, v := c.Args, &verification{Call: c, warned: map[string]bool{}}
	if err := cmp.Or(a.Require("broker-list"), a.Exclude("topics-include", "topic-white-list")); err != nil {
		return err
	}
	if !clientconn.ValidServers(a.Text("broker-list")) {
		return cli.Terse("--broker-list takes addresses, as in kafka1:9092,kafka2:9092.")
	}

	for _, o := range []struct {
		name string
		bits int
		to   *int64
	}{{"fetch-size", 32, &v.fetchSize}, {"max-wait-ms", 32, &v.maxWait}, {"report-interval-ms", 64, &v.interval}, {"time", 64, &v.start}} {
		if *o.to, _, err = a.Integer(o.name, o.bits); err != nil {
			return err
		}
	}

	props, err := cli.ReadProperties(a.Text("command-config"))
	if err != nil {
		return err
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12) // the last with topic names
	if v.kafka, err = c.Connect(a.Text("broker-list"), props, kgo.MaxVersions(versions)); err != nil {
		return err
	}
	defer v.kafka.Close()

	if err := v.findPartitions(cmp.Or(a.Text("topic-white-list"), a.Text("topics-include"))); err != nil {
		return err
	}
	return v.run()
}

func (v *verification) findPartitions(pattern string) error {
	admin := kadm.NewClient(v.kafka)
	all, err := admin.ListTopicsWithInternal(v.Context)
	if err != nil {
		return err
	}
	names, err := cli.MatchingTopics(all, pattern, false)
	if err != nil {
		return err
	}

	var starts kadm.ListedOffsets
	if len(names) > 0 {
		if starts, err = admin.ListOffsetsAfterMilli(v.Context, v.start, names...); err != nil {
			return err
		}
	}

	for _, name := range names {
		for _, p := range all[name].Partitions.Sorted() {
			start, listed := starts.Lookup(name, p.Partition)
			if !listed {
				start.Err = kerr.UnknownTopicOrPartition
			}
			if start.Err != nil {
				return cli.Wrapf(start.Err, "topic %q, partition %d: %s", name, p.Partition, cli.ErrorText(start.Err))
			}
			v.partitions = append(v.partitions, &verifiedPartition{Topic: name, Partition: p.Partition,
				replicas: slices.Sorted(slices.Values(p.Replicas)), offset: starts[name][p.Partition].Offset})
		}
	}

	if len(v.partitions) == 0 {
		return cli.Errorf("No topic matches %q, so there is nothing to compare.", pattern)
	}
	return nil
}

func (v *verification) report(format string, args ...any) {
	now, message := time.Now(), fmt.Sprintf(format, args...)
	v.Printf("%s: %s\n", now.Format("2006-01-02 15:04:05,000"), message)
	if v.JSON {
		_ = v.PrintJSON(map[string]any{"timestamp": now.UnixMilli(), "message": message}) // a closed pipe ends the command
	}
}

func (v *verification) run() error {
	v.report("verification process is started")
	for reported := time.Now(); ; {
		began, fetched, advanced := time.Now(), v.fetchAll(), false
		if err := v.Context.Err(); err != nil {
			return err
		}
		for _, p := range v.partitions {
			before := p.offset
			if err := v.compare(p, fetched); err != nil {
				return err
			}
			advanced = advanced || p.offset > before
		}
		if time.Since(reported).Milliseconds() > v.interval {
			p := slices.MaxFunc(v.partitions, func(a, b *verifiedPartition) int {
				return cmp.Compare(a.highWatermark-a.offset, b.highWatermark-b.offset)
			})
			v.report("max lag is %d for partition %s at offset %d among %d partitions", p.highWatermark-p.offset, p, p.offset, len(v.partitions))
			reported = time.Now()
		}
		// Only the first partition of a response may exceed the size limits.
		v.partitions = append(v.partitions[1:], v.partitions[0])
		if !advanced {
			pacing.Sleep(v.Context, 100*time.Millisecond-time.Since(began))
		}
	}
}

// brokerFetch is one broker's part of a round.
type brokerFetch struct {
	request    *kmsg.FetchRequest
	partitions map[wire.TopicPartition]kmsg.FetchResponseTopicPartition
	err        error
}

// fetchAll fetches from all brokers at once, in one goroutine for each.
func (v *verification) fetchAll() map[int32]*brokerFetch {
	fetches := map[int32]*brokerFetch{}
	for _, p := range v.partitions {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.Partition, p.offset, int32(v.fetchSize)
		for _, id := range p.replicas {
			if fetches[id] == nil {
				r := kmsg.NewPtrFetchRequest()
				r.ReplicaID, r.MaxWaitMillis, r.MinBytes, r.MaxBytes = debugReplicaID, int32(v.maxWait), 1, 50<<20
				fetches[id] = &brokerFetch{request: r, partitions: map[wire.TopicPartition]kmsg.FetchResponseTopicPartition{}}
			}
			r := fetches[id].request
			r.Topics = append(r.Topics, kmsg.FetchRequestTopic{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{part}})
		}
	}

	// Each goroutine writes only its own brokerFetch, which the caller reads after the wait, so none needs a lock.
	var running sync.WaitGroup
	for id, f := range fetches {
		running.Go(func() {
			var response *kmsg.FetchResponse
			if response, f.err = f.request.RequestWith(v.Context, v.kafka.Broker(int(id))); f.err != nil {
				return
			}
			for _, t := range response.Topics {
				for _, p := range t.Partitions {
					f.partitions[wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p
				}
			}
		})
	}
	running.Wait()
	return fetches
}

// committedBatches returns what a replica sent below its high watermark.
func (v *verification) committedBatches(p *verifiedPartition, id int32, f *brokerFetch) (batches []record.Batch) {
	part := f.partitions[p.TopicPartition]
	if err := cmp.Or(f.err, kerr.ErrorForCode(part.ErrorCode)); err != nil {
		if warning := fmt.Sprintf("Cannot verify %s on broker %d: %s", p, id, cli.ErrorText(err)); !v.warned[warning] {
			v.warned[warning] = true
			fmt.Fprintln(v.Err, warning)
		}
		return nil
	}
	p.highWatermark = max(p.highWatermark, part.HighWatermark)
	for set := record.Split(part.RecordBatches); set.Next() && set.Batch().LastOffset() < part.HighWatermark; {
		batches = append(batches, set.Batch())
	}
	return batches
}

func (v *verification) compare(p *verifiedPartition, fetched map[int32]*brokerFetch) error {
	var logs [][]record.Batch
	common := math.MaxInt
	for _, id := range p.replicas {
		batches := v.committedBatches(p, id, fetched[id])
		logs, common = append(logs, batches), min(common, len(batches))
	}
	for i := 0; i < common && len(logs) > 0; i++ {
		first := logs[0][i]
		for r, id := range p.replicas {
			switch b := logs[r][i]; {
			case b.LastOffset() != first.LastOffset():
				v.report("partition %s: replica %d's offset %d doesn't match replica %d's offset %d", p, p.replicas[0], first.LastOffset(), id, b.LastOffset())
				return cli.ErrReported
			case b.CRC() != first.CRC():
				v.report("partition %s has unmatched checksum at offset %d; replica %d's checksum %d; replica %d's checksum %d", p, b.LastOffset(), p.replicas[0], first.CRC(), id, b.CRC())
			}
		}
		p.offset = first.LastOffset() + 1
	}
	return nil
}

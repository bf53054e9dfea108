package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ConsumerPerfCommand is kafka-consumer-perf-test
// (org.apache.kafka.tools.ConsumerPerformance).
func ConsumerPerfCommand() *cli.Command {
	return &cli.Command{
		Name: "consumer-perf-test", Script: "kafka-consumer-perf-test", Short: "Measure how fast records are consumed",
		Actions: []cli.Action{{
			Details:  "It joins a group, by default a new one, reads from the beginning, and commits what it has read.",
			Operands: "TOPIC -n COUNT", Operand: "topic", EffectOf: consumeEffect,
			Options: []string{"messages", "group", "from-latest", "timeout", "fetch-size", "show-detailed-stats", "reporting-interval"},
			Rare: []string{
				"hide-header", "consumer.config", "broker-list", "date-format", "print-metrics", "socket-buffer-size", "threads", "num-fetch-threads", "yes",
				"num-records", "include", "command-property",
			},
			Examples: []string{"barnabas consumer-perf-test load -n 10000"},
		}},
		IgnoresArguments: true,
		Options: []cli.Option{
			cli.Bootstrap, brokerListOption,
			{Name: "command-property", Arg: "name=value", Text: "A client property, which overrides the file. It may be repeated."},
			{Name: "consumer.config", Arg: "file", Text: "Client properties, such as those for TLS and SASL."},
			{Name: "date-format", Arg: "pattern", Default: "yyyy-MM-dd HH:mm:ss:SSS", Text: "It has no effect: times always have the default form."},
			{Name: "fetch-size", Arg: "bytes", Default: "1048576", Text: "The most that one fetch takes from a partition."},
			{Name: "from-latest", Text: "Start at the end, except where the group has an offset."},
			{Name: "group", Arg: "name", Group: true, Text: "Join this consumer group, and move its offsets."},
			{Name: "hide-header", Text: "Leave out the names of the columns."},
			{Name: "include", Arg: "pattern", Text: "Read all topics whose names match this Java regular expression, in place of one."},
			{Name: "messages", Aliases: []string{"n"}, Arg: "count", Required: true, Text: "Stop after the fetch that reaches this many records."},
			{Name: "num-fetch-threads", Arg: "count", Default: "1", Text: noEffect},
			{Name: "num-records", Arg: "count", Text: "The newer name of --messages."},
			{Name: "print-metrics", Text: noEffect},
			{Name: "reporting-interval", Arg: "ms", Unit: time.Millisecond, Default: "5000", Text: "The time between the lines of --show-detailed-stats."},
			{Name: "show-detailed-stats", Text: "Print a line for each interval, in place of one for the whole run."},
			socketBufferOption("2097152"),
			{Name: "threads", Arg: "count", Default: "10", Text: noEffect},
			{Name: "timeout", Arg: "ms", Unit: time.Millisecond, Optional: true, Default: "10000", Text: "Stop early if no record arrives for this long."},
			{Name: "topic", Arg: "name", Topic: true, Text: "The topic."},
			cli.Yes.OutsideScript(),
		},
		Run: runConsumerPerf,
	}
}

// consumed counts what a run has taken, and how long it waited for partitions.
type consumed struct {
	records, bytes int64
	joined         time.Duration
}

// joins adds up how long a member of a group is without its partitions.
//
// Lock: mu, over all.
type joins struct {
	mu    sync.Mutex
	since time.Time // the start, or what was revoked; zero: they are assigned
	all   time.Duration
}

func (j *joins) revoked(context.Context, *kgo.Client, map[string][]int32) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.since.IsZero() {
		j.since = time.Now()
	}
}

func (j *joins) assigned(context.Context, *kgo.Client, map[string][]int32) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.since.IsZero() {
		j.all += time.Since(j.since)
		j.since = time.Time{}
	}
}

func (j *joins) total() time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.all
}

// runConsumerPerf consumes a topic as a member of a group and reports the throughput. Without
// --group it uses a random name, so that the run does not resume from the offsets of an earlier
// one.
func runConsumerPerf(c *cli.Call) error {
	a := c.Args
	servers := a.Text("bootstrap-server")
	if servers == "" {
		servers = a.Text("broker-list")
	}
	if servers == "" {
		return noServers(a)
	}
	source, err := perfSource(a)
	if err != nil {
		return err
	}

	perfHeader(c)
	most, _, err := a.Integer("messages", 64)
	if err != nil {
		return err
	}
	wait, _, err := a.Integer("timeout", 64)
	if err != nil {
		return err
	}
	interval, _, err := a.Integer("reporting-interval", 64)
	if err != nil || interval <= 0 {
		return cli.Usage("--reporting-interval takes a time above zero, not %q.", a.Text("reporting-interval"))
	}
	size, _, err := a.Integer("fetch-size", 32)
	if err != nil {
		return err
	}

	props, err := cli.ReadProperties(a.Text("consumer.config"))
	if err != nil {
		return err
	}
	if bad := cli.ApplyPairs(props, a.All("command-property")); bad != "" {
		return cli.Terse("--command-property takes name=value, not %q.", bad)
	}
	fetching, err := consumerOptions(c, props, memberProperties...)
	if err != nil {
		return err
	}
	member, err := memberOptions(props)
	if err != nil {
		return err
	}
	if err := checkConsumedTopic(c, props, "The consumer waits for it."); err != nil {
		return err
	}

	group := a.Text("group")
	if group == "" {
		group = "perf-consumer-" + strconv.Itoa(rand.IntN(100000))
	}
	at := kgo.NewOffset().AtStart()
	if a.Has("from-latest") {
		at = kgo.NewOffset().AtEnd()
	}

	start := time.Now()
	join := &joins{since: start}
	progress := newCommits(group)
	opts := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeResetOffset(at),
		kgo.FetchMaxPartitionBytes(int32(size)), kgo.FetchMaxWait(500 * time.Millisecond), kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()),
		kgo.OnPartitionsAssigned(join.assigned), kgo.OnPartitionsLost(join.revoked),
		kgo.OnPartitionsRevoked(func(ctx context.Context, k *kgo.Client, parts map[string][]int32) {
			k.CommitOffsetsSync(ctx, k.MarkedOffsets(), progress.onCommit)
			join.revoked(ctx, k, parts)
		})}

	if !source.include {
		opts = append(opts, kgo.ConsumeTopics(source.topic))
	}

	k, err := c.Connect(servers, props, slices.Concat(opts, progress.options(), fetching, member)...)
	if err != nil {
		return err
	}
	defer leave(k)
	source.props = maps.Clone(props)
	source.props["group.id"] = group
	topics := newSubscription(k, source)
	measuring, stop := context.WithCancel(c.Context)
	defer stop()
	topics.lookUpInBackground(measuring)

	err = measure(c, topics, progress, join, start, most, time.Duration(wait)*time.Millisecond, time.Duration(interval)*time.Millisecond)
	return cmp.Or(err, progress.finish(c, k))
}

// perfSource checks the options that say what to read and how much, and returns the topic or the pattern.
func perfSource(a *cli.Args) (source *consoleConsumer, err error) {
	if err := cmp.Or(acceptNewName(a, "messages", "num-records"), a.Exclude("topic", "include")); err != nil {
		return nil, err
	}
	if !a.Has("include") {
		return &consoleConsumer{topic: a.Text("topic")}, a.Require("topic", "messages")
	}

	source = &consoleConsumer{topic: a.Text("include"), include: true}
	source.matches, err = cli.TopicFilter(source.topic)
	return source, cmp.Or(err, a.Require("messages"))
}

func perfHeader(c *cli.Call) {
	detailed := c.Args.Has("show-detailed-stats")
	if !c.Args.Has("hide-header") && !c.JSON {
		if detailed {
			fmt.Fprintln(c.Out, "time, threadId, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec")
		} else {
			fmt.Fprintln(c.Out, "start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec")
		}
	}
}

// perfTime writes a time as yyyy-MM-dd HH:mm:ss:SSS.
func perfTime(t time.Time) string {
	return t.Format("2006-01-02 15:04:05") + fmt.Sprintf(":%03d", t.Nanosecond()/1e6)
}

func measure(c *cli.Call, topics *subscription, progress *commits, join *joins, start time.Time, most int64, wait, interval time.Duration) error {
	detailed := c.Args.Has("show-detailed-stats")
	run := consumed{}
	window, before := start, run
	bar := c.Progress("records consumed", most)
	defer bar.End()
	last := start // when records came

	for run.records < most && c.Context.Err() == nil {
		bar.Show(run.records)
		poll, cancel := context.WithDeadline(c.Context, last.Add(wait))
		fetches := topics.poll(poll)
		cancel()

		for _, f := range fetches.Errors() {
			if !cli.Retriable(f.Err) {
				return f.Err
			}
		}
		if fetches.NumRecords() > 0 {
			last = time.Now()
		} else if errors.Is(poll.Err(), context.DeadlineExceeded) {
			to := c.Out
			if c.JSON {
				to = c.Err
			}
			fmt.Fprintf(to, "WARNING: Exiting before consuming the expected number of messages: timeout (%d ms) exceeded. You can use the --timeout option to increase the timeout.\n", wait.Milliseconds())
			break
		}

		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				run.records++
				run.bytes += int64(len(r.Key) + len(r.Value))
			}
		})
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if n := len(p.Records); n > 0 {
				progress.mark(topics.client, p.Records[n-1])
			}
		})

		if detailed && time.Since(window) >= interval {
			run.joined = join.total()
			now := time.Now()
			printPerf(c, "", window, now, consumed{run.records - before.records, run.bytes - before.bytes, run.joined - before.joined}, run)
			window, before = now, run
		}
	}

	bar.End()
	if detailed && !c.JSON {
		return nil
	}
	run.joined = join.total()
	return printPerf(c, perfTime(start)+", ", start, time.Now(), run, run)
}

// printPerf writes one line: of a window, with the totals so far, or of all.
func printPerf(c *cli.Call, first string, from, to time.Time, part, total consumed) error {
	mb, passed := float64(part.bytes)/(1<<20), to.Sub(from).Seconds()
	join := part.joined.Milliseconds()
	fetch := max(passed-float64(join)/1000, 0.001)
	if c.JSON {
		return c.PrintJSON(map[string]any{"mb": mb, "mbPerSec": mb / passed, "records": part.records, "recordsPerSec": float64(part.records) / passed, "rebalanceMs": join})
	}
	if first == "" {
		first = perfTime(to) + ", 0, "
	} else {
		first += perfTime(to) + ", "
	}
	fmt.Fprintf(c.Out, "%s%.4f, %.4f, %d, %.4f, %d, %d, %.4f, %.4f\n", first, float64(total.bytes)/(1<<20), mb/passed, total.records, float64(part.records)/passed,
		join, int64(fetch*1000), mb/fetch, float64(part.records)/fetch)
	return nil
}

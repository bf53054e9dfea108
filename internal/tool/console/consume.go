package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/operation/records"
	"barnabas/internal/operation/timespec"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/coordinatorlog"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ConsumeCommand prints and searches the records of a topic. Kafka has no counterpart.
func ConsumeCommand() *cli.Command {
	return &cli.Command{
		Name: "consume", Short: "Print or search the records of a topic",
		Purpose: "This tool prints the values of a topic's records, decoded by their schemas, and stops at the end.",
		Long: "It leaves out aborted and open transactions, joins no group, and creates no topic. " +
			"With --last the partitions are merged by time; otherwise one partition follows another.\n" +
			"A time is an age (90m, 7d), now, today, yesterday, a date, or 2026-01-02T12:00:00Z. Without a zone it is in UTC.",
		Example: []string{
			"barnabas consume orders --last 10",
			"barnabas consume orders --since yesterday --until today --where 'status = failed'",
			"barnabas consume orders --partition 0 --offset 0-9 --verbose",
			"barnabas consume orders --last 0 --follow --output json",
		},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			yesOption,
			{Name: "follow", Short: "f", Text: "Wait for new records at the end."},
			{Name: "isolation-level", Arg: "level", Default: "read_committed", Values: consumerChoices["isolation.level"],
				Text: "With read_uncommitted, also print the records of aborted and open transactions."},
			{Name: "last", Arg: "count", Text: "Print only this many of the newest matching records, of all partitions together."},
			{Name: "match-case", Text: "Make --where distinguish upper and lower case."},
			{Name: "offset", Arg: "range", Text: "Print only these offsets of one --partition: 21 is one record, 21-30 is ten, and 21- is all from there on."},
			{Name: "partition", Arg: "numbers", Text: "Read only these partitions, as in 0,2."},
			{Name: "property", Arg: "name=value", Text: "A formatter property of console-consumer, such as print.key=true." + serdeHelp},
			{Name: "raw", Text: "Do not decode. With --output json, \"barnabas produce --input json\" reads the result."},
			{Name: "since", Arg: "time", Text: "Print only records of this time or later."},
			{Name: "topic", Arg: "topic", Topic: true, Text: "The topic. It may also be a positional argument."},
			{Name: "until", Arg: "time", Text: "Print only records from before this time."},
			{Name: "verbose", Short: "v", Text: "Also print each record's time, partition, offset, headers and key."},
			{Name: "where", Arg: "filter", Text: "Print only records that contain a text, or whose fields meet conditions " +
				"with = != < <= > >=, as in 'amount > 100 and key.region = eu or status = late'."},
		},
		Run: runConsume,
	}
}

// oneTopic returns the topic of consume or produce.
func oneTopic(a *cli.Args) (string, error) {
	topic, err := a.One("topic")
	if err == nil && (topic == "" || len(a.Rest) > 0) {
		err = cli.Usage("Name one topic, and put quotes around a value that has spaces.")
	}
	return topic, err
}

func parseQuery(a *cli.Args, now time.Time) (q records.Query, err error) {
	switch level := a.Text("isolation-level"); level {
	case "read_committed":
		q.CommittedOnly = true
	case "read_uncommitted":
	default:
		return q, cli.Usage("--isolation-level %s: expected read_committed or read_uncommitted.", level)
	}
	if q.Offsets, err = offsetOption(a); err != nil {
		return q, err
	}
	q.Follow = a.Has("follow")
	q.Patience = cli.RequestTimeout
	if q.Topic, err = oneTopic(a); err != nil {
		return q, err
	}
	last, hasLast, err := a.Integer("last", 32)
	if err != nil || last < 0 {
		return q, cli.Usage("--last %s: expected one number of records.", a.Text("last"))
	}
	if hasLast {
		q.Last = new(int(last))
	}
	if q.Since, err = timeOption(a, "since", now); err != nil {
		return q, err
	}
	if q.Until, err = timeOption(a, "until", now); err != nil {
		return q, err
	}
	if a.Has("until") && !q.Since.Before(q.Until) {
		return q, cli.Usage("--since (%s) must be before --until (%s).", q.Since.Format(time.RFC3339), q.Until.Format(time.RFC3339))
	}
	for _, list := range a.All("partition") {
		for number := range strings.SplitSeq(list, ",") {
			p, err := cli.Atoi(strings.TrimSpace(number))
			if err != nil {
				return q, cli.Usage("--partition %s: expected numbers such as 0,2.", list)
			}
			q.Partitions = append(q.Partitions, p)
		}
	}
	where, err := a.One("where")
	if err != nil || a.Has("where") && where == "" {
		return q, cli.Usage(`--where takes one filter. Join conditions with "and" or "or".`)
	}
	if where != "" {
		q.Filter = schema.NewFilter(where, a.Has("match-case"))
	}
	return q, nil
}

// offsetOption returns nil without --offset.
func offsetOption(a *cli.Args) (*records.OffsetRange, error) {
	text, err := a.One("offset")
	if err != nil || !a.Has("offset") {
		return nil, err
	}
	r, ok := parseRange(text)
	switch {
	case !ok:
		return nil, cli.Usage("--offset %s: expected 21, 21-30 or 21-. --last counts from the end.", text)
	case a.Has("follow") && r.last != openEnd:
		return nil, cli.Usage("--follow needs a range without an end: --offset %d-", r.first)
	}
	return &records.OffsetRange{First: r.first, Last: r.last}, nil
}

// timeOption returns the zero time for an option that was not given.
func timeOption(a *cli.Args, name string, now time.Time) (time.Time, error) {
	text, err := a.One(name)
	if err != nil || !a.Has(name) {
		return time.Time{}, err
	}
	at, err := timespec.Time(text, now, time.UTC)
	if err != nil {
		return at, cli.Usage("--%s: %v.", name, err)
	}
	return at, nil
}

func runConsume(c *cli.Call) error {
	a := c.Args
	query, err := parseQuery(a, time.Now())
	if err != nil {
		return err
	}
	if strings.ContainsAny(a.Text("where"), "=<>") && !query.Filter.HasConditions() {
		c.Warnf("--where is not of the form FIELD = VALUE, so it is searched for as text. A value with spaces needs quotes.")
	}
	props := map[string]string{}
	if bad := cli.ApplyPairs(props, a.All("property")); bad != "" {
		return cli.Usage("--property %s: expected name=value.", bad)
	}
	if err := checkProperties(c, props, formatterProperties); err != nil {
		return err
	}
	out, err := newPrinter(c, props)
	if err != nil {
		return err
	}
	connection, err := cli.ReadProperties(a.Text("command-config"))
	if err != nil {
		return err
	}
	clientOptions := append(records.ClientOptions(), cli.ConsumerTimeouts(connection)...)
	k, err := c.Connect(a.Text("bootstrap-server"), connection, clientOptions...)
	if err != nil {
		return err
	}
	defer k.Close()
	// A filter reads the decoded fields even if the records are printed raw.
	if !a.Has("raw") || query.Filter != nil {
		if query.Decoder, err = topicDecoder(c, k, props, connection); err != nil {
			return err
		}
	}
	c.EndWithReader()
	err = query.Run(c.Context, k, out)
	err = cmp.Or(out.close(), err)
	switch {
	case errors.Is(context.Cause(c.Context), syscall.EPIPE): // a reader such as head has enough
	case errors.Is(err, records.ErrSeveralPartitions):
		return cli.Usage("--offset needs one --partition, because %v.", err)
	case errors.Is(err, records.ErrNoTopic):
		listed, _ := kadm.NewClient(k).ListTopics(c.Context) // a suggestion is optional
		return cli.Wrapf(kerr.UnknownTopicOrPartition, "Topic '%s' does not exist.%s", query.Topic, cli.DidYouMean(query.Topic, listed.Names()))
	case err != nil:
		return cli.Wrapf(err, "Consuming %s failed: %v", query.Topic, err)
	case out.withoutSchema > 0:
		return cli.Errorf("A schema was unavailable, so the output has %s as stored. --raw needs no registry.", cli.Counted(out.withoutSchema, "value"))
	case out.count == 0 && a.Has("offset") && a.Count("where", "since", "until", "last") == 0:
		return cli.Errorf("--offset %s has no record to print: only transaction markers, records that compaction removed, "+
			"or aborted ones, which --isolation-level read_uncommitted shows.", a.Text("offset"))
	case out.count == 0 && c.Screen:
		c.Notef("No record was found.")
	}
	return nil
}

// topicDecoder decodes as the properties say, and otherwise with the registry of the profile or the cluster.
func topicDecoder(c *cli.Call, k *kgo.Client, props, connection map[string]string) (*records.Decoder, error) {
	registry, err := newRegistry(c, props, connection)
	if err != nil {
		return nil, err
	}
	d := &records.Decoder{FindRegistry: func() (*schema.Registry, error) {
		all := maps.Clone(connection)
		maps.Copy(all, props)
		all, err := cli.FindRegistry(c.Context, k, all)
		if err != nil {
			return nil, err
		}
		return schema.NewRegistry(all)
	}}
	if !c.Args.Has("raw") {
		d.Rewrite = coordinatorlog.Rewrite
	}
	if d.Key, err = newDecoder(props, "key", registry); err != nil {
		return nil, err
	}
	d.Value, err = newDecoder(props, "value", registry)
	return d, err
}

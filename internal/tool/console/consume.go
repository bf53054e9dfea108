package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation/coordinatorlog"
	"barnabas/internal/operation/records"
	"barnabas/internal/operation/registries"
	"barnabas/internal/operation/timespec"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// consumeClientID tells the members of consume --group from those of applications. With the id of
// the other commands, the brokers would not count its reads as a use of the topic.
const consumeClientID = "barnabas-consume"

// ConsumeCommand prints and searches the records of a topic. Kafka has no counterpart.
func ConsumeCommand() *cli.Command {
	return &cli.Command{
		Name: "consume", Short: "Print or search the records of a topic, or consume them in a group",
		Long: "With --last the partitions are merged by time; otherwise one partition follows another.\n" +
			"A time is an age (90m, 7d), now, today, yesterday 09:00, 03:00, a date, or 2026-01-02T12:00:00Z. Without a zone it is in UTC.\n" +
			"With --group it reads the partitions that the group assigns to it. " +
			"If the registry fails, it stops before the record that needs the schema.\n" + execHelp + "\n" + formatterHelp + "\n" + serdeHelp,
		OtherFormat: "csv",
		Passages:    []cli.Passage{execPassage, formatterPassage, serdePassage},
		Actions: []cli.Action{{
			Summary: "Print a topic's records from the beginning to the end, decoded by their schemas.",
			Details: "It leaves out aborted and open transactions, and creates no topic. " +
				"With --group it commits what it prints, so the group's application never gets those records; --dry-run only looks. " +
				"It does not commit into a pipe. --exec commits a record once its command has succeeded, and stops before one on which that fails.",
			Operands: "TOPIC", Operand: "topic", EffectOf: consumeEffect,
			Options: []string{"group", "exec", "dry-run", "count", "follow", "last", "since", "until", "where", "partition", "offset", "verbose"},
			Rare:    []string{"columns", "raw", "commit-on-write", "isolation-level", "match-case", "property", "from-beginning", "yes"},
			Examples: []string{
				"barnabas consume orders --last 10",
				"barnabas consume orders -g billing -n 2 --dry-run",
				"barnabas consume orders -g mailer --exec 'cat; echo'",
				"barnabas consume orders --since yesterday --where 'status = failed'",
				"barnabas consume orders -p 0 --offset 0-1 -o json",
				"barnabas consume orders -o csv --columns key,status",
			},
		}},
		Instead: consumeAdvice,
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig, execOption, commitOnWriteOption,
			{Name: cli.Yes.Name, Text: "Do not ask about a group that has running members, or a name that looks mistyped."},
			{Name: cli.DryRun.Name, Text: "Print the next records of --group without joining it, committing or running --exec."},
			{Name: "group", Arg: "name", Group: true, Text: "Go on where this consumer group has stopped, and commit what is printed. A new group starts at the beginning."},
			{Name: "columns", Arg: "names", Text: "With -o csv, print exactly these fields of the values, as in id,customer.name. " +
				"partition, offset, timestamp, key, value and headers are the record's own, unless the values have such a field."},
			{Name: "count", Aliases: []string{"n", "num", "max-messages"}, Arg: "count", Text: "Stop after this many records."},
			{Name: "follow", Short: "f", Text: "Wait for new records at the end."},
			{Name: "from-beginning", Text: "Start at the oldest record, which is the default. It does not go with --group."},
			{Name: "isolation-level", Arg: "level", Default: "read_committed", Values: consumerChoices["isolation.level"],
				Text: "With read_uncommitted, also print the records of aborted and open transactions."},
			{Name: "last", Arg: "count", Text: "Print only this many of the newest matching records, of all partitions together."},
			{Name: "match-case", Text: "Make --where distinguish upper and lower case."},
			{Name: "offset", Arg: "range", Text: "Print only these offsets of one --partition: 21 is one record, 21-30 is ten, and 21- is all from there on."},
			{Name: "partition", Aliases: []string{"p"}, Arg: "numbers", Text: "Read only these partitions, as in 0,2."},
			{Name: "property", Arg: "name=value", Text: "A formatter property of console-consumer, such as print.key=true."},
			{Name: "raw", Text: "Do not decode. With --output json, \"barnabas produce\" reads the result with --input json."},
			{Name: "since", Arg: "time", Text: "Print only records of this time or later."},
			{Name: "topic", Aliases: []string{"t"}, Arg: "topic", Topic: true, Text: "The topic. It may also be a positional argument."},
			{Name: "until", Arg: "time", Text: "Print only records from before this time."},
			{Name: "verbose", Short: "v", Text: "Also print each record's time, partition, offset, headers and key."},
			{Name: "where", Arg: "filter", Text: "Print only records that contain a text, or whose fields meet conditions " +
				"with = != < <= > >=, as in 'age > 9 and key.zone = eu or paid = no'."},
		},
		Run: runConsume,
	}
}

func consumeEffect(a *cli.Args) cli.Effect {
	if a.Has("group") && !a.Has(cli.DryRun.Name) {
		return cli.Adds
	}
	return cli.Reads
}

// oneTopic returns the topic of consume or produce.
func oneTopic(a *cli.Args) (string, error) {
	topic, err := a.One("topic")
	if err == nil && (topic == "" || len(a.Rest) > 0) {
		err = cli.Usage("Name one topic, and put quotes around a value that has spaces.")
	}
	return topic, err
}

// parseQuery builds the query for records from the command's options. Relative times in --since and
// --until count from now.
func parseQuery(a *cli.Args, now time.Time) (q records.Query, err error) {
	switch level := a.Text("isolation-level"); level {
	case "read_committed":
		q.CommittedOnly = true
	case "read_uncommitted":
	default:
		return q, cli.Usage("--isolation-level %s: expected read_committed or read_uncommitted.", level)
	}

	if a.Has("from-beginning") && a.Has("group") {
		return q, cli.Terse("--from-beginning does not go with --group. %s", fromStart)
	}
	if err := a.Exclude("from-beginning", "last", "since", "offset"); err != nil {
		return q, err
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
	query.ShowsUse = true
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
	group, err := groupOption(a)
	if err != nil {
		return err
	}

	commits := group != "" && !c.DryRun()
	if commits && out.job == nil {
		const alternatives = "--exec COMMAND commits each record once the command has succeeded. --dry-run only looks."
		if err := rejectPipe(c, group, alternatives); err != nil {
			return err
		}
	}

	connection, member, err := readConsumeProperties(c, &query)
	if err != nil {
		return err
	}
	options := slices.Concat(records.ClientOptions(), clientconn.ConsumerTimeouts(connection))
	options = append(options, kgo.ClientID(cmp.Or(connection["client.id"], consumeClientID)))
	inGroup := newMembership(group)
	if commits {
		options = slices.Concat(options, inGroup.options(query.Topic, out.job != nil), member)
	}
	k, err := c.Connect(a.Text("bootstrap-server"), connection, options...)
	if err != nil {
		return err
	}
	defer leave(k)

	// A filter reads the decoded fields even if the records are printed raw.
	if !a.Has("raw") || query.Filter != nil {
		if query.Decoder, err = topicDecoder(c, k, props, connection); err != nil {
			return err
		}
		if out.needsSchemas {
			records.FailOnRegistryOutage(c.Context, k, query.Decoder)
		}
	}

	c.EndWithReader()
	switch {
	case commits:
		err = consumeInGroup(c, k, inGroup, query, out)
	case group != "":
		err = previewGroup(c, k, group, query, out)
	default:
		err = query.Run(c.Context, k, out)
	}
	if errors.Is(err, errEnough) {
		err = nil
	}
	if err == nil && out.table != nil {
		out.endTable()
	}
	return endConsume(c, k, query, out, cmp.Or(out.close(), err))
}

// administratorsConnection names the command's cluster without the credentials that it has denied.
func administratorsConnection(c *cli.Call) problem.Connection {
	// With a profile, the connection has only its name, and the option has its servers.
	servers := cmp.Or(c.Connection().BootstrapServer, c.Args.Text(cli.Bootstrap.Name))
	return problem.Connection{BootstrapServer: servers, CommandConfig: "ADMIN_FILE"}
}

// endConsume turns the result of a query into that of the command.
func endConsume(c *cli.Call, k *kgo.Client, query records.Query, out *printer, err error) error {
	a := c.Args
	switch {
	case errors.Is(err, errJobFailed) && a.Has("group"):
		return cli.Errorf("Stopped, because %v. Group %s gets that record again.", err, a.Text("group"))
	case errors.Is(err, errJobFailed):
		return cli.Errorf("Stopped, because %v.", err)
	case errors.Is(context.Cause(c.Context), syscall.EPIPE): // a reader such as head has enough
	case errors.Is(err, cli.ErrReported), errors.As(err, new(*cli.UsageError)):
		return err
	case errors.Is(err, records.ErrBeyondEnd):
		return cli.Errorf("Group %s cannot go on, because %v. \"barnabas groups reset-offsets\" moves it.", a.Text("group"), err)
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		grant := problem.Remedy{Command: []string{"users", "grant", "USER", "--group", a.Text("group")}}
		return cli.Errorf("The principal is not authorized to read group %s. Without --group, consume needs access only to the topic.\n"+
			"An administrator must run this, with their own credentials: %s", a.Text("group"), grant.CommandLine(administratorsConnection(c)))
	case errors.Is(err, records.ErrSeveralPartitions):
		return cli.Usage("--offset needs one --partition, because %v.", err)
	case errors.Is(err, records.ErrNoTopic):
		listed, _ := kadm.NewClient(k).ListTopics(c.Context) // a suggestion is optional
		return cli.Wrapf(kerr.UnknownTopicOrPartition, "Topic '%s' does not exist.%s", query.Topic, cli.DidYouMean(query.Topic, listed.Names()))
	case err != nil:
		return cli.Wrapf(err, "Consuming %s failed: %v", query.Topic, firstFailure(err))
	case out.withoutSchema > 0:
		return cli.Errorf("A schema was unavailable, so the output has %s as stored. --raw needs no registry.", cli.Counted(out.withoutSchema, "value"))
	case out.count == 0 && a.Has("offset") && a.Count("where", "since", "until", "last") == 0:
		return cli.Errorf("--offset %s has no record to print: only transaction markers, records that compaction removed, "+
			"or aborted ones, which --isolation-level read_uncommitted shows.", a.Text("offset"))
	case out.count == 0 && c.Screen && a.Has("group"):
		c.Notef("Group %s has no new records. \"barnabas groups reset-offsets\" rewinds it.", a.Text("group"))
	case out.count == 0 && c.Screen:
		c.Notef("No record was found.")
	}
	return nil
}

// firstFailure returns the cause of a request that kadm has split among brokers. kadm's own text counts "shards".
func firstFailure(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return shards.Errs[0].Err
	}
	return err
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
		all, err := registries.Find(c.Context, k, all)
		if err != nil {
			return nil, err
		}
		return registries.New(all)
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

package console

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/client"
	"barnabas/internal/clientconn"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// consumerChoices are the consumer properties with a fixed set of values.
var consumerChoices = map[string][]string{
	"auto.offset.reset":        {"latest", "earliest", "none"},
	"isolation.level":          {"read_committed", "read_uncommitted"},
	"enable.auto.commit":       {"true", "false"},
	"exclude.internal.topics":  {"true", "false"},
	"allow.auto.create.topics": {"true", "false"},
}

// consumerNumbers are the numeric ones. Zero keeps the command's default.
var consumerNumbers = map[string]func(int32) kgo.Opt{
	"max.partition.fetch.bytes": func(n int32) kgo.Opt { return kgo.FetchMaxPartitionBytes(n) },
	"fetch.min.bytes":           func(n int32) kgo.Opt { return kgo.FetchMinBytes(n) },
	"fetch.max.wait.ms":         func(n int32) kgo.Opt { return kgo.FetchMaxWait(time.Duration(max(n, 10)) * time.Millisecond) },
}

// memberProperties are those of memberOptions.
var memberProperties = []string{"session.timeout.ms", "heartbeat.interval.ms", "max.poll.interval.ms"}

// memberOptions returns the options of a group's member. They must follow the command's own, which they override.
func memberOptions(props map[string]string) (opts []kgo.Opt, err error) {
	const (
		defaultSession = 45 * time.Second
		maxHeartbeat   = time.Second
		minTimeoutMs   = 100 // kgo accepts no less
	)
	times := map[string]time.Duration{}
	for _, name := range memberProperties {
		text, isSet := props[name]
		if !isSet {
			continue
		}
		least := uint64(minTimeoutMs)
		if name == "heartbeat.interval.ms" {
			least = 1
		}
		ms, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
		if err != nil || ms < least {
			return nil, cli.Terse("%s takes a whole number from %d to 2147483647, not %q.", name, least, text)
		}
		times[name] = time.Duration(ms) * time.Millisecond
	}
	if len(times) == 0 {
		return nil, nil
	}

	session := cmp.Or(times["session.timeout.ms"], defaultSession)
	heartbeat := cmp.Or(times["heartbeat.interval.ms"], min(session/3, maxHeartbeat))
	if heartbeat >= session {
		return nil, cli.Terse("heartbeat.interval.ms must be lower than session.timeout.ms, which is %d.", session.Milliseconds())
	}
	opts = append(opts, kgo.SessionTimeout(session), kgo.HeartbeatInterval(heartbeat))

	// As in Java, it is how long a rebalance waits for this member.
	if poll := times["max.poll.interval.ms"]; poll > 0 {
		opts = append(opts, kgo.RebalanceTimeout(poll))
	}
	return opts, nil
}

// readConsumerProperties returns the client properties of a file, overridden by name=value pairs.
// Such a file is often an application's, whose records a consumer in its group would take. So only
// Kafka's scripts use the file's group.
func readConsumerProperties(c *cli.Call, file string, pairs []string) (map[string]string, error) {
	props, err := cli.ReadProperties(file)
	if err != nil {
		return nil, err
	}

	ignoredGroup := ""
	if !c.Script {
		ignoredGroup = props["group.id"]
		delete(props, "group.id")
	}
	cli.ApplyPairs(props, pairs)
	if ignoredGroup != "" && props["group.id"] == "" && c.Args.Count("group", "partition") == 0 {
		c.Notef("The client properties name group %s, which this command joins only with --group.", ignoredGroup)
	}
	return props, nil
}

// applyGroupOption sets group.id from --group.
func applyGroupOption(a *cli.Args, props map[string]string) error {
	if !a.Has("group") {
		return nil
	}
	if group := props["group.id"]; group != "" && group != a.Text("group") {
		return cli.Terse("--group is %q, but the client properties have group.id=%s. Remove one of them.", a.Text("group"), group)
	}
	props["group.id"] = a.Text("group")
	return nil
}

// consumerOptions validates props and normalizes their values in place. It returns
// the options of both consumer commands, and warns of what neither those nor the
// caller's own properties cover.
func consumerOptions(c *cli.Call, props map[string]string, own ...string) (opts []kgo.Opt, err error) {
	names := slices.Sorted(maps.Keys(props))
	applied := slices.AppendSeq(append(own, "isolation.level", "client.rack"), maps.Keys(consumerNumbers))
	c.WarnIgnored(names, applied)
	for _, name := range names {
		value := strings.ToLower(strings.TrimSpace(props[name]))
		if choices := consumerChoices[name]; choices != nil && slices.Contains(applied, name) {
			value = strings.NewReplacer("smallest", "earliest", "largest", "latest").Replace(value) // Kafka 0.8's names
			if !slices.Contains(choices, value) {
				return nil, cli.Terse("%s takes %s, not %q.", name, cli.JoinOr(choices), props[name])
			}
			props[name] = value
		}
		if option := consumerNumbers[name]; option != nil {
			if n, err := strconv.ParseUint(value, 10, 31); err != nil {
				return nil, cli.Terse("%s takes a whole number from 0 to 2147483647, not %q.", name, props[name])
			} else if n > 0 {
				opts = append(opts, option(int32(n)))
			}
		}
	}
	if props["isolation.level"] == "read_committed" {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	opts = append(opts, clientconn.ConsumerTimeouts(props)...)
	return append(opts, kgo.Rack(props["client.rack"])), nil
}

const noEffect = "It has no effect, and is accepted for Kafka's script."

var brokerListOption = cli.Option{Name: "broker-list", Arg: "host:port", Text: "The older name of --bootstrap-server, which overrides it."}

func socketBufferOption(size string) cli.Option {
	return cli.Option{Name: "socket-buffer-size", Arg: "bytes", Default: size, Text: "It has no effect: the operating system sizes the buffer."}
}

// noServers is the error of a command line whose list of brokers is missing or empty.
func noServers(a *cli.Args) error {
	return cmp.Or(a.Require("bootstrap-server"), cli.Usage("--bootstrap-server is empty."))
}

// acceptNewName gives an option the values of the name that it has in Kafka 4.
func acceptNewName(a *cli.Args, name, newer string) error {
	if err := a.Exclude(name, newer); err != nil {
		return err
	}

	if a.Has(newer) {
		a.Set(name, a.All(newer)...)
	}
	return nil
}

// newProducer is client.NewProducer, with a warning for the properties that it ignores.
func newProducer(c *cli.Call, opts ...client.ProducerOption) (*client.Producer, error) {
	ignored := &ignoredProperties{Handler: slog.DiscardHandler}
	p, err := client.NewProducer(append(opts, client.Logger(slog.New(ignored)))...)
	c.WarnIgnored(ignored.names, []string{"acks", "retries", "enable.idempotence", "compression.type", "batch.size", "linger.ms"})
	return p, err
}

// ignoredProperties collects the names that NewProducer warns of. A running
// producer logs no warnings.
type ignoredProperties struct {
	slog.Handler
	names []string
}

func (*ignoredProperties) Enabled(_ context.Context, level slog.Level) bool {
	return level == slog.LevelWarn
}

func (p *ignoredProperties) Handle(_ context.Context, r slog.Record) error {
	for a := range r.Attrs {
		if a.Key == "name" {
			p.names = append(p.names, a.Value.String())
		}
	}
	return nil
}

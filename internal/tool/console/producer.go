package console

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/client"
	"barnabas/internal/clientconn"
	"barnabas/internal/config/delivery"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ConsoleProducerCommand is kafka-console-producer
// (kafka.tools.ConsoleProducer).
func ConsoleProducerCommand() *cli.Command {
	return &cli.Command{
		Name: "console-producer", Script: "kafka-console-producer", Short: "Send lines of standard input as records",
		Long: readerHelp + "\n" + serdeHelp,
		Actions: []cli.Action{{
			Details:  "It takes the options of Kafka's script. \"barnabas produce\" has fewer, and safe settings.",
			Operands: "TOPIC", Operand: "topic", Effect: cli.Adds,
			Options: []string{"property", "producer-property", "compression-codec", "request-required-acks", "sync", "lines"},
			Rare: []string{
				"batch-size", "timeout", "producer.config", "reader-config", "max-block-ms", "max-memory-bytes", "max-partition-memory-bytes",
				"message-send-max-retries", "metadata-expiry-ms", "request-timeout-ms", "retry-backoff-ms", "socket-buffer-size",
				"line-reader", "broker-list", "command-property", "reader-property", "yes",
			},
			Examples: []string{
				"echo hello | barnabas console-producer greetings",
				"barnabas console-producer orders --property parse.key=true --property key.separator=: < orders.txt",
			},
		}},
		Instead:          map[string]string{"-p": "\"barnabas produce\" has it.", "--partition": "\"barnabas produce\" has it."},
		IgnoresArguments: true,
		Options: []cli.Option{
			cli.Bootstrap, brokerListOption,
			{Name: "batch-size", Arg: "bytes", Default: "16384", Text: "How large a partition's batch may grow."},
			{Name: "command-property", Arg: "name=value", Text: "The newer name of --producer-property."},
			{Name: "compression-codec", Arg: "codec", Optional: true, Values: codecs, Text: "Compress with gzip, snappy, lz4, zstd or none. The option alone means gzip."},
			{Name: "line-reader", Arg: "class", Default: "kafka.tools.ConsoleProducer$LineMessageReader", Text: "It has no effect: the input is always read line by line."},
			{Name: "max-block-ms", Arg: "ms", Text: "How long a record may wait for its topic, or for room in the buffer. By default it waits a minute for the topic, and for room as long as the producer retries."},
			{Name: "max-memory-bytes", Arg: "bytes", Default: "33554432", Text: "The size of the buffer for records that are not yet acknowledged."},
			{Name: "max-partition-memory-bytes", Arg: "bytes", Default: "16384", Text: "The same as --batch-size, which it overrides."},
			{Name: "message-send-max-retries", Arg: "count", Text: "Give up on a record after this many retries. By default the producer tries until nothing has been acknowledged for two minutes."},
			{Name: "metadata-expiry-ms", Arg: "ms", Default: "300000", Text: "How often to look up the topic's partitions and leaders while nothing fails."},
			{Name: "producer-property", Arg: "name=value", Text: "A client property, which overrides the options and the file. It may be repeated."},
			{Name: "producer.config", Arg: "file", Text: "Client properties, such as those for TLS and SASL."},
			{Name: "property", Arg: "name=value", Text: "A reader property, such as parse.key=true, which says how a line becomes a record. It may be repeated."},
			{Name: "reader-config", Arg: "file", Text: "Reader properties, which --property overrides."},
			{Name: "reader-property", Arg: "name=value", Text: "The newer name of --property."},
			{Name: "request-required-acks", Arg: "acks", Default: "-1", Text: "Who must have a record before it counts as sent: all in-sync replicas (-1 or all), the leader (1), or nobody (0)."},
			{Name: "request-timeout-ms", Arg: "ms", Default: "1500", Text: "How long a broker may take to acknowledge a request."},
			{Name: "retry-backoff-ms", Arg: "ms", Default: "100", Text: "The pause before each retry."},
			socketBufferOption("102400"),
			{Name: "sync", Text: "Wait for each record's acknowledgement before sending the next."},
			{Name: "timeout", Arg: "ms", Unit: time.Millisecond, Default: "1000", Text: "How long a batch that is not full waits for more lines."},
			{Name: "topic", Arg: "name", Required: true, Topic: true, Text: "The topic."},
			linesOption.OutsideScript(),
			cli.Yes.OutsideScript(),
		},
		Run: runConsoleProducer,
	}
}

var codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

const readerHelp = "With the reader property parse.key=true, a line is a key, key.separator (a tab) and the value. " +
	"With parse.headers=true it begins with headers, which end at headers.delimiter (a tab). " +
	"headers.separator (a comma) stands between them, and headers.key.separator (a colon) between a name and its value. " +
	"A field that equals null.marker is null. With ignore.error=true, a line that lacks a separator is sent without that field."

func runConsoleProducer(c *cli.Call) error {
	a := c.Args
	if err := a.Require("topic"); err != nil {
		return err
	}
	if err := cmp.Or(acceptNewName(a, "property", "reader-property"), acceptNewName(a, "producer-property", "command-property")); err != nil {
		return err
	}

	servers := a.Text("bootstrap-server")
	if servers == "" {
		servers = a.Text("broker-list")
	}
	if servers == "" {
		return noServers(a)
	}
	if !clientconn.ValidServers(servers) {
		return cli.Terse("Each broker's address needs a host and a port, as in %s, but the list is %q.", cli.DefaultServer, servers)
	}
	props, err := producerProperties(c, servers)
	if err != nil {
		return err
	}

	var to destination
	if !c.Script {
		ctx, cancel := context.WithTimeout(c.Context, lookupTimeout)
		defer cancel()
		to, err = lookUpDestination(ctx, c, props, a.Text("topic"))

		// That usually means a wrong security.protocol. After any other error, the producer waits for its brokers.
		if _, hungUp := errors.AsType[*kgo.ErrFirstReadEOF](err); hungUp {
			return err
		}
	}

	// To create a topic by producing to it is usual here, so only a likely misspelling is reported.
	if to.missing && cli.Nearest(a.Text("topic"), to.others) != "" {
		if err := c.CautionUnknown("topic", a.Text("topic"), to.others, producingCreates); err != nil {
			return err
		}
	}

	s, err := newSender(c, props, consolePolicy(props, c.Script))
	if err != nil {
		return err
	}
	defer s.close()

	_, err = s.sendInput(props, to)
	return err
}

// Kafka's defaults of delivery.timeout.ms and max.block.ms.
const (
	defaultDeliveryTimeout = 2 * time.Minute
	defaultMaxBlock        = time.Minute
)

// consolePolicy waits as long as Kafka's producer does, but counts from the last acknowledgement.
func consolePolicy(props map[string]string, script bool) *delivery.Policy {
	policy := &delivery.Policy{AwaitsTopic: script}
	number := func(key string) float64 {
		n, _ := strconv.ParseFloat(strings.TrimSpace(props[key]), 64) // the producer rejects an invalid one
		return n
	}

	_, hasDeliveryTimeout := props["delivery.timeout.ms"]
	if !hasDeliveryTimeout {
		// The attempts that the user has asked for may take longer than the default.
		attemptMs := number("request.timeout.ms") + max(number("retry.backoff.ms"), 1000)
		allMs := min((number("retries")+1)*attemptMs, math.MaxInt32)
		attempts := time.Duration(allMs) * time.Millisecond
		policy.Timeout = max(defaultDeliveryTimeout, attempts)
		policy.TopicTimeout = max(defaultMaxBlock, attempts)
	}

	// The first metadata takes a moment even in a healthy cluster.
	if ms := min(number("max.block.ms"), math.MaxInt32); ms > 0 {
		policy.TopicTimeout = max(time.Duration(ms)*time.Millisecond, lookupTimeout)
	}
	return policy
}

// producerProperties merges --producer.config, the options and --producer-property, in
// increasing precedence.
func producerProperties(c *cli.Call, servers string) (map[string]string, error) {
	a := c.Args
	props, err := cli.ReadProperties(a.Text("producer.config"))
	if err != nil {
		return nil, err
	}
	props["bootstrap.servers"] = c.Servers(servers, props)
	if a.Has("compression-codec") {
		codec := a.Text("compression-codec")
		if codec == "" {
			codec = "gzip"
		}
		if !slices.Contains(codecs, codec) {
			return nil, cli.Terse("--compression-codec takes %s, not %q.", cli.JoinOr(codecs), codec)
		}
		props["compression.type"] = codec
	}
	for option, name := range map[string]string{
		"timeout": "linger.ms", "request-required-acks": "acks", "request-timeout-ms": "request.timeout.ms",
		"retry-backoff-ms": "retry.backoff.ms", "max-memory-bytes": "buffer.memory", "metadata-expiry-ms": "metadata.max.age.ms",
	} {
		if _, set := props[name]; !set || a.Has(option) {
			props[name] = a.Text(option)
		}
	}

	// Kafka counts no failed connection against its three retries, and has no limit on queued records.
	// The same defaults here would drop lines in an outage that Kafka's producer outlasts.
	for option, name := range map[string]string{"message-send-max-retries": "retries", "max-block-ms": "max.block.ms"} {
		if a.Has(option) {
			props[name] = a.Text(option)
		}
	}

	size := "batch-size"
	if a.Has("max-partition-memory-bytes") {
		size = "max-partition-memory-bytes"
	}
	if _, set := props["batch.size"]; !set || a.Has(size) {
		props["batch.size"] = a.Text(size)
	}
	for _, pair := range a.All("producer-property") {
		if name, value, ok := strings.Cut(pair, "="); ok {
			props[name] = value
		}
	}
	return props, nil
}

// lineReader is kafka.tools.ConsoleProducer.LineMessageReader.
type lineReader struct {
	parseKey, parseHeaders, ignoreError   bool
	keySeparator, headersDelimiter        string
	headersSeparator, headersKeySeparator string
	nullMarker                            string
	hasNull                               bool
	key, value                            encoder
	keySchema, valueSchema                *schema.Schema // of those encoders, or nil
	keyField                              *keyField      // set for --key-field, except with --input csv
	isJSON                                bool           // whether the lines are JSON: values with a schema, or whole records
	whole                                 *jsonReader    // set for --input json
}

// newLineReader builds the parser of input lines from --reader-config and from --property, which
// takes precedence. It also sets up the encoders of keys and values. client holds the Kafka
// client's properties, which are used to reach the schema registry.
func newLineReader(c *cli.Call, client map[string]string) (*lineReader, error) {
	a := c.Args
	props, err := cli.ReadLiteralProperties(a.Text("reader-config"))
	if err != nil {
		return nil, err
	}
	if bad := cli.ApplyPairs(props, a.All("property")); bad != "" {
		return nil, cli.Usage("--property takes name=value, not %q.", bad)
	}
	if err := checkProperties(c, props, readerProperties); err != nil {
		return nil, err
	}
	if err := applyKeySeparator(a, props); err != nil {
		return nil, err
	}

	get := func(name, otherwise string) string {
		if v, ok := props[name]; ok {
			return v
		}
		return otherwise
	}
	l := &lineReader{
		keySeparator: get("key.separator", "\t"), headersDelimiter: get("headers.delimiter", "\t"),
		headersSeparator: get("headers.separator", ","), headersKeySeparator: get("headers.key.separator", ":"),
	}
	for name, to := range map[string]*bool{"parse.key": &l.parseKey, "parse.headers": &l.parseHeaders, "ignore.error": &l.ignoreError} {
		*to = strings.EqualFold(strings.TrimSpace(get(name, "false")), "true")
	}
	l.nullMarker, l.hasNull = props["null.marker"]
	if l.keySeparator == l.headersDelimiter && l.parseKey && l.parseHeaders && l.keySeparator != "\t" {
		return nil, cli.Terse("Give key.separator another value than headers.delimiter has.")
	}
	if l.headersDelimiter == l.headersSeparator {
		return nil, cli.Terse("Give headers.separator another value than headers.delimiter has.")
	}
	if l.headersSeparator == l.headersKeySeparator {
		return nil, cli.Terse("Give headers.key.separator another value than headers.separator has.")
	}
	registry, err := newRegistry(c, props, client)
	if err != nil {
		return nil, err
	}
	if l.key, l.keySchema, err = newEncoder(c.Context, props, "key", a.Text("topic"), registry); err != nil {
		return nil, err
	}
	readsRecords := a.Text("input") == "json"
	if l.key != nil && !l.parseKey && !readsRecords && a.Count("key", "key-field") == 0 {
		return nil, cli.Terse("A key's format or schema needs parse.key=true")
	}
	l.value, l.valueSchema, err = newEncoder(c.Context, props, "value", a.Text("topic"), registry)
	l.isJSON = l.value != nil && !slices.Contains(schema.Formats, strings.TrimSpace(props["value.format"]))
	if readsRecords && err == nil {
		l.isJSON = true
		l.whole, err = newJSONReader(c, props, l.key, l.value)
	}
	if err != nil {
		return nil, err
	}
	return l, l.readFieldOptions(a, props)
}

func (l *lineReader) null(s string) any {
	if l.hasNull && s == l.nullMarker {
		return nil
	}
	return s
}

// cut returns the text before a separator.
func (l *lineReader) cut(wanted bool, line, separator, what string, n int) (before, rest string, found bool, err error) {
	if !wanted {
		return "", line, false, nil
	}
	before, rest, found = strings.Cut(line, separator)
	switch {
	case found:
		return before, rest, true, nil
	case l.ignoreError:
		return "", line, false, nil
	}
	return "", "", false, cli.Terse("Line %d has no %s: '%s'", n, what, line)
}

// record parses input line number n. The line holds the headers, the key and the value, in that
// order, but the first two only with parse.headers and parse.key. With --input json, the line is
// instead one JSON document for the whole record.
func (l *lineReader) record(topic, line string, n int) (*client.Record, error) {
	if l.whole != nil {
		return l.whole.record(topic, line, n)
	}

	r := &client.Record{Topic: topic, Timestamp: time.Now()}
	headers, rest, found, err := l.cut(l.parseHeaders, line, l.headersDelimiter, "headers delimiter", n)
	if err != nil {
		return nil, err
	}
	if found && l.null(headers) != nil {
		for pair := range strings.SplitSeq(headers, l.headersSeparator) {
			name, value, ok := strings.Cut(pair, l.headersKeySeparator)
			switch {
			case ok:
				h := client.Header{Key: name, Value: []byte(value)}
				if l.null(value) == nil {
					h.Value = nil
				}
				r.Headers = append(r.Headers, h)
			case l.ignoreError:
				r.Headers = append(r.Headers, client.Header{Key: pair})
			default:
				return nil, cli.Terse("Line %d has no headers.key.separator in the header '%s'", n, pair)
			}
		}
	}

	key, rest, found, err := l.cut(l.parseKey, rest, l.keySeparator, "key separator", n)
	if err != nil {
		return nil, err
	}
	if found {
		if r.Key, err = l.key.apply(l.null(key), "key", n); err != nil {
			return nil, err
		}
	}

	if l.keyField != nil {
		if r.Key, err = l.keyInLine(rest, n); err != nil {
			return nil, err
		}
	}

	r.Value, err = l.value.apply(l.null(rest), "value", n)
	return r, err
}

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
		Purpose: "This tool helps to read data from standard input and publish it to Kafka.",
		Example: []string{
			"barnabas console-producer --bootstrap-server localhost:9092 --topic orders",
			"barnabas console-producer --bootstrap-server localhost:9092 --topic orders --property parse.key=true --property key.separator=:",
		},
		Options: []cli.Option{
			{Name: "batch-size", Arg: "Integer: size", Default: "16384", Text: "Number of bytes to send in a single batch if they are not being sent synchronously. please note that this option will be replaced if max-partition-memory-bytes is also set"},
			cli.Bootstrap,
			{Name: "broker-list", Arg: "String: broker-list", Text: "DEPRECATED, use --bootstrap-server instead; ignored if --bootstrap-server is specified. The broker list string in the form HOST1:PORT1,HOST2:PORT2."},
			{Name: "command-property", Arg: "String: producer_prop", Text: "The newer name of --producer-property."},
			{Name: "compression-codec", Arg: "String: compression-codec", Optional: true, Values: []string{"none", "gzip", "snappy", "lz4", "zstd"}, Text: "The compression codec: either 'none', 'gzip', 'snappy', 'lz4', or 'zstd'. If specified without value, then it defaults to 'gzip'"},
			{Name: "line-reader", Arg: "String: reader_class", Default: "kafka.tools.ConsoleProducer$LineMessageReader", Text: "The class name of the class to use for reading lines from standard in. By default each line is read as a separate message."},
			{Name: "max-block-ms", Arg: "Long: max block on send", Text: "The max time that the producer will block for during a send request. By default it waits a minute for its topic, and for room in its buffer as long as it retries."},
			{Name: "max-memory-bytes", Arg: "Long: total memory in bytes", Default: "33554432", Text: "The total memory used by the producer to buffer records waiting to be sent to the server. This is the option to control `buffer.memory` in producer configs."},
			{Name: "max-partition-memory-bytes", Arg: "Integer: memory in bytes per partition", Default: "16384", Text: "The size of a partition's batches. This is the option to control `batch.size` in producer configs."},
			{Name: "message-send-max-retries", Arg: "Integer", Text: "How often the producer tries again before it gives up and drops the message. By default it tries until no message has been acknowledged for two minutes. This is the option to control `retries` in producer configs."},
			{Name: "metadata-expiry-ms", Arg: "Long: metadata expiration interval", Default: "300000", Text: "The period of time in milliseconds after which we force a refresh of metadata even if we haven't seen any leadership changes."},
			{Name: "producer-property", Arg: "String: producer_prop", Text: "A mechanism to pass user-defined properties in the form key=value to the producer."},
			{Name: "producer.config", Arg: "String: config file", Text: "Producer config properties file. Note that [producer-property] takes precedence over this config."},
			{Name: "property", Arg: "String: prop", Text: "A property in the form key=value for the reader of lines. Default properties include:\nparse.key=false\nparse.headers=false\nignore.error=false\nkey.separator=\\t\nheaders.delimiter=\\t\nheaders.separator=,\nheaders.key.separator=:\nnull.marker=   When set, any fields (key, value and headers) equal to this will be replaced by null\nDefault parsing pattern when:\nparse.headers=true and parse.key=true: \"h1:v1,h2:v2...\\tkey\\tvalue\"\nparse.key=true: \"key\\tvalue\"\nparse.headers=true: \"h1:v1,h2:v2...\\tvalue\"" + serdeHelp},
			{Name: "reader-config", Arg: "String: config file", Text: "Config properties file for the message reader. Note that [property] takes precedence over this config."},
			{Name: "reader-property", Arg: "String: prop", Text: "The newer name of --property."},
			{Name: "request-required-acks", Arg: "String: request required acks", Default: "-1", Text: "The required `acks` of the producer requests"},
			{Name: "request-timeout-ms", Arg: "Integer: request timeout ms", Default: "1500", Text: "The ack timeout of the producer requests. Value must be non-negative and non-zero."},
			{Name: "retry-backoff-ms", Arg: "Long", Default: "100", Text: "The pause before each retry. This is the option to control `retry.backoff.ms` in producer configs."},
			{Name: "socket-buffer-size", Arg: "Integer: size", Default: "102400", Text: "The size of the tcp RECV size. Has no effect: the operating system sizes the buffer."},
			{Name: "sync", Text: "If set message send requests to the brokers are synchronously, one at a time as they arrive."},
			{Name: "timeout", Arg: "Long: timeout_ms", Default: "1000", Text: "If set and the producer is running in asynchronous mode, this gives the maximum amount of time a message will queue awaiting sufficient batch size. The value is given in ms. This is the option to control `linger.ms` in producer configs."},
			{Name: "topic", Arg: "String: topic", Required: true, Topic: true, Text: "The topic id to produce messages to."},
			linesOption.OutsideScript(),
			cli.Yes.OutsideScript(),
		},
		Run: runConsoleProducer,
	}
}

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
		return cli.Usage("Missing required option(s) [bootstrap-server]")
	}
	if !cli.ValidServers(servers) {
		return cli.Usage("Please provide valid host:port like host1:9091,host2:9092\n ")
	}
	props, err := producerProperties(c, servers)
	if err != nil {
		return err
	}

	var to destination
	if !c.Script {
		ctx, cancel := context.WithTimeout(c.Context, lookupTimeout)
		defer cancel()
		to, err = lookUpDestination(ctx, props, a.Text("topic"))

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
		switch codec {
		case "none", "gzip", "snappy", "lz4", "zstd":
		default:
			return nil, cli.Terse("Invalid value %s for configuration compression.type: String must be one of: none, gzip, snappy, lz4, zstd", codec)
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
	isJSON                                bool        // whether the lines are JSON: values with a schema, or whole records
	whole                                 *jsonReader // set for --input json
}

func newLineReader(c *cli.Call, client map[string]string) (*lineReader, error) {
	a := c.Args
	props, err := cli.ReadLiteralProperties(a.Text("reader-config"))
	if err != nil {
		return nil, err
	}
	if bad := cli.ApplyPairs(props, a.All("property")); bad != "" {
		return nil, cli.Terse("Invalid command line properties: %s", bad)
	}
	if err := checkProperties(c, props, readerProperties); err != nil {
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
		return nil, cli.Terse("headers.delimiter and key.separator may not be equal")
	}
	if l.headersDelimiter == l.headersSeparator {
		return nil, cli.Terse("headers.delimiter and headers.separator may not be equal")
	}
	if l.headersSeparator == l.headersKeySeparator {
		return nil, cli.Terse("headers.separator and headers.key.separator may not be equal")
	}
	registry, err := newRegistry(c, props, client)
	if err != nil {
		return nil, err
	}
	if l.key, err = newEncoder(c.Context, props, "key", a.Text("topic"), registry); err != nil {
		return nil, err
	}
	readsRecords := a.Text("input") == "json"
	if l.key != nil && !l.parseKey && !readsRecords && !a.Has("key") {
		return nil, cli.Terse("A key's format or schema needs parse.key=true")
	}
	l.value, err = newEncoder(c.Context, props, "value", a.Text("topic"), registry)
	l.isJSON = l.value != nil && !slices.Contains(schema.Formats, strings.TrimSpace(props["value.format"]))
	if readsRecords && err == nil {
		l.isJSON = true
		l.whole, err = newJSONReader(c, props, l.key, l.value)
	}
	return l, err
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
	return "", "", false, cli.Terse("No %s found on line number %s: '%s'", what, strconv.Itoa(n), line)
}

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
				return nil, cli.Terse("No header key separator found in pair '%s' on line number %d", pair, n)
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
	r.Value, err = l.value.apply(l.null(rest), "value", n)
	return r, err
}

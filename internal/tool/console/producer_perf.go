package console

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/client"
	"barnabas/internal/operation/records"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"
)

// ProducerPerfCommand is kafka-producer-perf-test
// (org.apache.kafka.tools.ProducerPerformance).
func ProducerPerfCommand() *cli.Command {
	return &cli.Command{
		Name: "producer-perf-test", Script: "kafka-producer-perf-test", Short: "Measure how fast records are sent",
		Actions: []cli.Action{{
			Details:  "It needs --topic, --num-records, --throughput, and one of --record-size, --payload-file and --payload-monotonic.",
			Operands: "--topic NAME", Effect: cli.Adds,
			Options: []string{"topic", "num-records", "throughput", "record-size", "payload-file", "payload-monotonic", "producer-props"},
			Rare: []string{
				"payload-delimiter", "transaction-duration-ms", "transactional-id", "producer.config", "print-metrics", "command-property",
				"reporting-interval", "warmup-records", "key-distribution", "record-key-range", "random-seed",
			},
			Examples: []string{"barnabas producer-perf-test --topic load --num-records 10000 --record-size 100 --throughput -1"},
		}},
		OwnArgs: true,
		Options: append([]cli.Option{
			{Name: "bootstrap-server", Arg: "host:port", Ours: true, Text: "The address of a broker, in place of the property bootstrap.servers."},
			{Name: "topic", Arg: "name", Required: true, Topic: true, Text: "The topic."},
			{Name: "num-records", Arg: "count", Required: true, Text: "How many records to send."},
			{Name: "payload-delimiter", Arg: "text", Default: `\n`, Text: "What separates the values in --payload-file."},
			{Name: "throughput", Arg: "rate", Required: true, Text: "The most records in a second, or -1 for no limit."},
			{Name: "producer-props", Arg: "name=value...", Text: "Client properties, with spaces between them. They override the file."},
			{Name: "producer.config", Arg: "file", Text: "Client properties, such as those for TLS and SASL."},
			{Name: "print-metrics", Text: noEffect},
			{Name: "record-size", Arg: "bytes", Text: "Send random letters of this length as each value."},
			{Name: "payload-file", Arg: "file", Text: "Pick each value at random from the lines of this file."},
			{Name: "transactional-id", Arg: "id", Default: "performance-producer-default-transactional-id", Text: "The id for transactions. Runs at the same time need different ones."},
			{Name: "transaction-duration-ms", Arg: "ms", Default: "0", Text: "Send in transactions, and commit each after this long. 0 means no transactions."},
			{Name: "payload-monotonic", Text: "Send the numbers from 0 on as the values."},
		}, newerPerfOptions...),
		Run: runProducerPerf,
	}
}

// argparse reads a command line as argparse4j does: an option may take several
// values, up to the next option.
func argparse(raw []string) (map[string][]string, error) {
	values := map[string][]string{}
	name := ""
	for _, a := range raw {
		if strings.HasPrefix(a, "--") {
			var value string
			var given bool
			name, value, given = strings.Cut(a[2:], "=")
			values[name] = values[name][:len(values[name]):len(values[name])]
			if given {
				values[name] = append(values[name], value)
			}
			continue
		}
		if name == "" {
			return nil, cli.Usage("The argument %q follows no option.", a)
		}
		values[name] = append(values[name], a)
	}
	return values, nil
}

type perfRun struct {
	topic        string
	records      int64
	throughput   float64
	props        map[string]string
	key, payload func(n int64) []byte
	random       *rand.Rand    // for those two, which only the sending goroutine calls
	interval     time.Duration // between the lines of progress
	warmup       int64         // records that the second summary leaves out
	// transactions of this length; 0: none
	transaction time.Duration
	id          string // of the transactional producer
}

// perfProperties reads the file of client properties that the command line or a profile names.
func perfProperties(c *cli.Call, values map[string][]string) (map[string]string, error) {
	for _, name := range []string{"bootstrap-server", "producer.config", "command-config", "profile", "producer-props", "command-property"} {
		if list, given := values[name]; given {
			c.Args.Set(name, list...)
		}
	}
	if err := c.Args.Exclude("producer-props", "command-property"); err != nil {
		return nil, err
	}
	if err := c.ResolveConnection(true); err != nil {
		return nil, err
	}
	props, err := cli.ReadProperties(c.Args.Text("producer.config"))
	if err == nil && c.Args.Has("bootstrap-server") {
		props["bootstrap.servers"] = c.Args.Text("bootstrap-server")
	}
	return props, err
}

func readPerf(c *cli.Call) (*perfRun, error) {
	values, err := argparse(c.RawArgs)
	if err != nil {
		return nil, err
	}
	for name, words := range values {
		option, ok := c.Command.Option(name)
		if !ok {
			return nil, cli.Usage("There is no option --%s.", name)
		}

		// The parser gives an option all words up to the next one.
		if option.Arg != "" {
			words = words[min(1, len(words)):]
		}
		if name == "producer-props" || name == "command-property" {
			words = slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !cli.LooksPasted(word) })
		}
		if err := c.RejectMistypedOptions(words); err != nil {
			return nil, err
		}
	}
	one := func(name string) string {
		if v := values[name]; len(v) > 0 {
			return v[0]
		}
		return ""
	}
	for _, name := range []string{"topic", "num-records", "throughput"} {
		if one(name) == "" {
			return nil, cli.Usage("--%s is missing.", name)
		}
	}
	r := &perfRun{topic: one("topic")}
	if r.records, err = strconv.ParseInt(one("num-records"), 10, 64); err != nil {
		return nil, cli.Usage("--num-records takes a whole number, not %q.", one("num-records"))
	}
	if r.throughput, err = strconv.ParseFloat(one("throughput"), 64); err != nil {
		return nil, cli.Usage("--throughput takes a number, not %q.", one("throughput"))
	}
	if r.props, err = perfProperties(c, values); err != nil {
		return nil, err
	}
	for _, name := range []string{"producer-props", "command-property"} {
		if bad := cli.ApplyPairs(r.props, values[name]); bad != "" {
			return nil, cli.Errorf("--%s takes name=value, not %q.", name, bad)
		}
	}
	if servers := one("bootstrap-server"); servers != "" && c.Args.Has("command-property") { // as in Kafka 4.2
		r.props["bootstrap.servers"] = servers
	}
	if !c.Script && r.props["bootstrap.servers"] == "" {
		r.props["bootstrap.servers"] = cli.FallbackServer()
	} else if len(values["producer-props"])+len(values["command-property"]) == 0 && c.Args.Text("producer.config") == "" && !c.Args.Has("bootstrap-server") {
		return nil, cli.Terse("Name the brokers, as in --producer-props bootstrap.servers=HOST:PORT, or in the file of --producer.config.")
	}
	if ms := one("transaction-duration-ms"); ms != "" {
		n, err := strconv.ParseInt(ms, 10, 64)
		if err != nil {
			return nil, cli.Usage("--transaction-duration-ms takes a whole number, not %q.", ms)
		}
		r.transaction = time.Duration(n) * time.Millisecond
	}
	if r.id = one("transactional-id"); r.id == "" {
		r.id = "performance-producer-default-transactional-id"
	}
	if err := r.readNewerOptions(c.Args, one); err != nil {
		return nil, err
	}
	r.payload, err = payloads(c, values, one, r.random)
	if out := one("output"); out == "json" {
		c.JSON = true
	}
	return r, err
}

// payloads returns a function that gives the value of the nth record: n in decimal, a random entry
// of --payload-file, or --record-size random letters that are the same for every record. The last
// two share their bytes between calls, so the caller must not modify them.
func payloads(c *cli.Call, values map[string][]string, one func(string) string, random *rand.Rand) (func(int64) []byte, error) {
	_, monotonic := values["payload-monotonic"]
	given := 0
	for _, name := range []string{"record-size", "payload-file", "payload-monotonic"} {
		if _, ok := values[name]; ok {
			given++
		}
	}
	if given != 1 {
		return nil, cli.Usage("Choose the values with one of --record-size, --payload-file and --payload-monotonic.")
	}

	switch {
	case monotonic:
		return func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }, nil
	case one("payload-file") != "":
		data, err := os.ReadFile(one("payload-file"))
		if err != nil {
			return nil, cli.Errorf("--payload-file cannot be read: %v", err)
		}
		warnOfEncoding(c, data)
		delimiter := "\n"
		if d := one("payload-delimiter"); d != "" && d != `\n` {
			delimiter = d
		}
		list := bytes.Split(bytes.TrimSuffix(data, []byte(delimiter)), []byte(delimiter))
		if one("output") != "json" {
			path, err := filepath.Abs(one("payload-file"))
			if err != nil {
				return nil, err
			}
			fmt.Fprintf(c.Out, "Reading payloads from: %s\nNumber of messages read: %d\n", path, len(list))
		}
		return func(int64) []byte { return list[random.IntN(len(list))] }, nil
	}

	size, err := strconv.Atoi(one("record-size"))
	if err != nil || size <= 0 {
		return nil, cli.Errorf("--record-size takes a number of bytes from 1 on, not %q.", one("record-size"))
	}
	data := make([]byte, size)
	for i := range data {
		data[i] = byte('A' + random.IntN(26))
	}
	return func(int64) []byte { return data }, nil
}

// latencies gathers what a run measures.
//
// Lock: mu, over all.
type latencies struct {
	start    time.Time
	interval time.Duration // between the lines of progress; 0 for none
	hopeless atomic.Bool   // a failure has ended the run

	mu struct {
		sync.Mutex
		all         []int32 // ms
		bytes       int64
		windowStart time.Time
		windowCount int64
		windowBytes int64
		windowSum   int64
		windowMax   int64
		failed      int64
		failure     error
	}
}

func (l *latencies) add(c *cli.Call, ms int64, size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.all = append(l.mu.all, int32(min(ms, 1<<31-1)))
	l.mu.bytes += int64(size)
	l.mu.windowCount++
	l.mu.windowBytes += int64(size)
	l.mu.windowSum += ms
	l.mu.windowMax = max(l.mu.windowMax, ms)
	if passed := time.Since(l.mu.windowStart); l.interval > 0 && passed >= l.interval {
		if !c.JSON {
			fmt.Fprintf(c.Out, "%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n", l.mu.windowCount,
				float64(l.mu.windowCount)/passed.Seconds(), float64(l.mu.windowBytes)/passed.Seconds()/(1<<20), float64(l.mu.windowSum)/float64(l.mu.windowCount), float64(l.mu.windowMax))
		}
		l.mu.windowStart, l.mu.windowCount, l.mu.windowBytes, l.mu.windowSum, l.mu.windowMax = time.Now(), 0, 0, 0, 0
	}
}

func (l *latencies) acknowledged() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.mu.all))
}

func (l *latencies) fail(c *cli.Call, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.failed++
	l.mu.failure = err
	// Kafka's script goes on after a failure. A full queue drops records only if it is told to.
	goesOn := c.Script || errors.Is(err, client.ErrQueueFull)
	if len(l.mu.all) == 0 || !goesOn {
		l.hopeless.Store(true)
	}
}

// perfSummary is the result of a run, or of its part after the warm-up.
type perfSummary struct {
	records               int
	rate, mb, meanLatency float64
	// The percentiles 50, 95, 99 and 99.9, and the maximum.
	p50, p95, p99, p999, most int32
}

// summarize needs at least one record.
func (l *latencies) summarize() perfSummary {
	l.mu.Lock()
	defer l.mu.Unlock()

	passed := time.Since(l.start).Seconds()
	n := len(l.mu.all)
	slices.Sort(l.mu.all)
	var sum int64
	for _, ms := range l.mu.all {
		sum += int64(ms)
	}

	at := func(q float64) int32 { return l.mu.all[min(int(q*float64(n)), n-1)] }
	return perfSummary{
		records: n, rate: float64(n) / passed, mb: float64(l.mu.bytes) / passed / (1 << 20), meanLatency: float64(sum) / float64(n),
		p50: at(0.5), p95: at(0.95), p99: at(0.99), p999: at(0.999), most: at(1),
	}
}

func (s perfSummary) fields() map[string]any {
	return map[string]any{"records": s.records, "recordsPerSec": s.rate, "mbPerSec": s.mb, "avgLatencyMs": s.meanLatency,
		"maxLatencyMs": s.most, "p50": s.p50, "p95": s.p95, "p99": s.p99, "p999": s.p999}
}

func (s perfSummary) line(noun string) string {
	return fmt.Sprintf("%d %s sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, %d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.",
		s.records, noun, s.rate, s.mb, s.meanLatency, float64(s.most), s.p50, s.p95, s.p99, s.p999)
}

// report prints the summary. steady has the records after the warm-up, or none.
func (l *latencies) report(c *cli.Call, steady *latencies) error {
	l.mu.Lock()
	n, failed, failure := len(l.mu.all), l.mu.failed, l.mu.failure
	l.mu.Unlock()

	if failed > 0 && !records.IsRejection(failure, int64(n)) {
		c.Notef("Up to %s without an acknowledgement may be stored.", cli.Counted(int(failed), "record"))
	}
	if n == 0 {
		return failure
	}

	if c.JSON {
		document := l.summarize().fields()
		document["failed"] = failed
		if steady.acknowledged() > 0 {
			document["steadyState"] = steady.summarize().fields()
		}
		if err := c.PrintJSON(document); err != nil {
			return err
		}
	}
	c.Printf("%s\n", l.summarize().line("records"))
	if steady.acknowledged() > 0 {
		c.Printf("%s\n", steady.summarize().line("steady state records"))
	}

	if failed > 0 {
		fmt.Fprintf(c.Err, "%d records were not acknowledged: %s\n", failed, cli.ErrorText(failure))
		return cli.ErrReported
	}
	return nil
}

// addJavaDefaults completes props with the defaults of Kafka's producer. As there, a batch
// holds at least one record, and a conflicting setting turns idempotence off. That includes
// any other number of requests in flight than five, which an idempotent client cannot change.
func addJavaDefaults(props map[string]string, recordSize int) {
	const batchOverhead = 512
	setDefault := func(name, value string) {
		if _, set := props[name]; !set {
			props[name] = value
		}
	}
	setDefault("linger.ms", "0")
	setDefault("retries", "2147483647")
	setDefault("delivery.timeout.ms", "120000")
	setDefault("batch.size", strconv.Itoa(max(16<<10, recordSize+batchOverhead)))
	setDefault("max.in.flight.requests.per.connection", "5")
	acks := strings.TrimSpace(cmp.Or(props["acks"], props["request.required.acks"]))
	inFlight, _ := strconv.Atoi(strings.TrimSpace(props["max.in.flight.requests.per.connection"])) // the client rejects a bad one
	setDefault("enable.idempotence", strconv.FormatBool(acks != "0" && acks != "1" && strings.TrimSpace(props["retries"]) != "0" && inFlight == 5))
}

func runProducerPerf(c *cli.Call) error {
	r, err := readPerf(c)
	if err != nil {
		return err
	}
	addJavaDefaults(r.props, len(r.payload(0)))
	secure, err := c.TakeSecurity(r.props)
	if err != nil {
		return err
	}

	if r.transaction > 0 {
		r.props["transactional.id"] = r.id
	}
	p, err := newProducer(c, client.ClientID("perf-producer-client"), client.Queue(1<<20, 32<<20), client.ProducerProperties(r.props), client.Native(secure.Options...))
	if err != nil {
		return err
	}

	if r.warmup > 0 && !c.JSON {
		fmt.Fprintf(c.Out, "Warmup first %d records. Steady state results will print after the complete test summary.\n", r.warmup)
	}

	l, steady := &latencies{start: time.Now(), interval: r.interval}, &latencies{}
	l.mu.windowStart = l.start
	// After a signal, the queued records are still sent, and an open transaction is committed.
	ctx, release := c.Draining(c.Context, l.acknowledged)
	defer release()
	err = perfSend(ctx, c, r, p, l, steady)
	_ = p.Close(ctx) // each record that this fails has its callback

	if err != nil {
		c.Notef("Stopped after %s. The commit of the last transaction was not confirmed.", cli.Counted(int(l.acknowledged()), "record"))
		return err
	}
	return l.report(c, steady)
}

// perfSend sends the records at the rate asked for. The error is that of a
// transaction; a record's goes to l. steady also gets the latencies after a warm-up.
func perfSend(ctx context.Context, c *cli.Call, r *perfRun, p *client.Producer, l, steady *latencies) error {
	bar := c.Progress("records sent", r.records)
	defer bar.End()
	var began time.Time // the transaction; zero: there is none
	for n := range r.records {
		if c.Context.Err() != nil || l.hopeless.Load() {
			break
		}

		value := r.payload(n)
		sent := time.Now()
		if n == r.warmup {
			steady.start = sent
		}
		if r.transaction > 0 && began.IsZero() {
			if err := p.Begin(); err != nil {
				return err
			}
			began = sent
		}

		err := p.SendAsync(ctx, &client.Record{Topic: r.topic, Key: r.key(n), Value: value, Timestamp: sent}, func(result client.Result) {
			if result.Err != nil {
				l.fail(c, result.Err)
				return
			}
			l.add(c, time.Since(sent).Milliseconds(), len(value))
			if r.warmup > 0 && n >= r.warmup {
				steady.add(c, time.Since(sent).Milliseconds(), len(value))
			}
		})
		if err != nil {
			l.fail(c, err)
		}

		if r.transaction > 0 && sent.Sub(began) >= r.transaction {
			if err := p.Commit(ctx); err != nil {
				return err
			}
			began = time.Time{}
		}

		bar.Show(n + 1)
		if r.throughput > 0 {
			due := l.start.Add(time.Duration(float64(n+1) / r.throughput * float64(time.Second)))
			if !pacing.Sleep(c.Context, time.Until(due)) {
				break
			}
		}
	}

	if !began.IsZero() {
		return p.Commit(ctx)
	}
	return nil
}

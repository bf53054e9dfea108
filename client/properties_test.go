package client

import (
	"errors"
	"log"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPropertiesAreReadAsJavaReadsThem(t *testing.T) {
	got, err := ReadProperties(strings.NewReader("# comment\n! too\n a = 1 \nb:2\r\nc 3\nlong=one,\\\n   two\nuni=\\u65e5\\u672c \\ud83d\\ude00\nkey\\ with\\=odd = x\\ty\nempty\n"))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"a": "1 ", "b": "2", "c": "3", "long": "one,two", "uni": "日本 😀", "key with=odd": "x\ty", "empty": ""}
	if !maps.Equal(got, want) {
		t.Errorf("properties = %q, want %q", got, want)
	}
	if _, err := ReadProperties(strings.NewReader("ok=1\nbad=\\u12x4")); !errors.Is(err, ErrOption) || !strings.Contains(err.Error(), "line 2") {
		t.Errorf("reading a malformed escape: error = %v, want ErrOption that names line 2", err)
	}
}

func TestProducerTakesTheNamesOf08(t *testing.T) {
	c := defaultProducerConfig()
	c.props = map[string]string{
		"metadata.broker.list": "h1:9092, h2:9093", "producer.type": "async", "serializer.class": "kafka.serializer.StringEncoder",
		"request.required.acks": "1", "message.send.max.retries": "5", "retry.backoff.ms": "7", "queue.enqueue.timeout.ms": "-1",
		"queue.buffering.max.messages": "77", "compression.codec": "snappy", "client.id": "me",
	}
	c.applyProperties()
	if len(c.errs) > 0 {
		t.Fatalf("errors of the properties = %v, want none", c.errs)
	}
	if len(c.brokers) != 2 || c.brokers[1] != "h2:9093" || c.mode != Async || c.acks != LeaderAck || c.retries != 5 || c.backoff != 7*time.Millisecond ||
		c.queueWait >= 0 || c.queueRecords != 77 || c.clientID != "me" || c.batchRecords != 200 || c.batchTime != 5*time.Second {
		t.Errorf("producer config = %+v, want the values of %v and the default batches of 200 records or 5s", c, c.props)
	}
	if _, ok := c.partitioner.(builtin).native.(scalaPartitioner); !ok {
		t.Error("the default of 0.8 is the Scala producer's hash")
	}
}

func TestBadPropertiesAreNamedTogether(t *testing.T) {
	_, err := NewProducer(ProducerProperties(map[string]string{
		"bootstrap.servers": "x:1", "acks": "2", "producer.type": "fast", "partitioner.class": "com.example.None", "retries": "-1",
	}))
	for _, name := range []string{"acks=2", "producer.type=fast", "partitioner.class=com.example.None", "retries=-1"} {
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("the error does not name %s: %v", name, err)
		}
	}
	translateError := PartitionerFunc(func(*Record, []byte, int) int { return 0 })
	p, err := NewProducer(Classes(map[string]any{"com.example.Own": translateError}),
		ProducerProperties(map[string]string{"bootstrap.servers": "x:1", "partitioner.class": "com.example.Own"}))
	if err != nil {
		t.Fatal(err)
	}
	_ = p.Close(t.Context())
}

// Auto commit that an option turned off and a property turns on again has
// Kafka's interval.
func TestAutoCommitHasAnInterval(t *testing.T) {
	c := defaultConsumerConfig()
	AutoCommit(0).consumer(c)
	c.props = map[string]string{"auto.commit.enable": "true"}
	c.applyProperties()
	if !c.autoCommit || c.commitInterval != time.Minute {
		t.Errorf("auto commit %t, every %v", c.autoCommit, c.commitInterval)
	}
}

func TestIgnoredPropertiesGoToTheDefaultLogger(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged) // where slog.Default() writes
	p, err := NewProducer(ProducerProperties(map[string]string{
		"bootstrap.servers": "127.0.0.1:1", "topic.metadata.refresh.interval.ms": "-1",
		"lingr.ms": "5", "send.buffer.bytes": "1",
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close(t.Context())
	for _, name := range []string{"lingr.ms", "send.buffer.bytes"} {
		if !strings.Contains(logged.String(), name) {
			t.Errorf("the log lacks %s:\n%s", name, &logged)
		}
	}
}

func TestAConsumerPrefersTheNamesOf08(t *testing.T) {
	c := defaultConsumerConfig()
	c.logger = slog.New(slog.DiscardHandler)
	c.props = map[string]string{
		"auto.commit.enable": "false", "enable.auto.commit": "true", "max.partition.fetch.bytes": "7",
	}
	c.applyProperties()
	if len(c.errs) > 0 || c.autoCommit || c.fetchBytes != 7 {
		t.Errorf("errors = %v, auto commit = %t, fetch bytes = %d; want none, false and 7", c.errs, c.autoCommit, c.fetchBytes)
	}
}

func TestPropertiesAreReadInEachEncoding(t *testing.T) {
	for encoding, text := range map[string]string{
		"UTF-8":      "a=ü",
		"UTF-16LE":   "\xff\xfea\x00=\x00\xfc\x00",
		"UTF-16BE":   "\xfe\xff\x00a\x00=\x00\xfc",
		"ISO 8859-1": "a=\xfc",
	} {
		got, err := ReadProperties(strings.NewReader(text))
		if err != nil || got["a"] != "ü" {
			t.Errorf("%s: properties = %q, %v; want a=ü", encoding, got, err)
		}
	}
}

func TestPropertiesAreLimitedTo16MiB(t *testing.T) {
	text := strings.Repeat("#", 16<<20+1)
	if _, err := ReadProperties(strings.NewReader(text[1:])); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	if _, err := ReadProperties(strings.NewReader(text)); !errors.Is(err, ErrOption) {
		t.Errorf("over the limit: %v", err)
	}
}

func TestPropertiesOverrideOptionsButNotNative(t *testing.T) {
	props := map[string]string{"metadata.broker.list": "127.0.0.1:1", "client.id": "property", "linger.ms": "5"}
	p := idleProducer(t, Native(kgo.ProducerLinger(time.Second)), ProducerProperties(props), ClientID("option"), PartitionWith(Sticky()))
	if id := p.kafka.OptValue(kgo.ClientID); id != "property" {
		t.Errorf("the client id is %v", id)
	}
	if linger := p.kafka.OptValue(kgo.ProducerLinger); linger != time.Second {
		t.Errorf("the producer lingers for %v", linger)
	}
	if !p.scala {
		t.Error("metadata.broker.list did not select ScalaHash")
	}
}

func TestBootstrapAddressesDropListenerNames(t *testing.T) {
	got := BootstrapAddresses("SSL://a:1, b:2,", "[::1]:3")
	if want := []string{"a:1", "b:2", "[::1]:3"}; !slices.Equal(got, want) {
		t.Errorf("bootstrap addresses = %q, want %q", got, want)
	}
}

func TestAConsumerRejectsInvalidValuesOfCurrentProperties(t *testing.T) {
	names := []string{
		"enable.auto.commit", "max.partition.fetch.bytes", "fetch.max.wait.ms", "request.timeout.ms",
		"isolation.level", "socket.connection.setup.timeout.ms", "socket.connection.setup.timeout.max.ms",
	}
	for _, name := range names {
		for _, value := range []string{"", "soon", "-1", "0", "1", "2147483648", "9223372036854775807"} {
			c := defaultConsumerConfig()
			c.logger = slog.New(slog.DiscardHandler)
			c.props = map[string]string{"zookeeper.connect": "127.0.0.1:1", "group.id": "g", name: value}
			c.applyProperties()
			err := errors.Join(append(c.errs, c.check()...)...)
			if err != nil && strings.Contains(err.Error(), name+"=") {
				continue
			}
			if err != nil || value == "" || value == "soon" {
				t.Fatalf("%s=%s: error = %v, want one that names the property", name, value, err)
			}

			kafka, err := (&Consumer{config: c}).connectKafka()
			if err != nil {
				t.Fatalf("connecting with %s=%s failed: %v", name, value, err)
			}
			kafka.Close()
			if bound := c.chunks * c.fetchBytes; bound <= 0 {
				t.Errorf("%s=%s: a stream holds %d bytes", name, value, bound)
			}
		}
	}
}

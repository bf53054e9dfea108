package client

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"barnabas/internal/config/delivery"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrOption is wrapped by errors for invalid options or properties.
var ErrOption = errors.New("client: bad option")

func badOption(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrOption, fmt.Sprintf(format, args...))
}

// ProducerOption configures a Producer.
type ProducerOption interface{ producer(*producerConfig) }

// ConsumerOption configures a Consumer.
type ConsumerOption interface{ consumer(*consumerConfig) }

// Option configures a Producer or a Consumer.
type Option interface {
	ProducerOption
	ConsumerOption
}

type producerOption func(*producerConfig)

func (o producerOption) producer(c *producerConfig) { o(c) }

type option struct {
	p func(*producerConfig)
	c func(*consumerConfig)
}

func (o option) producer(c *producerConfig) { o.p(c) }
func (o option) consumer(c *consumerConfig) { o.c(c) }

// Mode selects the behavior of Producer.Send.
type Mode int8

// The modes of a producer (producer.type).
const (
	// Sync sends the records at once and returns when they are acknowledged.
	Sync Mode = iota
	// Async puts the records in the queue.
	Async
)

// Acks selects when a broker acknowledges a record (request.required.acks, acks).
type Acks int8

// The values of Acks.
const (
	AllAcks   Acks = -1 // when all in-sync replicas have it
	NoAcks    Acks = 0  // never: losses go unnoticed
	LeaderAck Acks = 1  // when the leader has it
)

type producerConfig struct {
	brokers    []string
	clientID   string
	mode       Mode
	acks       Acks
	retries    int
	backoff    time.Duration
	timeout    time.Duration // of a request
	delivery   time.Duration // of a record; 0: derived from the retries
	idempotent bool

	retriesSet      bool          // retries is not the default
	idempotenceSet  bool          // by enable.idempotence
	dialTimeout     time.Duration // 0: the dialer's own
	failoverTimeout time.Duration // replaces timeout for idempotent requests; 0: none

	transactionalID    string
	transactionTimeout time.Duration
	endings            endingCounts

	command *delivery.Policy // nil unless the producer is that of a command

	compression []kgo.CompressionCodec
	partitioner Partitioner
	keys        Serializer
	values      Serializer

	batchBytes   int
	batchRecords int           // 0: no limit of its own
	batchTime    time.Duration // how long a batch may wait for more
	queueRecords int
	queueBytes   int
	queueWait    time.Duration // < 0: without limit
	inFlight     int
	metadataAge  time.Duration

	dropped func(*Record)
	failed  func(*SendError)
	logger  *slog.Logger
	native  []kgo.Opt
	secure  brokerSecurity

	props   map[string]string
	classes map[string]any
	errs    []error
}

func defaultProducerConfig() *producerConfig {
	return &producerConfig{
		clientID: "barnabas", acks: AllAcks, retries: 3, backoff: 100 * time.Millisecond, timeout: defaultRequestTimeout,
		partitioner: Murmur2(), keys: ByType, values: ByType,
		batchBytes: 1000000, queueRecords: 10000, queueBytes: 32 << 20, queueWait: -1,
		metadataAge: 5 * time.Minute, transactionTimeout: time.Minute,
	}
}

// Brokers sets the bootstrap brokers, as host:port (bootstrap.servers,
// metadata.broker.list).
func Brokers(addresses ...string) ProducerOption {
	return producerOption(func(c *producerConfig) { c.brokers = addresses })
}

// ClientID is the name that brokers see in logs and quotas (client.id).
func ClientID(id string) Option {
	return option{func(c *producerConfig) { c.clientID = id }, func(c *consumerConfig) { c.clientID = id }}
}

// Logger sets the logger. The default is slog.Default(). It gets the lost records that no callback
// reports, the failed commits that no call returns, offset resets and ignored properties.
func Logger(l *slog.Logger) Option {
	return option{func(c *producerConfig) { c.logger = l }, func(c *consumerConfig) { c.logger = l }}
}

// SendMode sets what Send does; Sync by default (producer.type).
func SendMode(m Mode) ProducerOption {
	return producerOption(func(c *producerConfig) { c.mode = m })
}

// RequiredAcks sets when a broker acknowledges a record; AllAcks by default.
func RequiredAcks(a Acks) ProducerOption {
	return producerOption(func(c *producerConfig) { c.acks = a })
}

// Retries sets the number of retries of a failed record and the backoff before each; 3
// and 100 ms by default (message.send.max.retries, retry.backoff.ms).
func Retries(n int, backoff time.Duration) ProducerOption {
	return producerOption(func(c *producerConfig) {
		c.retries, c.backoff = n, backoff
		c.retriesSet = true
	})
}

// RequestTimeout sets how long a broker may take to respond; 30 s by default
// (request.timeout.ms).
func RequestTimeout(d time.Duration) ProducerOption {
	return producerOption(func(c *producerConfig) { c.timeout = d })
}

// DeliveryTimeout bounds the time from Send until a record succeeds or fails,
// including retries (delivery.timeout.ms). The default allows for all retries.
// A record that still awaits a response then fails with ErrOutcomeUnknown.
func DeliveryTimeout(d time.Duration) ProducerOption {
	return producerOption(func(c *producerConfig) { c.delivery = d })
}

// Idempotent insists on idempotence, with which brokers discard duplicates (KIP-98, since
// 0.11). It requires AllAcks. Without this option, a producer is idempotent wherever its
// settings, the broker and the topic allow it; enable.idempotence=false turns that off.
// With it, a record whose outcome is unknown is retried beyond Retries, until DeliveryTimeout.
func Idempotent() ProducerOption {
	return producerOption(func(c *producerConfig) { c.idempotent = true })
}

// Compression sets the codec: none (the default), gzip, snappy, lz4 or zstd
// (compression.codec, compression.type).
func Compression(name string) ProducerOption {
	return producerOption(func(c *producerConfig) { c.setCompression(name) })
}

func (c *producerConfig) setCompression(name string) {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
		"0": kgo.NoCompression(), "1": kgo.GzipCompression(), "2": kgo.SnappyCompression(), "3": kgo.Lz4Compression(),
	}
	codec, ok := codecs[strings.ToLower(name)]
	if !ok {
		c.errs = append(c.errs, badOption("compression %q: expected none, gzip, snappy, lz4 or zstd", name))
		return
	}
	c.compression = []kgo.CompressionCodec{codec}
}

// PartitionWith sets the partitioner; Murmur2 by default (partitioner.class).
func PartitionWith(p Partitioner) ProducerOption {
	return producerOption(func(c *producerConfig) { c.partitioner = p })
}

// KeySerializer sets the key serializer; ByType by default (key.serializer.class,
// key.serializer).
func KeySerializer(s Serializer) ProducerOption {
	return producerOption(func(c *producerConfig) { c.keys = s })
}

// ValueSerializer sets the value serializer; ByType by default (serializer.class,
// value.serializer).
func ValueSerializer(s Serializer) ProducerOption {
	return producerOption(func(c *producerConfig) { c.values = s })
}

// Batches sets when queued records are sent: once there are that many records over all
// topics (0: no limit) or that many bytes for one partition, or the oldest record has
// waited for wait (batch.num.messages, batch.size, queue.buffering.max.ms, linger.ms).
// The defaults are 1,000,000 bytes and no wait. A larger record gets a larger batch. Batches stay
// within the max.message.bytes that a topic has at its first record, if the producer may
// describe the topic's configs. The limit on records does not send those that still wait for
// their topic's metadata.
//
// A transactional producer counts bytes over all partitions, and its batches may grow to
// the topic's max.message.bytes; without permission to describe the topic's configs it
// rejects a larger record.
func Batches(records, bytes int, wait time.Duration) ProducerOption {
	return producerOption(func(c *producerConfig) { c.batchRecords, c.batchBytes, c.batchTime = records, bytes, wait })
}

// Queue bounds what an asynchronous producer holds, in records and in bytes of
// keys, values and headers: 10,000 and 32 MiB by default (queue.buffering.max.messages,
// buffer.memory). Synchronous records have the same bounds, counted separately.
func Queue(records, bytes int) ProducerOption {
	return producerOption(func(c *producerConfig) { c.queueRecords, c.queueBytes = records, bytes })
}

// WhenFull sets how long Send blocks on a full queue: indefinitely (-1, the default),
// up to wait, or not at all (0). It then drops the record and returns ErrQueueFull
// (queue.enqueue.timeout.ms, max.block.ms). Where a callback would block, its record exceeds the bound.
func WhenFull(wait time.Duration) ProducerOption {
	return producerOption(func(c *producerConfig) { c.queueWait = wait })
}

// OnDropped sets a callback for records dropped because the queue is full. It runs on
// the goroutine that called Send.
func OnDropped(f func(*Record)) ProducerOption {
	return producerOption(func(c *producerConfig) { c.dropped = f })
}

// OnFailed sets a callback for failed records that were queued without their own
// callback. Calls do not overlap, and the queue fills up behind a slow one.
func OnFailed(f func(*SendError)) ProducerOption {
	return producerOption(func(c *producerConfig) { c.failed = f })
}

// ProducerProperties applies the properties of a Kafka producer.properties, under
// their 0.8 or current names; see [ReadProperties]. They override all options but Native.
// security.protocol, ssl.* and sasl.* apply as in Java. Unknown names are logged.
// metadata.broker.list without partitioner.class selects [ScalaHash], even after PartitionWith.
//
// socket.connection.setup.timeout.ms together with a request.timeout.ms below 30 s, as
// "barnabas users create" writes them, asks for quick failover. An early retry could duplicate
// records, so a producer that cannot be idempotent keeps RequestTimeout.
// The delivery timeout is not shortened.
func ProducerProperties(props map[string]string) ProducerOption {
	return producerOption(func(c *producerConfig) { c.props = props })
}

// Classes registers custom partitioners and serializers under the class names that
// partitioner.class and the serializer properties refer to.
func Classes(byName map[string]any) ProducerOption {
	return producerOption(func(c *producerConfig) { c.classes = byName })
}

// Native passes options, such as TLS, SASL or a dialer, to the underlying franz-go
// client. Do not give a Consumer a pool: it has its own, and another would be handed
// memory that a Message still references.
//
// These options take precedence over ssl.* and sasl.*. If security.protocol asks for TLS
// and a dialer returns a bare *net.TCPConn, the TLS of ssl.* is added to it. A dialer
// that returns any other connection is responsible for encrypting it.
// kgo.DialTimeout has no effect where ssl.* or socket.connection.setup.timeout.ms supplies the dialer.
func Native(opts ...kgo.Opt) Option {
	return option{func(c *producerConfig) { c.addNative(opts) }, func(c *consumerConfig) { c.native = append(c.native, opts...) }}
}

func (c *producerConfig) addNative(opts []kgo.Opt) {
	for _, o := range opts {
		if policy, ok := o.(*delivery.Policy); ok {
			c.command = policy
		} else {
			c.native = append(c.native, o)
		}
	}
}

// BootstrapAddresses returns the host:port entries of values of bootstrap.servers.
// As in Kafka, an entry may begin with a listener name and "://", which is ignored.
func BootstrapAddresses(lists ...string) (addresses []string) {
	for entry := range strings.SplitSeq(strings.Join(lists, ","), ",") {
		if _, address, ok := strings.Cut(entry, "://"); ok {
			entry = address
		}
		if entry = strings.TrimSpace(entry); entry != "" {
			addresses = append(addresses, entry)
		}
	}
	return addresses
}

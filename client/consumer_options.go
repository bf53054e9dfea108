package client

import (
	"context"
	"crypto/tls"
	"log/slog"
	"math"
	"strings"
	"time"

	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Reset selects where to start if a partition has no committed offset or the offset is
// out of range (auto.offset.reset). The next commit stores the new position. If retention
// overtakes a consumer that is reading, Largest too resumes at the oldest record.
type Reset int8

// The values of Reset.
const (
	Largest   Reset = iota // after the newest record
	Smallest               // at the oldest record
	FailReset              // Next returns an error
)

// Storage selects where offsets are stored (offsets.storage, dual.commit.enabled).
type Storage int8

// The values of Storage.
const (
	InZooKeeper Storage = iota
	InKafka
	// InBoth commits to both, for a migration from ZooKeeper to Kafka, and starts at the
	// larger offset.
	InBoth
)

// Listener holds rebalance callbacks, each of which may be nil. They run on the
// rebalancing goroutine, so they must return and must not call the Consumer.
type Listener struct {
	// BeforeRelease is called after the partitions have stopped delivering records, and
	// before their offsets are committed and their owner znodes deleted
	// (ConsumerRebalanceListener.beforeReleasingPartitions). commit commits their offsets;
	// with AutoCommit that happens anyway. It fails once BeforeRelease has returned.
	BeforeRelease func(partitions map[string][]int32, commit func(context.Context) error)
	// Lost is called instead if the ZooKeeper session is lost. Other members may already
	// own the partitions, and nothing is committed.
	Lost func(partitions map[string][]int32)
	// BeforeStart is called after the partitions are claimed and before their records are
	// delivered.
	BeforeStart func(partitions map[string][]int32)
	// Failed is called if the consumer has not claimed all its partitions after
	// rebalance.max.retries. It keeps retrying.
	Failed func(error)
}

type consumerConfig struct {
	clientID  string
	logger    *slog.Logger
	native    []kgo.Opt
	secure    brokerSecurity
	zookeeper string
	group     string
	id        string

	zookeeperTLS  func(host string) *tls.Config
	zookeeperSASL zookeeper.SASL

	strategy       Strategy
	reset          Reset
	storage        Storage
	autoCommit     bool
	commitInterval time.Duration
	commitRetries  int
	hideInternal   bool
	listener       Listener

	sessionTimeout time.Duration
	connectTimeout time.Duration
	backoff        time.Duration
	retries        int

	fetchBytes  int
	fetchMin    int
	fetchWait   time.Duration
	chunks      int
	leaderPause time.Duration
	timeout     time.Duration // of Next; < 0: none

	readCommitted  bool
	requestTimeout time.Duration // 0: kgo's
	dialTimeout    time.Duration // 0: the dialer's own

	props map[string]string
	errs  []error
}

func defaultConsumerConfig() *consumerConfig {
	return &consumerConfig{
		reset: Smallest, readCommitted: true, autoCommit: true, commitInterval: time.Minute, commitRetries: 5, hideInternal: true,
		sessionTimeout: 6 * time.Second, connectTimeout: 6 * time.Second, backoff: 2 * time.Second, retries: 4,
		fetchBytes: 1 << 20, fetchMin: 1, fetchWait: 100 * time.Millisecond, chunks: 2, leaderPause: 200 * time.Millisecond, timeout: -1,
	}
}

type consumerOption func(*consumerConfig)

func (o consumerOption) consumer(c *consumerConfig) { o(c) }

// ZooKeeper is the connect string, "host:port,host:port/chroot"
// (zookeeper.connect).
func ZooKeeper(connect string) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.zookeeper = connect })
}

// Group is the group's name (group.id).
func Group(name string) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.group = name })
}

// ConsumerID replaces host, time and random digits in this consumer's id; it
// must be unique in the group (consumer.id).
func ConsumerID(id string) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.id = id })
}

// AssignBy sets the strategy, Range by default (partition.assignment.strategy).
func AssignBy(s Strategy) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.strategy = s })
}

// OffsetReset sets where to start without a valid offset; Smallest by default
// (auto.offset.reset).
func OffsetReset(r Reset) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.reset = r })
}

// OffsetStorage sets where offsets are stored; InZooKeeper by default
// (offsets.storage, dual.commit.enabled).
func OffsetStorage(s Storage) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.storage = s })
}

// AutoCommit sets the commit interval; one minute by default. With 0, only Commit
// commits offsets (auto.commit.enable, auto.commit.interval.ms). Otherwise the consumer also
// stores the position that OffsetReset gives a partition, before it delivers from there.
func AutoCommit(interval time.Duration) ConsumerOption {
	return consumerOption(func(c *consumerConfig) {
		if c.autoCommit = interval > 0; c.autoCommit {
			c.commitInterval = interval
		}
	})
}

// ExcludeInternalTopics sets whether filters exclude __consumer_offsets; true by
// default (exclude.internal.topics).
func ExcludeInternalTopics(hide bool) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.hideInternal = hide })
}

// OnRebalance sets the rebalance callbacks.
func OnRebalance(l Listener) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.listener = l })
}

// SessionTimeout sets the ZooKeeper session timeout, after which an unresponsive
// consumer is removed from the group; 6 s by default (zookeeper.session.timeout.ms).
func SessionTimeout(d time.Duration) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.sessionTimeout = d })
}

// Rebalances sets the number of rebalance retries and the backoff between them; 4 and
// 2 s by default (rebalance.max.retries, rebalance.backoff.ms). A rebalance that waits
// for another owner is retried as soon as that owner releases the partition.
func Rebalances(retries int, backoff time.Duration) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.retries, c.backoff = retries, backoff })
}

// Fetches sets how many bytes of a partition are fetched at once, and how long
// a broker waits for the first record; 1 MiB and 100 ms by default
// (fetch.message.max.bytes, fetch.wait.max.ms).
func Fetches(bytes int, wait time.Duration) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.fetchBytes, c.fetchWait = bytes, wait })
}

// NextTimeout makes Next return ErrTimeout if no record arrives within d
// (consumer.timeout.ms). There is no timeout by default.
func NextTimeout(d time.Duration) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.timeout = d })
}

// ConsumerProperties applies the properties of a Kafka consumer.properties, under their 0.8 or
// current names; see [ReadProperties]. They override all options but Native.
// The consumer reads only committed records unless isolation.level is read_uncommitted.
// A name of 0.8 takes precedence over the current one. Unknown names are logged.
// security.protocol, ssl.* and sasl.* apply to brokers, on their first listener of that protocol.
func ConsumerProperties(props map[string]string) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.props = props })
}

func (c *consumerConfig) applyProperties() {
	if c.props == nil {
		return
	}
	r := newPropertyReader(c.props)
	c.readCurrentNames(r) // first, so that the names of 0.8 take precedence

	r.string(&c.zookeeper, "zookeeper.connect")
	r.string(&c.group, "group.id")
	r.string(&c.id, "consumer.id")
	r.string(&c.clientID, "client.id")
	r.ms(&c.sessionTimeout, 1, "zookeeper.session.timeout.ms")
	c.connectTimeout = c.sessionTimeout
	r.ms(&c.connectTimeout, 1, "zookeeper.connection.timeout.ms")
	r.ms(&c.backoff, 0, "zookeeper.sync.time.ms")
	r.ms(&c.backoff, 0, "rebalance.backoff.ms")
	r.int(&c.retries, 0, "rebalance.max.retries")
	r.bool(&c.autoCommit, "auto.commit.enable")
	r.ms(&c.commitInterval, 1, "auto.commit.interval.ms")
	r.int(&c.commitRetries, 0, "offsets.commit.max.retries")
	r.bool(&c.hideInternal, "exclude.internal.topics")
	r.int(&c.fetchBytes, 1, "fetch.message.max.bytes")
	r.int(&c.fetchMin, 1, "fetch.min.bytes")
	r.ms(&c.fetchWait, 0, "fetch.wait.max.ms")
	r.int(&c.chunks, 1, "queued.max.message.chunks")
	r.ms(&c.leaderPause, 1, "refresh.leader.backoff.ms")
	r.ms(&c.timeout, -1, "consumer.timeout.ms")

	c.readChoices(r)
	c.dialTimeout = r.dialTimeout()
	c.secure = r.security(c.native, c.dialTimeout)

	for name := range c.props {
		describesTLS := strings.HasPrefix(name, "zookeeper.ssl.") || name == "zookeeper.clientCnxnSocket"
		if describesTLS && c.zookeeperTLS != nil {
			r.known[name] = true // the caller has applied it with ZooKeeperTLS
		}
	}

	r.logIgnored(c.logger, "socket.timeout.ms", "socket.receive.buffer.bytes", "num.consumer.fetchers",
		"offsets.channel.backoff.ms", "offsets.channel.socket.timeout.ms", "bootstrap.servers")
	c.errs = append(c.errs, r.errs...)
}

// readCurrentNames reads the properties of Java's consumer that 0.8 lacks or names differently.
func (c *consumerConfig) readCurrentNames(r *propertyReader) {
	r.bool(&c.autoCommit, "enable.auto.commit")
	r.int(&c.fetchBytes, 1, "max.partition.fetch.bytes")
	c.fetchBytes = min(c.fetchBytes, math.MaxInt32) // a stream's bound is a multiple, which must not overflow
	r.ms(&c.fetchWait, 0, "fetch.max.wait.ms")
	r.ms(&c.requestTimeout, 1, "request.timeout.ms")
	if name, v, ok := r.text("isolation.level"); ok {
		switch strings.ToLower(v) {
		case "read_committed":
			c.readCommitted = true
		case "read_uncommitted":
			c.readCommitted = false
		default:
			r.bad(name, v, "read_committed or read_uncommitted")
		}
	}
}

func (c *consumerConfig) readChoices(r *propertyReader) {
	if name, v, ok := r.text("auto.offset.reset"); ok {
		switch strings.ToLower(v) {
		case "largest", "latest":
			c.reset = Largest
		case "smallest", "earliest":
			c.reset = Smallest
		case "none":
			c.reset = FailReset
		default:
			r.bad(name, v, "largest, smallest or none")
		}
	}

	if name, v, ok := r.text("partition.assignment.strategy"); ok {
		switch strings.ToLower(v) {
		case "range", "org.apache.kafka.clients.consumer.rangeassignor":
			c.strategy = Range
		case "roundrobin", "org.apache.kafka.clients.consumer.roundrobinassignor":
			c.strategy = RoundRobinAssignment
		default:
			r.bad(name, v, "range or roundrobin")
		}
	}

	if name, v, ok := r.text("offsets.storage"); ok {
		switch strings.ToLower(v) {
		case "zookeeper":
			c.storage = InZooKeeper
		case "kafka":
			c.storage = InBoth // dual.commit.enabled defaults to true here
		default:
			r.bad(name, v, "zookeeper or kafka")
		}
	}
	dual := c.storage == InBoth
	r.bool(&dual, "dual.commit.enabled")
	if c.storage != InZooKeeper {
		c.storage = InKafka
		if dual {
			c.storage = InBoth
		}
	}
}

func (c *consumerConfig) check() (errs []error) {
	if c.zookeeper == "" {
		errs = append(errs, badOption("zookeeper.connect is not set"))
	}
	if c.group == "" || strings.Contains(c.group, "/") {
		errs = append(errs, badOption("group.id %q: expected a name without /", c.group))
	}
	if c.fetchBytes < 1 || c.chunks < 1 || c.sessionTimeout <= 0 || c.retries < 0 || c.backoff < 0 {
		errs = append(errs, badOption("sizes and timeouts must be positive"))
	}
	return errs
}

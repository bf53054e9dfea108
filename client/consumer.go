package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrStarted is returned if a consumer's streams are requested a second time
// (MessageStreamsExistException).
var ErrStarted = errors.New("client: the consumer's streams were already created")

// ErrRebalance is returned if the consumer could not claim its assigned partitions
// within rebalance.max.retries (ConsumerRebalanceFailedException).
var ErrRebalance = errors.New("client: the rebalance failed")

// ErrNotOwner is wrapped by the error of a commit for partitions that may have another owner
// by now. The group receives their uncommitted records again.
var ErrNotOwner = errors.New("client: the consumer may no longer own its partitions")

// Consumer is a member of a ZooKeeper-coordinated consumer group. It can share a group
// with the high-level consumer of Kafka 0.8
// (kafka.consumer.ZookeeperConsumerConnector). It is safe for concurrent use.
//
// One goroutine, run, owns the session, the partition ownership and the commits. mu
// guards started and closed.
type Consumer struct {
	config  *consumerConfig
	id      string // group_host-ms-random
	zk      *zookeeper.Client
	kafka   *kgo.Client // nil until brokers were found
	fetcher *fetcher
	lease   *sessionLease
	probe   *brokerProbe
	store   *offsetStore

	// set by start, before run
	registration znode.ConsumerRegistration
	streams      map[string][]*Stream // by topic; "" for a filter's
	logins       loginWatch
	first        chan error // the outcome of the first rebalance

	// owned by run
	owned map[wire.TopicPartition]*ownedPartition
	stale map[wire.TopicPartition]string // owner znodes that may still need deleting
	// lostOffsets holds the uncommitted positions that were lost with a session since the last Commit.
	lostOffsets map[wire.TopicPartition]int64
	missing     map[string]bool // subscribed topics whose absence is logged
	history     map[string]topicHistory

	commits chan commitRequest
	ctx     context.Context
	cancel  context.CancelFunc
	done    chan struct{} // closed when run returns

	shutdown sync.Once // a second Close waits for the first

	mu              sync.Mutex
	started, closed bool
}

type commitRequest struct {
	ctx  context.Context
	done chan error
}

// NewConsumer connects to ZooKeeper, within the connection timeout and ctx. The
// consumer joins its group when its streams are requested. The caller must call Close.
func NewConsumer(ctx context.Context, opts ...ConsumerOption) (*Consumer, error) {
	config := defaultConsumerConfig()
	for _, o := range opts {
		o.consumer(config)
	}
	if config.logger == nil {
		config.logger = slog.Default()
	}
	config.applyProperties()
	if err := errors.Join(append(config.errs, config.check()...)...); err != nil {
		return nil, err
	}
	if config.clientID == "" {
		config.clientID = config.group
	}

	c := &Consumer{
		config: config, commits: make(chan commitRequest), done: make(chan struct{}), first: make(chan error, 1),
		owned: map[wire.TopicPartition]*ownedPartition{}, stale: map[wire.TopicPartition]string{},
		lostOffsets: map[wire.TopicPartition]int64{}, missing: map[string]bool{}, history: map[string]topicHistory{},
	}
	c.id = config.group + "_" + config.id
	if config.id == "" {
		host, err := os.Hostname()
		if err != nil {
			host = "localhost"
		}
		c.id = znode.ConsumerID(config.group, host, time.Now().UnixMilli(), rand.Uint32())
	}

	zk, err := zookeeper.New(zookeeper.Options{
		Connect: config.zookeeper, SessionTimeout: config.sessionTimeout, ConnectTimeout: config.connectTimeout,
		TLS: config.zookeeperTLS, SASL: config.zookeeperSASL,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOption, err)
	}
	c.zk = zk
	c.lease = newSessionLease(zk, c.wakeStreams)

	connect, stop := context.WithTimeout(ctx, config.connectTimeout)
	defer stop()
	if err := zk.Start(connect); err != nil {
		zk.Close()
		if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("no session within %v; check that this is ZooKeeper's port, not a broker's: %w", config.connectTimeout, err)
		}
		return nil, fmt.Errorf("client: ZooKeeper at %s: %w", config.zookeeper, err)
	}

	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c, nil
}

// ID returns the name of this consumer's znode.
func (c *Consumer) ID() string { return c.id }

// Streams joins the group and returns the requested number of streams for each topic,
// once the first rebalance has completed. Every stream must be read; an unread stream
// stalls its partitions. After an error, call Close: the consumer may still claim partitions.
func (c *Consumer) Streams(ctx context.Context, topics map[string]int) (map[string][]*Stream, error) {
	subscription := map[string]int32{}
	streams := map[string][]*Stream{}
	for topic, n := range topics {
		if n < 1 {
			return nil, badOption("%d streams of topic %q", n, topic)
		}
		subscription[topic] = int32(n)
		streams[topic] = c.makeStreams(n)
	}
	r := znode.ConsumerRegistration{Subscription: subscription, Pattern: znode.PatternStatic}
	if err := c.start(ctx, r, streams); err != nil {
		return nil, err
	}
	return streams, nil
}

// FilterStreams joins the group with all current and future topics that match filter,
// and returns n streams over them once the first rebalance has completed.
func (c *Consumer) FilterStreams(ctx context.Context, filter TopicFilter, n int) ([]*Stream, error) {
	if n < 1 || filter.compiled == nil {
		return nil, badOption("%d streams of a topic filter %q", n, filter)
	}
	r := znode.ConsumerRegistration{Subscription: map[string]int32{filter.expression: int32(n)}, Pattern: znode.PatternWhiteList}
	if filter.black {
		r.Pattern = znode.PatternBlackList
	}
	streams := map[string][]*Stream{"": c.makeStreams(n)}
	if err := c.start(ctx, r, streams); err != nil {
		return nil, err
	}
	return streams[""], nil
}

func (c *Consumer) makeStreams(n int) []*Stream {
	list := make([]*Stream, n)
	for i := range list {
		s := newStream(i, c.config.timeout, c.config.chunks*c.config.fetchBytes, nil)
		s.lease = c.lease
		s.onDrained = func() {
			if f := c.fetcher; f != nil {
				f.resume(s)
			}
		}
		list[i] = s
	}
	return list
}

func (c *Consumer) wakeStreams() {
	for _, list := range c.streams {
		for _, s := range list {
			s.signal()
		}
	}
}

// streamOf returns the stream of one of this consumer's threads.
func (c *Consumer) streamOf(topic string, thread int) *Stream {
	list := c.streams[""]
	if c.registration.Pattern == znode.PatternStatic {
		list = c.streams[topic]
	}
	return list[thread]
}

func (c *Consumer) start(ctx context.Context, r znode.ConsumerRegistration, streams map[string][]*Stream) error {
	c.mu.Lock()
	if c.closed || c.started {
		defer c.mu.Unlock()
		if c.closed {
			return ErrClosed
		}
		return ErrStarted
	}
	c.started = true
	c.mu.Unlock()

	r.Timestamp = time.Now().UnixMilli()
	c.registration, c.streams = r, streams
	c.logins = loginWatch{consumer: c, rejected: make(chan error, 1)}
	kafka, err := c.connectKafka()
	if err != nil {
		close(c.done)
		return err
	}
	c.kafka = kafka
	c.probe = newBrokerProbe(kafka)
	c.fetcher = newFetcher(kafka, c.config.reset != FailReset, c.config.logger)
	admin := kadm.NewClient(kafka)
	c.store = &offsetStore{c.config.storage, c.config.group, c.zk, admin}

	go c.fetcher.run(c.ctx)
	go c.run()
	select {
	case err := <-c.first:
		return err
	case err := <-c.logins.rejected:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-c.done:
		return ErrClosed
	}
}

// connectKafka creates a client without real seed brokers. Each rebalance sets them
// from ZooKeeper.
func (c *Consumer) connectKafka() (*kgo.Client, error) {
	// kgo does not tell where it has reset a partition, so resetOutOfRange does that.
	reset := kgo.NoResetOffset()
	opts := []kgo.Opt{
		kgo.SeedBrokers("127.0.0.1:1"), kgo.ClientID(c.config.clientID), kgo.ConsumeResetOffset(reset), kgo.DisableClientMetrics(),
		kgo.FetchMaxPartitionBytes(int32(min(c.config.fetchBytes, 1<<30))), kgo.FetchMinBytes(int32(c.config.fetchMin)),
		kgo.FetchMaxWait(min(max(c.config.fetchWait, 10*time.Millisecond), math.MaxInt32*time.Millisecond)), kgo.MetadataMinAge(c.config.leaderPause),
		kgo.WithPools(new(slabs)), byTopicName(), kgo.WithHooks(&c.logins),
	}
	if c.config.readCommitted {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if c.config.requestTimeout > 0 {
		opts = append(opts, kgo.RequestTimeoutOverhead(min(max(c.config.requestTimeout, minOverhead), maxOverhead)))
	}
	if c.config.dialTimeout > 0 {
		opts = append(opts, kgo.DialTimeout(c.config.dialTimeout))
	}
	dial := c.config.secure.dialOptions(c.config.dialTimeout, true) // fetches are retried without limit
	return c.config.secure.newClient(slices.Concat(opts, c.config.native, c.config.secure.options, dial))
}

// Commit commits the offsets of the records that the streams have returned from Next or
// finished in Process, in the partitions that the consumer owns. It returns ErrNotOwner while the
// ZooKeeper session may have expired, and once after uncommitted offsets were lost with a session,
// unless the group has committed them since.
func (c *Consumer) Commit(ctx context.Context) error {
	c.mu.Lock()
	started, closed := c.started, c.closed
	c.mu.Unlock()
	switch {
	case closed && !started:
		return ErrClosed
	case !started || ctx.Err() != nil:
		return ctx.Err()
	}
	request := commitRequest{ctx, make(chan error, 1)}
	select {
	case c.commits <- request:
	case <-c.done:
		return ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
	return <-request.done // ctx bounds the commit
}

// Close closes the streams, commits if AutoCommit is on, leaves the group and closes
// the session. It blocks until all of this is done. Its commit leaves out each stream's last
// record of Next, and a failure is only logged. Call Commit first to include those, and to get the error.
func (c *Consumer) Close() { c.shutdown.Do(c.close) }

func (c *Consumer) close() {
	c.mu.Lock()
	started := c.started
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	if started {
		<-c.done
	}
	if c.fetcher != nil {
		<-c.fetcher.done
		c.kafka.Close()
		c.probe.running.Wait()
	}
	c.zk.Close()
}

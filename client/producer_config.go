package client

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func (c *producerConfig) check() (errs []error) {
	if len(BootstrapAddresses(c.brokers...)) == 0 {
		errs = append(errs, badOption("no brokers configured; set bootstrap.servers or metadata.broker.list"))
	}
	if c.partitioner == nil || c.keys == nil || c.values == nil {
		errs = append(errs, badOption("a partitioner or serializer is nil"))
	}
	if c.queueRecords < 1 || c.queueBytes < 1 || c.batchBytes < 0 || c.batchRecords < 0 || c.retries < 0 || c.timeout <= 0 {
		errs = append(errs, badOption("queue sizes and the request timeout must be positive; batch sizes and retries must not be negative"))
	}
	if c.idempotent && c.acks != AllAcks {
		errs = append(errs, badOption("an idempotent producer needs acks of all replicas"))
	}
	return errs
}

// maxRetries keeps (retries+1) times the request timeout from overflowing.
const maxRetries = 1 << 20

func (c *producerConfig) batchLimit() int32 {
	return int32(min(max(c.batchBytes, minBatchBytes), 1<<30))
}

// deliveryTimeout returns 0 if there is none.
func (c *producerConfig) deliveryTimeout() time.Duration {
	if c.delivery <= 0 && c.retries < maxRetries && c.command == nil {
		return time.Duration(c.retries+1)*(c.timeout+max(c.backoff, time.Second)) + c.batchTime
	}
	return max(c.delivery, 0)
}

func (c *producerConfig) kafkaOptions(idempotent bool) []kgo.Opt {
	inFlight := c.inFlight
	if inFlight <= 0 {
		inFlight = 1 // preserves order across retries
	}

	opts := []kgo.Opt{
		kgo.SeedBrokers(BootstrapAddresses(c.brokers...)...), kgo.ClientID(c.clientID), kgo.AllowAutoTopicCreation(),
		kgo.RecordPartitioner(nativePartitioner(c.partitioner)),
		kgo.RecordRetries(c.retries), kgo.UnknownTopicRetries(c.retries), kgo.RequestRetries(c.retries),
		kgo.RetryBackoffFn(func(int) time.Duration { return c.backoff }),
		kgo.ProduceRequestTimeout(c.timeout), kgo.RecordDeliveryTimeout(c.deliveryTimeout()),
		kgo.MetadataMinAge(max(min(c.backoff, c.metadataAge/2), 10*time.Millisecond)), kgo.MetadataMaxAge(c.metadataAge),
		// queueLimiter enforces the limits; kgo's would block Send beyond its timeout.
		kgo.MaxBufferedRecords(1 << 30),
		kgo.ProducerLinger(c.batchTime), kgo.DisableClientMetrics(),
	}

	if len(c.compression) > 0 {
		opts = append(opts, kgo.ProducerBatchCompression(c.compression...))
	} else {
		opts = append(opts, kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	switch c.acks {
	case NoAcks:
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()))
	case LeaderAck:
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()))
	default:
		opts = append(opts, kgo.RequiredAcks(kgo.AllISRAcks()))
	}

	if c.transactionalID == "" { // a transaction must not commit what the old topic has lost
		opts = append(opts, byTopicName())
	}
	opts = append(opts, c.transactionOptions()...)
	if c.dialTimeout > 0 {
		opts = append(opts, kgo.DialTimeout(c.dialTimeout))
	}

	if idempotent {
		opts = append(opts, c.failoverOptions()...)
		if c.limitsUnknownOutcomes() {
			opts = append(opts, kgo.AllowIdempotentProduceCancellation())
		}
	} else {
		opts = append(opts, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(inFlight))
	}
	return append(opts, c.commandOptions(idempotent)...)
}

// limitsUnknownOutcomes reports whether an idempotent sender's retries and timeouts also end a batch
// that got no response. A program that has not asked for idempotence expects them to.
func (c *producerConfig) limitsUnknownOutcomes() bool {
	if c.command != nil {
		return c.transactionalID == ""
	}
	return !c.idempotent && c.failoverTimeout == 0
}

// commandOptions leave it to the watchdog to end a command's retries, unless the user has limited them.
func (c *producerConfig) commandOptions(idempotent bool) []kgo.Opt {
	if c.command == nil {
		return nil
	}

	// A proxy accepts and closes the connections of a broker that is down. The other requests
	// end soon, with an error that names the cause, and a record's next retry repeats them.
	opts := []kgo.Opt{kgo.AlwaysRetryEOF(), kgo.RequestRetries(3)}
	if c.retriesSet {
		return opts
	}

	if !idempotent && c.acks == AllAcks {
		// Each request that times out behind a slow follower adds a duplicate.
		opts = append(opts, kgo.ProduceRequestTimeout(max(c.timeout, defaultRequestTimeout)))
	}
	return append(opts, kgo.RecordRetries(maxRetries), kgo.UnknownTopicRetries(-1))
}

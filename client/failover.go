package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"time"

	"barnabas/internal/sys/redial"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	defaultRequestTimeout = 30 * time.Second
	// Bounds on kgo.RequestTimeoutOverhead, which is the whole timeout of most requests.
	minOverhead, maxOverhead = 2 * time.Second, 15 * time.Minute
	// maxIdempotentInFlight is how many batches of a producer a broker remembers.
	maxIdempotentInFlight = 5
)

// dialTimeout returns 0 if the properties set none. Java's timeout grows from the first
// property to the second. kgo has one value, which must allow for the slowest connection.
func (r *propertyReader) dialTimeout() (timeout time.Duration) {
	r.ms(&timeout, 1, "socket.connection.setup.timeout.ms")
	r.ms(&timeout, 1, "socket.connection.setup.timeout.max.ms")
	return timeout
}

// dialOptions bound the dialer, since kgo.DialTimeout applies only to kgo's own. With failFast,
// the requests that are queued for a dead machine do not each wait that long.
func (s brokerSecurity) dialOptions(timeout time.Duration, failFast bool) []kgo.Opt {
	switch {
	case s.dial == nil:
		return nil
	case timeout == 0:
		return []kgo.Opt{kgo.Dialer(s.dial)}
	case failFast:
		return []kgo.Opt{kgo.Dialer(redial.Within(timeout, s.dial))}
	}
	return []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return s.dial(ctx, network, address)
	})}
}

// retriesWithoutLimit reports whether only the delivery timeout ends a sender's retries. Only then
// may its dials fail fast: kgo counts each as a retry, so they would use up a limit in a moment.
func (c *producerConfig) retriesWithoutLimit(idempotent bool) bool {
	quickFailover := idempotent && c.failoverTimeout > 0
	unlimitedByDefault := quickFailover || c.command != nil
	return c.retries >= maxRetries || (unlimitedByDefault && !c.retriesSet)
}

// readRequestTimeout recognizes settings for quick failover, which apply only to an idempotent sender.
func (c *producerConfig) readRequestTimeout(r *propertyReader) {
	var timeout time.Duration
	r.ms(&timeout, 1, "request.timeout.ms", "timeout.ms")
	switch {
	case timeout == 0:
	case c.dialTimeout > 0 && timeout < defaultRequestTimeout:
		c.failoverTimeout = timeout
		c.timeout = max(c.timeout, timeout)
	default:
		c.timeout = timeout
	}
}

// failoverOptions shorten the timeouts of an idempotent client.
func (c *producerConfig) failoverOptions() []kgo.Opt {
	if c.failoverTimeout == 0 {
		return nil
	}
	// kgo waits for a Produce response for the sum of these two, and Java for request.timeout.ms.
	half := max(c.failoverTimeout/2, minOverhead)
	opts := []kgo.Opt{kgo.ProduceRequestTimeout(half), kgo.RequestTimeoutOverhead(half)}
	if !c.retriesSet {
		// Shorter attempts must outlast as long an outage.
		opts = append(opts, kgo.RecordRetries(maxRetries), kgo.RequestRetries(maxRetries))
	}
	return opts
}

// isRejectedLogin reports whether an error comes from a wrong password, mechanism or CA.
func isRejectedLogin(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism)
}

// idempotenceChoices returns whether each of the producer's senders is idempotent, in order of preference.
func (c *producerConfig) idempotenceChoices() []bool {
	// kgo accepts a transactional id only together with options that keep idempotence intact.
	nativeAllows := kgo.ValidateOpts(slices.Concat(c.native, []kgo.Opt{kgo.TransactionalID("probe")})...) == nil
	// That also rules out AllowIdempotentProduceCancellation, which does no harm to a producer that has
	// asked for idempotence. kgo accepts acks=1 only if an option has turned idempotence off.
	nativeDisables := kgo.ValidateOpts(slices.Concat(c.native, []kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck())})...) == nil
	settingsAllow := !c.idempotenceSet && c.acks == AllAcks && c.retries > 0 && c.inFlight <= maxIdempotentInFlight
	switch {
	case c.idempotent && !nativeDisables:
		return []bool{true}
	case nativeAllows && settingsAllow:
		return []bool{true, false}
	}

	if c.failoverTimeout > 0 {
		c.logger.Warn("ignoring a short request.timeout.ms, which could duplicate records without idempotence", "timeout", c.timeout)
		c.failoverTimeout = 0
	}
	return []bool{c.idempotent}
}

// rejectsIdempotence reports whether a record failed only because its sender is idempotent.
func rejectsIdempotence(err error) bool {
	return errors.Is(err, kerr.UnsupportedForMessageFormat) || errors.Is(err, kerr.ClusterAuthorizationFailed)
}

// chooseSender returns the first of senders, unless there is a second and the broker or the topic
// rules idempotence out. decided is false if no broker has responded.
func chooseSender(ctx context.Context, senders []*sender, topic topicSettings) (_ *sender, decided bool) {
	if len(senders) == 1 {
		return senders[0], true
	}
	if topic.oldFormat {
		return senders[1], true
	}
	id, _, err := senders[0].batches.ProducerID(ctx)
	code, hasCode := errors.AsType[*kerr.Error](err)
	denied := hasCode && !code.Retriable // before 2.8, it takes the IdempotentWrite ACL
	unsupported := err == nil && id < 0  // before 0.11
	if denied || unsupported {
		return senders[1], true
	}
	return senders[0], err == nil
}

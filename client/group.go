package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// errTaken fails a rebalance attempt while assigned partitions have another owner.
var errTaken = errors.New("assigned partitions are owned by another consumer")

// loopState is the state of run between events.
type loopState struct {
	need     bool // a rebalance is due
	register bool // the consumer must register first
	first    bool // the first rebalance is not done
	lost     bool // ownership was dropped during a ZooKeeper outage
	tries    int
	again    <-chan time.Time // fires for the next attempt
	expiry   <-chan time.Time // fires when the session must have expired
	lastErr  error
	brokers  []string // at the last attempt
}

// run is the consumer's event loop.
func (c *Consumer) run() {
	defer close(c.done)
	var renewals sync.WaitGroup
	defer renewals.Wait()
	renewals.Go(func() { c.lease.run(c.ctx) })

	var resetAgain <-chan time.Time
	l := &loopState{need: true, register: true, first: true}
	var commits <-chan time.Time
	if c.config.autoCommit {
		ticker := time.NewTicker(c.config.commitInterval)
		defer ticker.Stop()
		commits = ticker.C
	}

	for c.ctx.Err() == nil {
		if l.need {
			c.try(l)
			continue
		}
		select {
		case <-c.ctx.Done():
		case e, ok := <-c.zk.Events():
			if !ok {
				return
			}
			c.handleEvents(l, e)
		case <-commits:
			if c.offsetsToCommit(c.all()).isEmpty() {
				continue
			}
			err := c.commitWithTimeout(c.ctx, c.all())
			if err != nil && c.ctx.Err() == nil { // Close makes a commit of its own
				c.config.logger.Warn("offset commit failed; retrying at the next interval", "err", err)
			}
		case r := <-c.commits:
			c.serveCommit(r)
		case <-c.fetcher.outOfRange:
			c.try(l) // the topic may have been recreated, and its watch not have fired yet
			resetAgain = c.resetOutOfRange()
		case <-resetAgain:
			resetAgain = c.resetOutOfRange()
		case <-l.again:
			l.again = nil
			l.need = true
			c.countTry(l)
		case <-l.expiry:
			l.expiry, l.lost = nil, true
			c.lose()
		}
	}

	c.leave()
}

// handleEvents handles e and all queued events.
func (c *Consumer) handleEvents(l *loopState, e zookeeper.Event) {
	for more := true; more; {
		switch {
		case e.Type != jute.EventNone:
			l.need = true
		case e.State == jute.StateExpired:
			c.lease.suspend()
			c.lose()
			l.need, l.register, l.expiry, l.lost = true, true, nil, false
		case e.State == jute.StateDisconnected:
			c.lease.suspend()
			l.expiry = time.After(c.zk.SessionTimeout())
		case e.State == jute.StateSyncConnected:
			c.lease.renewSoon()
			l.need = l.need || l.lost || l.again != nil
			l.expiry, l.lost = nil, false
		}
		select {
		case e, more = <-c.zk.Events():
		default:
			more = false
		}
	}
}

// try attempts a rebalance and schedules a retry if it fails.
func (c *Consumer) try(l *loopState) {
	l.need = false
	err := c.attempt(l)
	switch {
	case c.ctx.Err() != nil:
		return
	case err == nil:
		l.tries, l.again, l.lastErr = 0, nil, nil
		if l.first {
			l.first = false
			c.first <- nil
		}
		return
	case errors.Is(err, jute.ErrSessionExpired):
		return // a session event will follow
	}
	l.lastErr = err
	if errors.Is(err, context.DeadlineExceeded) && !c.zk.Connected() {
		l.expiry, l.lost = nil, true // by now the session may be gone
		c.lose()
	}
	if l.again == nil {
		l.again = time.After(c.config.backoff)
	}
}

// countTry counts a backoff that elapsed without a successful rebalance.
func (c *Consumer) countTry(l *loopState) {
	if l.tries++; l.tries <= c.config.retries {
		return
	}
	l.tries = 0
	err := fmt.Errorf("%w after %d retries: %w", ErrRebalance, c.config.retries, l.lastErr)
	c.config.logger.Error("rebalance failed; retrying", "group", c.config.group, "err", l.lastErr)
	if c.config.listener.Failed != nil {
		c.config.listener.Failed(err)
	}
	if l.first {
		l.first = false
		c.first <- err
	}
}

func (c *Consumer) attempt(l *loopState) error {
	if l.register {
		if err := c.renewSession(); err != nil {
			return err
		}
		if err := c.register(c.ctx); err != nil {
			return err
		}
		l.register = false
	}

	ctx, cancel := context.WithTimeout(c.ctx, c.zk.SessionTimeout())
	defer cancel()
	view, err := c.read(ctx)
	if err != nil {
		l.register = l.register || errors.Is(err, jute.ErrNoNode) // the group's znode was deleted
		return err
	}
	if !slices.ContainsFunc(view.group, func(m member) bool { return m.id == c.id }) {
		l.register = true
		l.need = true
		return nil
	}

	c.trackTopics(view)
	if len(view.brokers) == 0 {
		return nil // as in 0.8: keep the assignment until the watch reports a broker
	}

	if err := c.kafka.UpdateSeedBrokers(view.brokers...); err != nil {
		c.config.logger.Warn("cannot use the brokers registered in ZooKeeper", "err", err)
	}
	brokerLeft := slices.ContainsFunc(l.brokers, func(b string) bool { return !slices.Contains(view.brokers, b) })
	if brokerLeft {
		// The other brokers learn of it a moment after ZooKeeper.
		for i := range maxProbes {
			c.probe.start(c.ctx, time.Duration(i)*time.Second)
		}
	}
	l.brokers = view.brokers

	want, err := assignPartitions(c.config.strategy, view.group, view.partitions, c.id)
	if err != nil {
		return err
	}
	return c.apply(ctx, want)
}

// renewSession starts a new session if the last one has expired. The wait is bounded, so
// that the loop goes on responding to Commit.
func (c *Consumer) renewSession() error {
	ctx, cancel := context.WithTimeout(c.ctx, c.zk.SessionTimeout())
	defer cancel()
	if err := c.zk.Renew(ctx); err != nil {
		c.lose()
		return err
	}
	if id := c.zk.SessionID(); id != c.lease.session.Load() {
		c.lose() // the event of the expiry may still be queued
		c.lease.follow(id)
	}
	return nil
}

// register creates this consumer's ephemeral znode. It retries while another session
// holds the name.
func (c *Consumer) register(ctx context.Context) error {
	path, data := znode.ConsumerIDPath(c.config.group, c.id), c.registration.Encode()
	for {
		err := c.zk.Retry(ctx, func() error {
			_, _, err := c.zk.CreateRecursive(ctx, path, data, zookeeper.Ephemeral)
			return err
		})
		if !errors.Is(err, jute.ErrNodeExists) {
			return err
		}
		stat, exists, err := c.zk.Exists(ctx, path)
		if err != nil || exists && stat.EphemeralOwner == c.zk.SessionID() {
			return err
		}
		c.config.logger.Info("consumer id is registered by another session; waiting for it to expire", "id", c.id)
		if !pacing.Sleep(ctx, min(c.config.backoff+50*time.Millisecond, time.Second)) {
			return ctx.Err()
		}
	}
}

// view is the input of a rebalance.
type view struct {
	group      []member
	partitions map[string][]int32
	identities map[string]topicIdentity
	brokers    []string // host:port
}

// read reads the members, topics and brokers, and sets watches on them.
func (c *Consumer) read(ctx context.Context) (view, error) {
	v := view{partitions: map[string][]int32{}, identities: map[string]topicIdentity{}}
	ids, _, err := c.zk.ChildrenW(ctx, znode.ConsumerIDsPath(c.config.group))
	if err != nil {
		return v, err
	}
	slices.Sort(ids)

	paths := make([]string, len(ids))
	for i, id := range ids {
		paths[i] = znode.ConsumerIDPath(c.config.group, id)
	}
	reads, err := c.zk.GetMany(ctx, paths, false)
	if err != nil {
		return v, err
	}

	registrations := map[string]znode.ConsumerRegistration{}
	wild := false
	for i, r := range reads {
		if errors.Is(r.Err, jute.ErrNoNode) {
			continue // the member just left; the watch will fire
		}
		if r.Err != nil {
			return v, r.Err
		}
		registration, err := znode.DecodeConsumerRegistration(r.Data)
		if err != nil {
			return v, fmt.Errorf("%s: %w", paths[i], err)
		}
		registrations[ids[i]] = registration
		wild = wild || isWild(registration)
	}

	var topics []string
	if wild {
		if topics, _, err = c.zk.ChildrenW(ctx, znode.Topics); err != nil && !errors.Is(err, jute.ErrNoNode) {
			return v, err
		}
		slices.Sort(topics)
	}

	for _, id := range slices.Sorted(maps.Keys(registrations)) {
		m, err := expand(id, registrations[id], topics, c.config.hideInternal)
		if err != nil {
			return v, err
		}
		v.group = append(v.group, m)
	}

	if err := c.readTopics(ctx, &v); err != nil {
		return v, err
	}
	return v, c.readBrokers(ctx, &v)
}

// readTopics reads the partitions of every topic that some member consumes.
func (c *Consumer) readTopics(ctx context.Context, v *view) error {
	set := map[string]bool{}
	for _, m := range v.group {
		for topic := range m.topics {
			set[topic] = true
		}
	}

	topics := slices.Sorted(maps.Keys(set))
	paths := make([]string, len(topics))
	for i, topic := range topics {
		paths[i] = znode.TopicPath(topic)
	}
	reads, err := c.zk.GetMany(ctx, paths, true)
	if err != nil {
		return err
	}

	for i, r := range reads {
		if errors.Is(r.Err, jute.ErrNoNode) {
			if _, exists, err := c.zk.ExistsW(ctx, paths[i]); err != nil {
				return err
			} else if exists {
				return fmt.Errorf("topic %q is still being created", topics[i])
			}
			continue
		}
		if r.Err != nil {
			return r.Err
		}

		topic, err := znode.DecodeTopic(r.Data)
		if err != nil {
			return fmt.Errorf("%s: %w", paths[i], err)
		}
		v.partitions[topics[i]] = slices.Sorted(maps.Keys(topic.Partitions))
		v.identities[topics[i]] = topicIdentity{created: r.Stat.Czxid, id: topic.ID}
	}
	return nil
}

func (c *Consumer) readBrokers(ctx context.Context, v *view) error {
	ids, _, err := c.zk.ChildrenW(ctx, znode.BrokerIDs)
	if errors.Is(err, jute.ErrNoNode) {
		_, _, err = c.zk.ExistsW(ctx, znode.BrokerIDs)
	}
	if err != nil {
		return err
	}

	paths := make([]string, len(ids))
	for i, id := range ids {
		paths[i] = znode.BrokerIDs + "/" + id
	}
	reads, err := c.zk.GetMany(ctx, paths, false)
	if err != nil {
		return err
	}

	for i, r := range reads {
		if errors.Is(r.Err, jute.ErrNoNode) {
			continue
		}
		if r.Err != nil {
			return r.Err
		}
		b, err := znode.DecodeBroker(r.Data)
		if err != nil {
			return fmt.Errorf("%s: %w", paths[i], err)
		}
		if address := brokerAddress(b, c.config.secure.protocol); address != "" {
			v.brokers = append(v.brokers, address)
		}
	}
	return nil
}

// brokerAddress prefers a listener of the security protocol, and then the one for 0.8 clients.
// The choice never lowers the protection: a listener of another protocol fails the handshake.
func brokerAddress(b znode.Broker, protocol string) string {
	join := func(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }
	for _, e := range b.Endpoints {
		if protocol != "" && e.Protocol == protocol {
			return join(e.Host, e.Port)
		}
	}
	switch {
	case b.Host != "" && b.Port > 0:
		return join(b.Host, b.Port)
	case len(b.Endpoints) > 0:
		return join(b.Endpoints[0].Host, b.Endpoints[0].Port)
	}
	return ""
}

// all returns the owned partitions.
func (c *Consumer) all() []*ownedPartition { return slices.Collect(maps.Values(c.owned)) }

func (c *Consumer) ownerPath(tp wire.TopicPartition) string {
	return znode.ConsumerOwnerPath(c.config.group, tp.Topic, tp.Partition)
}

package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// ErrIDTaken reports that another live broker has this broker's id.
var ErrIDTaken = errors.New("broker.id is taken")

// pollInterval is the longest pause between two reads of a wait before
// registration. These waits poll, so that all events stay queued for Run.
const pollInterval = 100 * time.Millisecond

// expiryTimeout is how long a dead broker's registration can last. ZooKeeper
// rounds the session timeout up to its ticks.
func (m *Member) expiryTimeout() time.Duration {
	return max(m.o.ZooKeeper.SessionTimeout, m.zk.SessionTimeout()) + 6*time.Second
}

// awaitFreeID waits until no other session holds this broker's registration,
// and returns the session that did, or 0. One that does not expire is a live
// broker's: ErrIDTaken.
func (m *Member) awaitFreeID(ctx context.Context) (holder int64, err error) {
	path, deadline := znode.BrokerPath(m.id), time.Now().Add(m.expiryTimeout())
	for first := true; ; first = false {
		node, err := m.read(ctx, path)
		switch {
		case errors.Is(err, jute.ErrNoNode), err == nil && node.Stat.EphemeralOwner == m.zk.SessionID():
			return holder, nil
		case err != nil:
			return holder, fmt.Errorf("ZooKeeper: reading %s: %w", path, err)
		case time.Now().After(deadline):
			return holder, m.idTaken(node)
		case first:
			m.log.Warn("waiting for another registration of this broker.id to expire", "err", m.idTaken(node), "timeout", m.expiryTimeout())
		}
		holder = node.Stat.EphemeralOwner
		pacing.Sleep(ctx, pollInterval)
	}
}

func (m *Member) idTaken(node zookeeper.Read) error {
	where := "an unknown host"
	if other, err := znode.DecodeBroker(node.Data); err == nil && len(other.Endpoints) > 0 {
		where = other.Endpoints[0].String()
	}
	return fmt.Errorf("%w: another broker is registered with broker.id=%d at %s (ZooKeeper session %s). "+
		"Each broker needs its own id, and log.dirs that are not a copy of a running broker's",
		ErrIDTaken, m.id, where, sessionName(node.Stat.EphemeralOwner))
}

// registration returns the data of /brokers/ids/N.
func (m *Member) registration() []byte {
	c := m.o.Config
	version := int32(5)
	if c.IBP() < config.V2_7IV0 {
		version = 4
	}
	var endpoints []znode.Endpoint
	for _, l := range m.o.Advertised() {
		endpoints = append(endpoints, znode.Endpoint{Listener: l.Name, Protocol: l.Protocol.String(), Host: l.Host, Port: int32(l.Port)})
	}
	var rack *string
	if c.Has("broker.rack") {
		r := c.String("broker.rack")
		rack = &r
	}
	b := znode.NewBroker(version, endpoints, rack, time.Now().UnixMilli())
	b.Unverified, b.MinISR = m.unverified.Load(), m.minISR.Load()
	b.IPAddress = c.String("inter.broker.ip.address")
	b.AllowsAbsent = c.KRaft()
	return b.Encode()
}

// register creates and sets the znode in one transaction, so that its version
// is 1 as with Kafka, and takes its czxid as the broker epoch.
func (m *Member) register(ctx context.Context) (err error) {
	defer func() { m.registered.Store(err == nil) }()
	if m.o.Registering != nil {
		m.o.Registering(ctx)
	}
	if err := m.refreshMinISR(ctx); err != nil {
		return fmt.Errorf("ZooKeeper: reading %s: %w", znode.EligibilityPath, err)
	}

	path := znode.BrokerPath(m.id)
	for {
		results, err := m.zk.Multi(ctx, zookeeper.CreateOp(path, nil, zookeeper.Ephemeral), zookeeper.SetOp(path, m.registration(), 0))
		switch {
		case err == nil:
			m.epoch.Store(results[1].Stat.Czxid)
			m.log.Info("registered", "path", path, "epoch", m.Epoch())
			return nil
		case errors.Is(err, jute.ErrNodeExists):
			node, err := m.read(ctx, path)
			switch {
			case errors.Is(err, jute.ErrNoNode):
				continue
			case err != nil:
				return fmt.Errorf("ZooKeeper: reading %s: %w", path, err)
			case node.Stat.EphemeralOwner != m.zk.SessionID():
				return m.idTaken(node)
			}
			m.epoch.Store(node.Stat.Czxid) // our own write, whose response was lost
			return nil
		case errors.Is(err, jute.ErrConnectionLoss):
			if err := m.zk.WaitConnected(ctx); err != nil {
				return err
			}
		default:
			return fmt.Errorf("ZooKeeper: registering %s: %w", path, err)
		}
	}
}

// CheckAddressee precedes a controller request. If its broker epoch is not ours, the
// registrations are read again, since the controller may have seen ours first. An error
// means that the request must get no response, so that the controller resolves the
// address again and resends it: Kafka's does not check whom it has connected to.
func (m *Member) CheckAddressee(ctx context.Context, brokerEpoch int64) error {
	known := m.Epoch()
	if brokerEpoch == -1 || brokerEpoch == known {
		return nil
	}

	if err := m.zk.Barrier(ctx); err != nil {
		return err
	}
	lists, err := m.zk.ChildrenMany(ctx, []string{znode.BrokerIDs}, false)
	if err != nil {
		return err
	}
	var paths []string
	for _, name := range lists[0].Children {
		paths = append(paths, znode.BrokerIDs+"/"+name)
	}
	nodes, err := m.zk.GetMany(ctx, paths, false)
	if err != nil {
		return err
	}

	for i, node := range nodes {
		if node.Err != nil || node.Stat.Czxid != brokerEpoch {
			continue
		}
		if paths[i] != znode.BrokerPath(m.id) || node.Stat.EphemeralOwner != m.zk.SessionID() {
			return fmt.Errorf("the request is for %s, whose address leads to this broker", paths[i])
		}
		m.epoch.CompareAndSwap(known, brokerEpoch)
	}
	return nil
}

// Readvertise updates the endpoints of the registration and keeps the broker
// epoch. An unregistered broker publishes them when it next registers.
func (m *Member) Readvertise(ctx context.Context) error {
	path := znode.BrokerPath(m.id)
	err := m.zk.Retry(ctx, func() error {
		node, err := m.read(ctx, path)
		if err == nil && node.Stat.EphemeralOwner == m.zk.SessionID() {
			_, err = m.zk.Set(ctx, path, m.registration(), node.Stat.Version)
		}
		return err
	})
	if errors.Is(err, jute.ErrNoNode) || errors.Is(err, jute.ErrSessionExpired) {
		return nil
	}
	return err
}

// watchRegistration watches the registration and restores it if it was deleted.
func (m *Member) watchRegistration(ctx context.Context, h Hooks) {
	retrying := m.retry != nil
	m.retry = nil
	path := znode.BrokerPath(m.id)
	stat, ok, err := m.zk.ExistsW(ctx, path)
	switch {
	case err != nil:
	case !ok:
		if !retrying {
			m.log.Warn("registration was deleted; registering again", "path", path)
		}
		if err = m.register(ctx); err == nil {
			h.Registered()
			m.watchRegistration(ctx, h)
		} else if !retrying {
			m.log.Error("registration failed; retrying", "err", err)
		}
	case stat.EphemeralOwner != m.zk.SessionID():
		m.log.Error("another broker is registered with this broker.id", "path", path)
	}
	// Reconnection and expiry each bring an event of their own.
	if err != nil && !errors.Is(err, jute.ErrConnectionLoss) && !errors.Is(err, jute.ErrSessionExpired) {
		m.retry = time.After(retryBackoff)
	}
}

// ReportLogDirFailure makes the controller ask for the state of every replica on
// this broker (KIP-112). It retries until it succeeds or ctx ends.
func (m *Member) ReportLogDirFailure(ctx context.Context) {
	for first := true; ; first = false {
		err := m.notifyLogDirEvent(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if first {
			m.log.Error("reporting a log directory failure to the controller failed; retrying", "err", err)
		}
		pacing.Sleep(ctx, retryBackoff)
	}
}

func (m *Member) notifyLogDirEvent(ctx context.Context) error {
	return m.zk.Retry(ctx, func() error {
		_, err := m.zk.Do(ctx, zookeeper.CreateOp(znode.LogDirEvents+"/"+znode.LogDirEventPrefix, znode.EncodeLogDirEvent(m.id), zookeeper.PersistentSequential))
		return err
	})
}

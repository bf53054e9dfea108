package health

import (
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// member is a registered broker.
type member struct {
	epoch     int64
	session   int64
	addresses []string      // of Options.Listeners; empty where it has none
	report    *znode.Health // nil unless its session has published one
	// outdated means that the report precedes the registration, and so only shows that
	// the broker takes part.
	outdated bool
}

// syncLoop keeps this broker's report and its view current. The next tick
// retries a sync that was incomplete.
func (m *Monitor) syncLoop(ctx context.Context) {
	lastErr := ""
	for await(ctx, m.wake) {
		m.mu.Lock()
		findings := m.findingsLocked()
		m.mu.synced, m.mu.mixed = findings.Encode(), false
		m.mu.Unlock()
		complete, err := m.sync(ctx, findings)
		if !complete {
			m.mu.Lock()
			m.mu.synced, m.mu.mixed = nil, err == nil
			m.mu.Unlock()
		}
		if err == nil {
			lastErr = ""
			continue
		}
		m.setView(nil)
		routine := ctx.Err() != nil || errors.Is(err, jute.ErrSessionExpired) || errors.Is(err, jute.ErrConnectionLoss)
		if !routine && err.Error() != lastErr {
			lastErr = err.Error()
			m.o.Logger.Warn("failure detection is suspended; retrying", "path", znode.HealthReports, "err", err)
		}
	}
}

func (m *Monitor) sync(ctx context.Context, findings znode.Health) (complete bool, err error) {
	members, err := m.readMembers(ctx)
	if err != nil {
		return false, err
	}

	view, peers := View{}, map[peerID][]string{}
	for id, b := range members {
		if b.report == nil {
			continue
		}
		view[id] = *b.report
		if id != m.o.BrokerID && b.addresses[0] != "" {
			peers[peerID{id, b.epoch}] = b.addresses
		}
	}
	inUse := len(view) > 0
	if len(view) < len(members) {
		view = nil // invariant 1
	}
	m.setPeers(ctx, peers)

	// Publishing comes before logging, which may need the disk (invariant 5).
	if self := members[m.o.BrokerID]; self != nil && self.session == m.o.ZooKeeper.SessionID() {
		if !inUse && !m.o.AllBarnabas() {
			m.setView(nil)
			return false, nil
		}
		if findings.Epoch = self.epoch; self.report == nil || self.outdated || !bytes.Equal(self.report.Encode(), findings.Encode()) {
			err = m.publish(ctx, findings.Encode())
		}
		if view != nil {
			view[m.o.BrokerID] = findings // no takeover may rest on this broker's previous report
		}
		if err == nil && findings.Stopping {
			m.stopped.Wake()
		}
	}

	if err == nil {
		m.setView(view)
	}
	return err == nil, err
}

// readMembers reads and watches the registrations and the reports.
func (m *Monitor) readMembers(ctx context.Context) (map[int32]*member, error) {
	zk := m.o.ZooKeeper
	if err := zk.Barrier(ctx); err != nil {
		return nil, err
	}
	if _, _, err := zk.ExistsW(ctx, znode.HealthReports); err != nil {
		return nil, err
	}
	lists, err := zk.ChildrenMany(ctx, []string{znode.BrokerIDs, znode.HealthReports}, true)
	if err != nil {
		return nil, err
	}

	var ids []int32
	var paths []string
	for _, name := range lists[0].Children {
		if id, err := znode.ParseBrokerID(name); err == nil {
			ids, paths = append(ids, id), append(paths, znode.BrokerPath(id), znode.HealthPath(id))
		}
	}
	nodes, err := zk.GetMany(ctx, paths, true)
	if err != nil {
		return nil, err
	}

	members := map[int32]*member{}
	for i, id := range ids {
		registration, report := nodes[2*i], nodes[2*i+1]
		info, err := znode.DecodeBroker(registration.Data)
		if err != nil {
			continue // gone or malformed: the controller ignores it too
		}

		b := &member{epoch: registration.Stat.Czxid, session: registration.Stat.EphemeralOwner}
		b.addresses = make([]string, len(m.o.Listeners))
		for _, e := range info.Endpoints {
			if n := slices.Index(m.o.Listeners, e.Listener); n >= 0 {
				b.addresses[n] = net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
			}
		}

		if h, err := znode.DecodeHealth(report.Data); err == nil && report.Stat.EphemeralOwner == b.session {
			if b.outdated = h.Epoch != b.epoch; b.outdated {
				h = znode.Health{Epoch: b.epoch, Witnessed: h.Witnessed}
			}
			b.report = &h
		}
		members[id] = b
	}
	return members, nil
}

// Announce publishes an empty report. The broker calls it before each registration, so
// that it can be found dead from the moment it is registered. It adds nothing to a
// cluster that has never used failure detection. After a failure, Run publishes.
func (m *Monitor) Announce(ctx context.Context) {
	zk := m.o.ZooKeeper
	err := zk.Retry(ctx, func() error {
		_, used, err := zk.Exists(ctx, znode.HealthReports)
		if err != nil || !used {
			return err
		}
		return m.publish(ctx, znode.Health{Witnessed: m.o.Witnessed}.Encode())
	})
	if err != nil {
		m.o.Logger.Debug("announcing failure detection failed", "err", err)
	}
}

// publish writes this broker's report. The watch on it then brings the next sync.
func (m *Monitor) publish(ctx context.Context, data []byte) error {
	zk, path := m.o.ZooKeeper, znode.HealthPath(m.o.BrokerID)
	stat, exists, err := zk.Exists(ctx, path)
	switch {
	case err != nil:
	case !exists:
		_, _, err = zk.CreateRecursive(ctx, path, data, zookeeper.Ephemeral)
	case stat.EphemeralOwner == zk.SessionID():
		_, err = zk.Set(ctx, path, data, stat.Version)
	default: // left by another session (invariant 4)
		_, err = zk.Multi(ctx, zookeeper.DeleteOp(path, stat.Version), zookeeper.CreateOp(path, data, zookeeper.Ephemeral))
	}
	return err
}

// setView passes a view on, and logs the changes of the verdict.
func (m *Monitor) setView(view View) {
	before := m.Verdict()
	m.view.Store(&view)
	m.o.Changed(view)
	m.checkDiskIfPeerIsSlow()
	now := m.Verdict()
	m.recheck(func(id int32) bool { return view.newlyAccused(id, before.View) })
	known := before.BrokenLinks()
	for _, l := range now.BrokenLinks() {
		if !slices.Contains(known, l) {
			m.o.Logger.Warn("link between brokers is broken", "from", l.From, "to", l.To, "evidence", l.Reason)
		}
	}
	for _, id := range now.Suspects() {
		if before.Evidence(id) == "" && !view[id].Stopping {
			m.o.Logger.Info("broker is suspect", "broker", id, "evidence", now.Evidence(id))
		}
	}
	for _, id := range before.Suspects() {
		if _, registered := view[id]; registered && now.Evidence(id) == "" {
			m.o.Logger.Info("broker is no longer suspect", "broker", id)
		}
	}
}

package health

import (
	"bytes"
	"context"
	"errors"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// syncLoop keeps this broker's report and its view current. The next tick retries a sync that has failed.
func (m *Monitor) syncLoop(ctx context.Context) {
	members := newMembers(m.o.ZooKeeper, m.o.Listeners)
	defer members.close()

	lastErr := ""
	for await(ctx, m.wake) {
		if !m.refreshDue.Load() && members.current() {
			continue // an earlier sync has read the report that this event was about
		}
		current := m.readChangedReports(ctx, members)

		// New evidence sets refreshDue under the same lock, so it always meets a whole read.
		m.mu.Lock()
		refresh, findings := m.refreshDue.Swap(false), m.findingsLocked()
		m.mu.synced, m.mu.mixed = findings.Encode(), false
		m.mu.Unlock()

		var complete bool
		var err error
		if refresh || !current {
			err = members.readAll(ctx)
		}
		if err == nil {
			complete, err = m.sync(ctx, members.byID, findings)
		}
		if !complete {
			members.forget()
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

// readChangedReports reads the reports whose watches have fired, and those whose watches fire
// meanwhile. It reports whether that made members current (invariant 10).
func (m *Monitor) readChangedReports(ctx context.Context, members *members) bool {
	// Reports that never stop changing must not hold back the view.
	deadline := time.Now().Add(m.interval / 2)
	for !members.current() {
		if m.refreshDue.Load() || members.needsReadAll() || time.Now().After(deadline) {
			return false
		}
		members.readChanged(ctx)
	}
	return true
}

// sync sets the peers to probe, publishes the findings if they are new, and passes on the view. complete
// is false if publishing failed, or if the cluster's first report still waits for Options.AllBarnabas.
func (m *Monitor) sync(ctx context.Context, members map[int32]*member, findings znode.Health) (complete bool, err error) {
	view, peers := View{}, map[peerID][]string{}
	anyAccused := len(findings.Unreachable) > 0
	for id, b := range members {
		if b.report == nil {
			continue
		}
		view[id] = *b.report
		anyAccused = anyAccused || len(b.report.Unreachable) > 0
		if id != m.o.BrokerID && b.addresses[0] != "" {
			peers[peerID{id, b.epoch}] = b.addresses
		}
	}
	inUse := len(view) > 0
	if len(view) < len(members) {
		view = nil // invariant 1
	}
	m.anyAccused.Store(anyAccused)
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

// setView stores a view, passes it to Options.Changed, and logs newly broken links and changes among the
// suspects. It also has newly accused brokers rechecked, since an accusation needs a second broker's
// confirmation.
func (m *Monitor) setView(view View) {
	before := m.Verdict()
	m.view.Store(&view)
	m.o.Changed(view)
	m.checkDiskIfPeerIsSlow()
	now := m.Verdict()
	accused := view.newlyAccused(before.View)
	m.recheck(func(id int32) bool { return accused[id] })

	known := map[Link]bool{}
	for _, l := range before.BrokenLinks() {
		known[l] = true
	}
	for _, l := range now.BrokenLinks() {
		if !known[l] {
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

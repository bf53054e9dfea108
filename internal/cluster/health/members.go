package health

import (
	"context"
	"net"
	"slices"
	"strconv"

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

// setReport takes the broker's report from its znode. A report that is malformed or belongs to another
// session counts as none. One with another broker epoch loses its findings (invariant 4).
func (b *member) setReport(node zookeeper.Read) {
	b.report, b.outdated = nil, false
	h, err := znode.DecodeHealth(node.Data)
	if err != nil || node.Stat.EphemeralOwner != b.session {
		return
	}

	if b.outdated = h.Epoch != b.epoch; b.outdated {
		h = znode.Health{Epoch: b.epoch, Witnessed: h.Witnessed}
	}
	b.report = &h
}

// watch reports whether the watch on a znode has fired, or the session's state has changed.
//
// The client signals it before it delivers any later response. [Monitor.Event] may hear of the
// same event much later, and a view could then combine a new accusation with one that had been
// withdrawn before it was made.
type watch struct {
	signal <-chan struct{}
	cancel func()
}

func newWatch(zk *zookeeper.Client, path string) watch {
	signal, cancel := zk.Subscribe(path)
	return watch{signal, cancel}
}

func (w watch) fired() bool { return len(w.signal) > 0 }

// reset must precede the read that sets the watch again.
func (w watch) reset() {
	select {
	case <-w.signal:
	default:
	}
}

// members is a copy of the registrations and the reports. Monitor.syncLoop owns it.
type members struct {
	zk        *zookeeper.Client
	listeners []string

	byID          map[int32]*member // nil if only readAll can make the copy current
	registrations watch             // on the list of brokers
	reports       map[int32]watch
}

func newMembers(zk *zookeeper.Client, listeners []string) *members {
	return &members{zk: zk, listeners: listeners, registrations: newWatch(zk, znode.BrokerIDs), reports: map[int32]watch{}}
}

func (ms *members) close() {
	ms.registrations.cancel()
	ms.watchReports(nil)
}

// forget discards the copy, so that the next sync calls readAll.
func (ms *members) forget() { ms.byID = nil }

// readAll reads and watches the registrations and the reports, behind a barrier.
func (ms *members) readAll(ctx context.Context) error {
	ms.forget()
	ms.registrations.reset()
	if err := ms.zk.Barrier(ctx); err != nil {
		return err
	}
	if _, _, err := ms.zk.ExistsW(ctx, znode.HealthReports); err != nil {
		return err
	}
	lists, err := ms.zk.ChildrenMany(ctx, []string{znode.BrokerIDs, znode.HealthReports}, true)
	if err != nil {
		return err
	}

	var ids []int32
	var paths []string
	for _, name := range lists[0].Children {
		if id, err := znode.ParseBrokerID(name); err == nil {
			ids, paths = append(ids, id), append(paths, znode.BrokerPath(id), znode.HealthPath(id))
		}
	}
	ms.watchReports(ids)
	nodes, err := ms.zk.GetMany(ctx, paths, true)
	if err != nil {
		return err
	}

	ms.byID = map[int32]*member{}
	for i, id := range ids {
		registration, report := nodes[2*i], nodes[2*i+1]
		info, err := znode.DecodeBroker(registration.Data)
		if err != nil {
			continue // gone or malformed: the controller ignores it too
		}

		b := &member{epoch: registration.Stat.Czxid, session: registration.Stat.EphemeralOwner}
		b.addresses = make([]string, len(ms.listeners))
		for _, e := range info.Endpoints {
			if n := slices.Index(ms.listeners, e.Listener); n >= 0 {
				b.addresses[n] = net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
			}
		}
		b.setReport(report)
		ms.byID[id] = b
	}
	return nil
}

// watchReports keeps a watch for the report of each broker in ids, and cancels all others. It resets the
// watches, so the caller must read those reports next.
func (ms *members) watchReports(ids []int32) {
	previous := ms.reports
	ms.reports = make(map[int32]watch, len(ids))
	for _, id := range ids {
		w, ok := previous[id]
		if !ok {
			w = newWatch(ms.zk, znode.HealthPath(id))
		}
		w.reset()
		ms.reports[id] = w
	}

	for id, w := range previous {
		if _, kept := ms.reports[id]; !kept {
			w.cancel()
		}
	}
}

// needsReadAll reports whether more than the content of reports may have changed.
func (ms *members) needsReadAll() bool { return ms.byID == nil || ms.registrations.fired() }

// changedReports returns the brokers whose reports' watches have fired.
func (ms *members) changedReports() (ids []int32) {
	for id := range ms.byID {
		if ms.reports[id].fired() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// current reports whether no watch has fired since the last read. The copy then equals what
// ZooKeeper held at one instant, that of the last response.
func (ms *members) current() bool { return !ms.needsReadAll() && len(ms.changedReports()) == 0 }

// readChanged reads and watches the reports whose watches have fired. That needs no barrier,
// because a session's reads are at least as recent as its events. After any failure, and if
// a report is gone, the copy needs readAll.
func (ms *members) readChanged(ctx context.Context) {
	ids := ms.changedReports()
	paths := make([]string, len(ids))
	for i, id := range ids {
		ms.reports[id].reset()
		paths[i] = znode.HealthPath(id)
	}

	nodes, err := ms.zk.GetMany(ctx, paths, true)
	if err != nil || slices.ContainsFunc(nodes, func(node zookeeper.Read) bool { return node.Err != nil }) {
		ms.forget()
		return
	}
	for i, id := range ids {
		ms.byID[id].setReport(nodes[i])
	}
}

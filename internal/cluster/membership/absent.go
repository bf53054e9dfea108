package membership

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
)

// After a power loss, an election waits for every replica, because even one outside the
// ISR may hold records that the others have lost. This file keeps the proof that ends
// the wait for a broker that was already gone (invariant 9).
//
// When a follower is unregistered and has stopped fetching, its leader records its own
// log end offset, and withdraws that bound if the follower resumes (invariant 10). From
// another leader, the follower can get records only by registering again. The child
// version of /brokers/ids counts registrations, whatever the brokers and the controller
// run, so it shows whether one can have been missed.

// absentFile holds an absences value:
//
//	REGISTRATIONS ZXID
//	TOPIC PARTITION BROKER OFFSET led LEADER_EPOCH    one line per bound; a fetch fence omits "led"
//	crc32: 8 hex digits
const absentFile = ".barnabas_absent_replicas"

// The bounds are updated with backoff after the live brokers have changed, because the
// LeaderAndIsr requests that follow may be late.
const (
	minAbsenceInterval = 20 * time.Millisecond
	maxAbsenceInterval = 5 * time.Second
)

// absences is immutable once published.
type absences struct {
	registrations int64 // ever created under /brokers/ids
	zxid          int64 // of the last change of its children
	bounds        map[wire.TopicPartition]map[int32]bound

	// Most updates change nothing, and a larger cluster needs more of them to get through a restart.
	// So they share the bounds and their encoding with their predecessor until they change one.
	ownsBounds bool   // the outer map is not shared; the inner ones always may be
	text       string // the result of encode; empty if unknown
}

// bound limits the acknowledged records of an absent replica.
type bound struct {
	offset int64     // exclusive
	at     time.Time // when it was recorded; zero if by an earlier run
	// fetchFence is set if it holds only together with the other replicas' fetch fences, see fetch_fence.go.
	fetchFence bool
	epoch      int32 // the leader epoch in which it was recorded, or -1
}

// inherit takes over the bounds of a predecessor, without copying them.
func (a *absences) inherit(old *absences) {
	a.bounds = old.bounds
	if a.registrations == old.registrations && a.zxid == old.zxid {
		a.text = old.text
	}
}

// beginChange makes the outer map writable.
func (a *absences) beginChange() {
	if a.bounds == nil {
		a.bounds = map[wire.TopicPartition]map[int32]bound{}
	} else if !a.ownsBounds {
		a.bounds = maps.Clone(a.bounds)
	}
	a.ownsBounds = true
	a.text = ""
}

func (a *absences) set(tp wire.TopicPartition, broker int32, b bound) {
	bounds := map[int32]bound{}
	maps.Copy(bounds, a.bounds[tp])
	bounds[broker] = b

	a.beginChange()
	a.bounds[tp] = bounds
}

func (a *absences) remove(tp wire.TopicPartition, broker int32) {
	bounds := a.bounds[tp]
	if _, ok := bounds[broker]; !ok {
		return
	}

	a.beginChange()
	switch {
	case len(bounds) > 1:
		a.bounds[tp] = maps.Clone(bounds)
		delete(a.bounds[tp], broker)
	case len(a.bounds) > 1:
		delete(a.bounds, tp)
	default:
		a.bounds = nil // an emptied map would keep its memory
	}
}

// encode returns the file's content without its checksum, or "" if none is needed. It keeps
// the result, so it must be called before a is published.
func (a *absences) encode() string {
	if a.text != "" || len(a.bounds) == 0 {
		return a.text
	}

	lines := make([]string, 0, len(a.bounds))
	for tp, bounds := range a.bounds {
		for broker, b := range bounds {
			led := " led"
			if b.fetchFence {
				led = ""
			}
			lines = append(lines, fmt.Sprintf("%s %d %d %d%s %d\n", tp.Topic, tp.Partition, broker, b.offset, led, b.epoch))
		}
	}
	slices.Sort(lines)

	a.text = fmt.Sprintln(a.registrations, a.zxid) + strings.Join(lines, "")
	return a.text
}

func decodeAbsences(data []byte) (*absences, error) {
	text, err := vfs.VerifyChecksum(data)
	if err != nil {
		return nil, err
	}
	a := &absences{}
	header, rest, _ := strings.Cut(string(text), "\n")
	if _, err := fmt.Sscan(header, &a.registrations, &a.zxid); err != nil {
		return nil, err
	}
	for line := range strings.Lines(rest) {
		var tp wire.TopicPartition
		var broker int32
		line, epoch, led := strings.Cut(line, " led ")
		b := bound{epoch: -1}
		n, err := fmt.Sscan(line+" "+epoch, &tp.Topic, &tp.Partition, &broker, &b.offset, &b.epoch)
		if n < 4 {
			return nil, err
		}
		b.fetchFence = n == 5 && !led
		a.set(tp, broker, b)
	}
	return a, nil
}

// loadAbsences reads the previous run's bounds. Without them, elections wait.
func (m *Member) loadAbsences() {
	path := filepath.Join(m.sessionDir(), absentFile)
	data, err := vfs.ReadFile(m.o.FS, path, 256<<20)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	m.absentSaved = string(data) // differs from any encoding, so the first update replaces it
	var a *absences
	if err == nil {
		a, err = decodeAbsences(data)
	}
	if err != nil {
		m.log.Warn("ignoring unreadable list of absent replicas", "file", path, "err", err)
		return
	}
	m.absent.Store(a)
}

// Covered returns the absent replicas that hold no acknowledged record beyond a local
// log with this end offset, and the fetch fences. PrepareReplicas has verified that they still hold.
func (m *Member) Covered(tp wire.TopicPartition, end int64) (covers []wire.Cover, fences []wire.FetchFence) {
	bounds := m.absent.Load().bounds[tp]
	for _, broker := range slices.Sorted(maps.Keys(bounds)) {
		if b := bounds[broker]; b.fetchFence {
			fences = append(fences, wire.FetchFence{Broker: broker, LeaderEpoch: b.epoch, Covered: b.offset <= end})
		} else if b.offset <= end {
			covers = append(covers, wire.Cover{Broker: broker, LeaderEpoch: b.epoch})
		}
	}
	return covers, fences
}

// TrackAbsentReplicas keeps the bounds current until ctx ends.
func (m *Member) TrackAbsentReplicas(ctx context.Context, cache *metadata.Cache, replicas *replica.Manager) {
	var seen []*metadata.Broker
	var unreachable map[int32]string
	changed := func() bool { // the controller updates the metadata when it demotes an unreachable broker
		return !slices.EqualFunc(seen, cache.Cluster().Brokers, func(a, b *metadata.Broker) bool { return a.ID == b.ID && a.Since == b.Since }) ||
			!maps.EqualFunc(unreachable, m.o.Unreachable(), func(_, _ string) bool { return true })
	}

	for cache.WaitFor(changed, ctx.Done()) && ctx.Err() == nil {
		seen, unreachable = cache.Cluster().Brokers, m.o.Unreachable()
		for interval := minAbsenceInterval; ctx.Err() == nil && !changed(); interval = pacing.Double(interval, maxAbsenceInterval) {
			var affected []*replica.Partition
			for _, p := range replicas.Partitions() {
				v := p.View()
				absent := func(id int32) bool {
					return v.Role == replica.Leader && cache.Cluster().Broker(id) == nil || unreachable[id] != ""
				}
				if len(v.Replicas) > 1 && slices.ContainsFunc(v.Replicas, absent) {
					affected = append(affected, p)
				}
			}

			if len(affected) > 0 || len(m.absent.Load().bounds) > 0 {
				_ = m.updateAbsences(ctx, affected, replicas) // retried; Run logs ZooKeeper's state
			} else if interval == maxAbsenceInterval {
				break
			}

			waiting, cancel := context.WithTimeout(ctx, interval)
			m.wakeAbsent.Store(&cancel)
			cache.WaitFor(changed, waiting.Done())
			cancel()
		}
	}
}

// updateAbsences drops the bounds that may no longer hold, and adds those of the affected
// partitions. A stale read only makes a later update drop more.
func (m *Member) updateAbsences(ctx context.Context, affected []*replica.Partition, replicas *replica.Manager) error {
	if err := m.absentLock.Acquire(ctx); err != nil {
		return err
	}
	defer m.absentLock.Release()

	next, live, err := m.readRegistrations(ctx)
	if err != nil {
		return err
	}
	unreachable := m.o.Unreachable()
	m.absentWrite.Lock()
	defer m.absentWrite.Unlock()
	m.observing.Store(&live) // before any log end offset is read
	defer m.observing.Store(nil)
	old := m.absent.Load()
	if next.explains(old, live) {
		next.inherit(old)
		for tp, bounds := range old.bounds {
			_, hosted := m.logs.Log(tp)
			for broker, b := range bounds {
				czxid, back := live[broker]
				if b.fetchFence { // one from before a restart is kept until the election
					p := replicas.Partition(tp)
					needed := unreachable[broker] != "" || p == nil || p.View().LeaderID == znode.NoLeader
					back = back && (czxid > old.zxid || !needed) || m.hasReturned(broker)
				}
				if !hosted || back {
					next.remove(tp, broker)
				}
			}
		}
	}
	for _, p := range affected {
		for _, broker := range p.View().Replicas {
			switch _, registered := live[broker]; {
			case broker == m.id:
			case !registered && p.View().Role == replica.Leader:
				next.observe(p, broker)
			case registered && unreachable[broker] != "" && !m.hasReturned(broker):
				next.fenceFetches(p, broker)
			}
		}
	}

	m.saveAbsences(next.encode()) // first, because Withholds ends with the next line
	m.absent.Store(next)
	return nil
}

// withdrawBounds removes the bounds of a follower that is about to be sent records of a
// partition. It needs no ZooKeeper, so the fetch waits for it instead of being retried,
// which would delay a follower that has just restarted.
//
// The caller has read the log end offset. An update that begins later records at least
// that offset; one in progress may be about to record less, and is awaited.
func (m *Member) withdrawBounds(tp wire.TopicPartition, follower int32) {
	bounded := func() bool {
		b, ok := m.absent.Load().bounds[tp][follower]
		return ok && !b.fetchFence
	}
	registered := true
	if live := m.observing.Load(); live != nil { // first, because an update clears it last
		_, registered = (*live)[follower]
	}
	if registered && !bounded() {
		return
	}
	m.absentWrite.Lock()
	defer m.absentWrite.Unlock()
	if !bounded() {
		return
	}
	old := m.absent.Load()
	next := &absences{registrations: old.registrations, zxid: old.zxid}
	for partition, bounds := range old.bounds { // all at once, for a single fsync
		for broker, b := range bounds {
			if broker != follower || b.fetchFence {
				next.set(partition, broker, b)
			}
		}
	}
	m.saveAbsences(next.encode())
	m.absent.Store(next)
}

// explains reports whether every registration since old belongs to a live broker.
func (a *absences) explains(old *absences, live map[int32]int64) bool {
	unexplained := a.registrations - old.registrations
	for _, czxid := range live {
		if old.zxid < czxid && czxid <= a.zxid {
			unexplained--
		}
	}
	return unexplained == 0 && a.zxid >= old.zxid
}

// observe updates the bound of an unregistered follower, which may still be fetching in
// the leader epoch that it knows.
func (a *absences) observe(p *replica.Partition, broker int32) {
	view, now := p.View(), time.Now()
	inactive, lastFetch := p.Inactive(broker)
	end := p.Log().EndOffset()
	b, ok := a.bounds[p.TopicPartition][broker]
	switch {
	case ok && !b.fetchFence && !lastFetch.After(b.at):
	case inactive && p.View() == view:
		a.set(p.TopicPartition, broker, bound{offset: end, at: now, epoch: view.LeaderEpoch})
	default:
		a.remove(p.TopicPartition, broker)
	}
}

// readRegistrations returns absences without bounds, and each live broker's czxid.
func (m *Member) readRegistrations(ctx context.Context) (*absences, map[int32]int64, error) {
	reads, err := m.zk.ChildrenMany(ctx, []string{znode.BrokerIDs}, false)
	if err != nil {
		return nil, nil, err
	}
	parent := reads[0]
	if parent.Err != nil {
		return nil, nil, parent.Err
	}
	var ids []int32
	var paths []string
	for _, name := range parent.Children {
		if id, err := znode.ParseBrokerID(name); err == nil {
			ids, paths = append(ids, id), append(paths, znode.BrokerPath(id))
		}
	}
	if reads, err = m.zk.GetMany(ctx, paths, false); err != nil {
		return nil, nil, err
	}
	live := map[int32]int64{}
	for i, id := range ids {
		live[id] = reads[i].Stat.Czxid // zero if it has just left, which explains nothing
	}
	// Cversion counts creations and deletions.
	created := (int64(parent.Stat.Cversion) + int64(parent.Stat.NumChildren)) / 2
	return &absences{registrations: created, zxid: parent.Stat.Pzxid}, live, nil
}

func (m *Member) saveAbsences(text string) {
	if text == m.absentSaved {
		return
	}
	path := filepath.Join(m.sessionDir(), absentFile)
	var err error
	if text != "" {
		if err = vfs.WriteFileAtomic(m.o.FS, path, vfs.AppendChecksum([]byte(text)), 0o644, true); err != nil {
			m.log.Warn("saving the list of absent replicas failed; after a power loss, elections will wait for them", "err", err)
		}
	}
	if text == "" || err != nil {
		if err := m.o.FS.Remove(path); err == nil {
			_ = m.o.FS.SyncDir(m.sessionDir()) // an old file is verified like any other
		}
	}
	m.absentSaved = text
}

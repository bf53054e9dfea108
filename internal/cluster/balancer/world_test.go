package balancer

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	gib          = 1 << 30
	day          = 24 * time.Hour
	segmentBytes = gib
	diskBytes    = 200 * gib
	copyRate     = 16 << 20 // bytes per second and log
)

// world is a model of a cluster, and a mover.Backend. It keeps its own account of bytes.
type world struct {
	now         time.Time
	deleteDelay time.Duration
	brokers     []*broker
	partitions  []*partition
	configs     map[mover.Resource]map[string]string
	configsMu   sync.Mutex // a step writes the configs of several topics at once

	written, copied int64
}

type broker struct {
	id    int32
	down  bool
	disks []*disk
}

type disk struct {
	broker  *broker
	path    string
	other   int64 // bytes of other programs
	deleted []file
}

// file is a segment with the time of its last write, or a deleted file with that of its deletion.
type file struct {
	size int64
	time time.Time
}

func sizeOf(files []file) (size int64) {
	for _, f := range files {
		size += f.size
	}
	return size
}

type topic struct {
	name      string
	id        wire.UUID
	retention time.Duration
	nightly   bool  // it is written only in the first hours of a day
	factors   []int // that the operator has asked for
}

type partition struct {
	wire.TopicPartition
	topic    *topic
	rate     int64 // bytes per second
	segments []file
	expired  bool // retention has deleted a segment

	replicas []int32
	target   []int32 // of a reassignment
	logs     []*replicaLog
	chosen   map[int32]*disk // for the next log on a broker
}

type replicaLog struct {
	disk   *disk
	lag    int64
	future bool
}

func (p *partition) sizeOf(l *replicaLog) int64 { return max(0, sizeOf(p.segments)-l.lag) }

func (p *partition) allReplicas() []int32 {
	return slices.Concat(p.target, balance.Without(p.replicas, p.target))
}

func (w *world) broker(id int32) *broker {
	return w.brokers[slices.IndexFunc(w.brokers, func(b *broker) bool { return b.id == id })]
}

func (w *world) partition(tp wire.TopicPartition) *partition {
	return w.partitions[slices.IndexFunc(w.partitions, func(p *partition) bool { return p.TopicPartition == tp })]
}

func (w *world) cordonOf(b *broker) string {
	return w.configs[mover.BrokerResource(b.id)][mover.CordonKey]
}

// logsOn returns the number and the size of the logs on disks.
func (w *world) logsOn(disks ...*disk) (logs int, bytes int64) {
	for _, p := range w.partitions {
		for _, l := range p.logs {
			if slices.Contains(disks, l.disk) {
				logs++
				bytes += p.sizeOf(l)
			}
		}
	}
	return logs, bytes
}

func (w *world) createLog(p *partition, id int32) {
	d := p.chosen[id]
	if b := w.broker(id); d == nil {
		d = slices.MinFunc(b.disks, func(x, y *disk) int {
			onX, _ := w.logsOn(x)
			onY, _ := w.logsOn(y)
			return onX - onY
		})
	}
	p.logs = append(p.logs, &replicaLog{disk: d, lag: sizeOf(p.segments)})
}

func (w *world) deleteLogs(p *partition, match func(*replicaLog) bool) {
	p.logs = slices.DeleteFunc(p.logs, func(l *replicaLog) bool {
		if match(l) {
			l.disk.deleted = append(l.disk.deleted, file{p.sizeOf(l), w.now})
		}
		return match(l)
	})
}

// assign ends a reassignment with these replicas.
func (w *world) assign(p *partition, replicas []int32) {
	p.replicas = replicas
	p.target = nil
	w.deleteLogs(p, func(l *replicaLog) bool { return !slices.Contains(replicas, l.disk.broker.id) })
}

// pass lets time pass.
func (w *world) pass(elapsed time.Duration) {
	w.now = w.now.Add(elapsed)
	for _, p := range w.partitions {
		w.write(p, elapsed)
		w.replicate(p, elapsed)
	}
	for _, b := range w.brokers {
		for _, d := range b.disks {
			d.deleted = slices.DeleteFunc(d.deleted, func(f file) bool { return w.now.Sub(f.time) > w.deleteDelay })
		}
	}
}

// write appends to a partition, and applies its retention.
func (w *world) write(p *partition, elapsed time.Duration) {
	bytes := p.rate * int64(elapsed.Seconds())
	if p.topic.nightly && w.now.Hour() >= 4 {
		bytes = 0
	}
	w.written += bytes

	for bytes > 0 {
		if len(p.segments) == 0 || p.segments[len(p.segments)-1].size == segmentBytes {
			p.segments = append(p.segments, file{})
		}
		active := &p.segments[len(p.segments)-1]
		n := min(bytes, segmentBytes-active.size)
		*active = file{active.size + n, w.now}
		bytes -= n
	}

	for len(p.segments) > 0 && w.now.Sub(p.segments[0].time) > p.topic.retention {
		for _, l := range p.logs {
			l.disk.deleted = append(l.disk.deleted, file{p.segments[0].size, w.now})
		}
		p.segments = p.segments[1:]
		p.expired = true
	}
}

// replicate advances the copies of a partition, and finishes its moves.
func (w *world) replicate(p *partition, elapsed time.Duration) {
	caughtUp := true
	for _, l := range slices.Clone(p.logs) {
		n := min(l.lag, copyRate*int64(elapsed.Seconds()))
		l.lag -= n
		w.copied += n
		caughtUp = caughtUp && l.lag == 0

		if l.future && l.lag == 0 {
			w.deleteLogs(p, func(old *replicaLog) bool { return old != l && old.disk.broker == l.disk.broker })
			l.future = false
		}
	}

	if p.target != nil && caughtUp {
		w.assign(p, p.target)
	}
}

func (w *world) Metadata(context.Context) (*balance.Cluster, error) {
	c := &balance.Cluster{}
	var down []int32
	for _, b := range w.brokers {
		if b.down {
			down = append(down, b.id)
		} else {
			c.Brokers = append(c.Brokers, balance.Broker{ID: b.id})
		}
	}

	for _, p := range w.partitions {
		isr := balance.Without(p.replicas, down)
		c.Partitions = append(c.Partitions, balance.Partition{
			TopicPartition: p.TopicPartition, Replicas: p.allReplicas(), ISR: isr, Leader: isr[0],
			TopicID: p.topic.id,
		})
	}
	return c, nil
}

func (w *world) Reassignments(context.Context) (list []mover.Ongoing, _ error) {
	for _, p := range w.partitions {
		if p.target != nil {
			list = append(list, mover.Ongoing{
				TopicPartition: p.TopicPartition, Replicas: p.allReplicas(),
				Adding: balance.Without(p.target, p.replicas), Removing: balance.Without(p.replicas, p.target),
			})
		}
	}
	return list, nil
}

func (w *world) Reassign(_ context.Context, moves []balance.Move) (map[wire.TopicPartition]error, error) {
	for _, m := range moves {
		p := w.partition(m.TopicPartition())
		w.assign(p, p.replicas)
		p.target = m.To
		for _, id := range balance.Without(m.To, p.replicas) {
			w.createLog(p, id)
		}
	}
	return nil, nil
}

func (w *world) ElectPreferred(context.Context, []wire.TopicPartition) error { return nil }

func (w *world) Configs(_ context.Context, resources []mover.Resource, _ []string) (map[mover.Resource]map[string]string, error) {
	w.configsMu.Lock()
	defer w.configsMu.Unlock()
	configs := map[mover.Resource]map[string]string{}
	for _, r := range resources {
		configs[r] = maps.Clone(w.configs[r])
	}
	return configs, nil
}

func (w *world) SetConfig(_ context.Context, r mover.Resource, changes map[string]string) error {
	w.configsMu.Lock()
	defer w.configsMu.Unlock()
	if w.configs[r] == nil {
		w.configs[r] = map[string]string{}
	}
	maps.Copy(w.configs[r], changes)
	maps.DeleteFunc(w.configs[r], func(_, value string) bool { return value == "" })
	return nil
}

func (w *world) Request(_ context.Context, id int32, r kmsg.Request) (kmsg.Response, error) {
	if alter, ok := r.(*kmsg.AlterReplicaLogDirsRequest); ok {
		for _, t := range alter.Dirs[0].Topics {
			for _, index := range t.Partitions {
				w.moveLog(w.partition(wire.TopicPartition{Topic: t.Topic, Partition: index}), w.broker(id), alter.Dirs[0].Dir)
			}
		}
		return alter.ResponseKind(), nil
	}

	response := &kmsg.DescribeLogDirsResponse{Version: 5}
	for _, d := range w.broker(id).disks {
		response.Dirs = append(response.Dirs, w.describe(d))
	}
	return response, nil
}

func (w *world) moveLog(p *partition, b *broker, path string) {
	to := b.disks[slices.IndexFunc(b.disks, func(d *disk) bool { return d.path == path })]
	p.chosen[b.id] = to

	w.deleteLogs(p, func(l *replicaLog) bool { return l.future && l.disk.broker == b })
	if slices.ContainsFunc(p.logs, func(l *replicaLog) bool { return l.disk.broker == b && l.disk != to }) {
		p.logs = append(p.logs, &replicaLog{disk: to, lag: sizeOf(p.segments), future: true})
	}
}

func (w *world) describe(d *disk) kmsg.DescribeLogDirsResponseDir {
	dir := kmsg.DescribeLogDirsResponseDir{Dir: d.path, TotalBytes: diskBytes, UsableBytes: diskBytes - d.other - sizeOf(d.deleted)}
	dir.UnknownTags.Set(wire.FileSystemTag, []byte(d.path))
	mover.SetCleanupBytes(&dir.UnknownTags, sizeOf(d.deleted))

	for _, p := range w.partitions {
		for _, l := range p.logs {
			if l.disk != d {
				continue
			}
			log := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: p.Partition, Size: p.sizeOf(l), IsFuture: l.future}
			if p.expired || p.topic.retention <= day {
				mover.SetCleanupBytes(&log.UnknownTags, min(log.Size, segmentBytes))
			}
			dir.UsableBytes -= log.Size
			dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{
				Topic: p.Topic, Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{log},
			})
		}
	}
	return dir
}

package api

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/security/acl"
	"barnabas/internal/storage"
)

var _ = register(API{
	Key: 2, Name: "ListOffsets", Min: 0, Max: 11, Reuse: true,
	Versions: []string{
		"several offsets at once, by segment",
		"one offset, with its timestamp",
		"isolation level; throttle time",
		"throttling starts after the response (KIP-219)",
		"leader epochs (KIP-320)",
		"OFFSET_NOT_AVAILABLE may be returned (KIP-207)",
		"flexible encoding",
		"the offset of the largest timestamp, -3 (KIP-734)",
		"the earliest local offset, -4 (KIP-405)",
		"the latest tiered offset, -5 (KIP-1005)",
		"a timeout for tiered storage, of which at most 20 s are used (KIP-1075)",
		"the earliest offset that awaits tiering, -6 (KIP-1023)",
	},
	Access: needs(acl.Describe, acl.Topic).
		and(acl.ClusterAction, acl.Cluster).note("only for the followers of a tiered topic"),
	Handle: handleListOffsets,
})

// The special timestamps of ListOffsetsRequest.
const (
	latestOffset       = -1
	earliestOffset     = -2
	maxTimestampOffset = -3 // since version 7
	earliestLocal      = -4 // since version 8
	latestTiered       = -5 // since version 9
	pendingUpload      = -6 // since version 11
)

// The replica ids of senders that are no followers.
const (
	consumerReplica  = -1
	observingReplica = -2 // Kafka's DEBUGGING_REPLICA_ID
)

// listing is one ListOffsets request in progress.
type listing struct {
	b         *Broker
	q         *Request
	replica   int32
	isolation int8
	denied    bool // the sender may not describe the current topic
	seen      map[wire.TopicPartition]bool
	postponed []tieredLookup

	wantsProducers bool // the current partition has wire.ProducersTag
}

// handleListOffsets finds offsets by time (KafkaApis.handleListOffsetRequest).
func handleListOffsets(b *Broker, q *Request) {
	l := listing{b: b, q: q, seen: make(map[wire.TopicPartition]bool)}
	r := wire.NewReader(q.Body)
	flexible := q.Flexible
	l.replica = r.Int32()
	if throttle := q.throttleMillis(); q.Version >= 2 {
		l.isolation = r.Int8()
		q.W.Int32(throttle)
	}

	twice := l.repeated(r)
	topics := r.Array(flexible, 3)
	q.W.Length(flexible, topics)
	for ; topics > 0 && r.Err() == nil; topics-- {
		name := r.String(flexible)
		parts := r.Array(flexible, 12)
		q.W.StringBytes(flexible, name)
		q.W.Length(flexible, parts)
		t := b.Replicas.Topic(name)
		l.denied = r.Err() != nil || !b.allowsTopic(q, acl.Describe, name)
		for ; parts > 0 && r.Err() == nil; parts-- {
			l.partition(&r, name, t, twice)
		}
		r.Tags(flexible)
		q.W.Tags(flexible)
	}

	var timeoutMillis int32
	if q.Version >= 10 {
		timeoutMillis = r.Int32()
	}
	r.Tags(flexible)
	q.W.Tags(flexible)
	if r.Err() != nil {
		q.malformed()
		return
	}

	l.finishTiered(timeoutMillis)
	q.Done()
}

// repeated returns the partitions that are named more than once, which is an
// error for each of them from version 1 on.
func (l *listing) repeated(r wire.Reader) map[wire.TopicPartition]bool {
	if l.q.Version == 0 {
		return nil
	}
	var twice map[wire.TopicPartition]bool
	for topics := r.Array(l.q.Flexible, 3); topics > 0 && r.Err() == nil; topics-- {
		name := string(r.String(l.q.Flexible))
		for parts := r.Array(l.q.Flexible, 12); parts > 0 && r.Err() == nil; parts-- {
			index, _, _, _ := l.read(&r)
			tp := wire.TopicPartition{Topic: name, Partition: index}
			if l.seen[tp] {
				if twice == nil {
					twice = make(map[wire.TopicPartition]bool)
				}
				twice[tp] = true
			}
			l.seen[tp] = true
		}
		r.Tags(l.q.Flexible)
	}
	return twice
}

func (l *listing) read(r *wire.Reader) (index, epoch int32, timestamp int64, most int32) {
	index, epoch, most = r.Int32(), -1, 1
	if l.q.Version >= 4 {
		epoch = r.Int32()
	}
	timestamp = r.Int64()
	if l.q.Version == 0 {
		most = r.Int32()
	}
	if l.wantsProducers = false; l.q.Flexible {
		r.EachTag(func(tag uint32, _ []byte) { l.wantsProducers = l.wantsProducers || tag == wire.ProducersTag })
	}
	return index, epoch, timestamp, most
}

// partition reads one partition of the request from r and appends its result to the response. t is
// nil if this broker does not have the topic. twice holds the partitions that the request repeats,
// which are rejected from version 1 on. A lookup that may wait for the remote store is postponed,
// and gets a placeholder that is overwritten later.
func (l *listing) partition(r *wire.Reader, name []byte, t *replica.Topic, twice map[wire.TopicPartition]bool) {
	index, epoch, timestamp, most := l.read(r)
	w, v := &l.q.W, l.q.Version
	if r.Err() != nil {
		return
	}

	var p *replica.Partition
	if t != nil {
		p = t.Partition(index)
	}
	w.Int32(index)
	if v == 0 {
		l.old(p, name, index, timestamp, most)
		return
	}

	var result listed
	var tags kmsg.Tags
	postponed := false
	switch {
	case l.denied:
		result.code = wire.TopicAuthorizationFailed
	case len(twice) > 0 && twice[wire.TopicPartition{Topic: string(name), Partition: index}]:
		result.code = wire.InvalidRequest
	case l.mayWaitForStore(p, timestamp):
		postponed = true
		l.postponed = append(l.postponed, tieredLookup{p, epoch, timestamp, len(w.B)})
	default:
		result.at, result.code = l.findAtOnce(p, name, index, epoch, timestamp)
		if result.code == wire.None && l.replica >= 0 && timestamp == earliestOffset {
			result.code = l.describeStart(p.Log(), result.at.Offset, &tags)
		}
	}

	if !postponed {
		l.q.Stats.count(result.code)
	}
	result.write(w, v)
	if l.q.Flexible {
		w.Uvarint(uint32(tags.Len()))
		w.B = tags.AppendEach(w.B)
	}
}

// listed is the result for one partition, from version 1 on.
type listed struct {
	code wire.Code
	at   storage.TimestampOffset
}

func (r listed) write(w *wire.Writer, version int16) {
	at := r.at
	if r.code != wire.None {
		at = storage.TimestampOffset{Timestamp: -1, Offset: -1, LeaderEpoch: -1}
	}
	w.Int16(int16(r.code))
	w.Int64(at.Timestamp)
	w.Int64(at.Offset)
	if version >= 4 {
		w.Int32(at.LeaderEpoch)
	}
}

// describeStart adds what a follower needs to start its log at the leader's earliest offset.
func (l *listing) describeStart(log *storage.Log, start int64, tags *kmsg.Tags) wire.Code {
	if l.wantsProducers && l.b.allowsClusterQuietly(l.q, acl.ClusterAction) {
		snapshot, err := log.ProducersAt(start)
		if err != nil {
			return storage.Code(err)
		}
		tags.Set(wire.ProducersTag, snapshot)
	}
	if shared := log.SharedStart(); shared < start {
		tags.Set(wire.SharedStartTag, binary.BigEndian.AppendUint64(nil, uint64(shared)))
	}
	return wire.None
}

// supported reports whether a negative timestamp means something in this version.
func supported(timestamp int64, version int16) bool {
	switch timestamp {
	case latestOffset, earliestOffset:
		return true
	case maxTimestampOffset:
		return version >= 7
	case earliestLocal:
		return version >= 8
	case latestTiered:
		return version >= 9
	case pendingUpload:
		return version >= 11
	default:
		return timestamp >= 0
	}
}

// findAtOnce is find on the handler's goroutine.
func (l *listing) findAtOnce(p *replica.Partition, name []byte, index, epoch int32, timestamp int64) (storage.TimestampOffset, wire.Code) {
	ctx := context.Background()
	if p != nil && timestamp != latestOffset && l.b.Tier.Log(p) != nil {
		var cancel context.CancelFunc
		ctx, cancel = l.waitForStore()
		defer cancel()
	}
	return l.find(ctx, p, name, index, epoch, timestamp)
}

// find looks up one partition. It does not change the listing, so calls may be concurrent.
func (l *listing) find(ctx context.Context, p *replica.Partition, name []byte, index, epoch int32, timestamp int64) (storage.TimestampOffset, wire.Code) {
	none := storage.TimestampOffset{Timestamp: -1, Offset: -1, LeaderEpoch: -1}
	if !supported(timestamp, l.q.Version) {
		return none, wire.UnsupportedVersion
	}
	if p == nil {
		return none, l.b.Partitions.Missing(name, index)
	}
	log, code := p.Leading(epoch)
	if code != wire.None {
		return none, code
	}

	view, last := p.View(), log.EndOffset()
	if l.replica == consumerReplica {
		if last = p.HighWatermark(); l.isolation == readCommitted {
			last = p.LastStableOffset()
		}
	}

	// After an election the high watermark may be below an offset that the previous leader
	// returned. Return an error rather than go backwards (KIP-207).
	lagging := wire.None
	if l.replica == consumerReplica && view.InheritedEnd() > p.HighWatermark() {
		if lagging = wire.LeaderNotAvailable; l.q.Version >= 5 {
			lagging = wire.OffsetNotAvailable
		}
	}

	var at storage.TimestampOffset
	var found bool
	var err error
	tiered, byTime := l.b.Tier.Log(p), timestamp >= 0 || timestamp == maxTimestampOffset
	follows := l.replica != l.b.ID && slices.Contains(view.Replicas, l.replica) // a follower copies only the local log
	switch {
	case timestamp == latestOffset:
		return storage.TimestampOffset{Timestamp: -1, Offset: last, LeaderEpoch: view.LeaderEpoch}, lagging
	case tiered != nil && !follows && timestamp != earliestLocal:
		at, found, err = findTiered(ctx, tiered, timestamp)
	case timestamp == earliestOffset && l.replica == observingReplica && l.q.Version < 4:
		// Another broker's scrape asks this, which must not load an idle log. These versions need no leader epoch.
		stats, ok := log.Stats()
		if !ok {
			return none, wire.KafkaStorageError
		}
		return storage.TimestampOffset{Timestamp: -1, Offset: stats.StartOffset, LeaderEpoch: -1}, wire.None
	case timestamp == earliestOffset, timestamp == earliestLocal:
		start := log.StartOffset()
		if l.replica == consumerReplica && log.StartMayRise() { // a consumer that fetched from it would be reset
			return none, wire.LeaderNotAvailable
		}
		return storage.TimestampOffset{Timestamp: -1, Offset: start, LeaderEpoch: log.EpochForOffset(start)}, wire.None
	case timestamp == maxTimestampOffset:
		at, found, err = log.MaxTimestamp()
	case byTime:
		at, found, err = log.OffsetForTimestamp(timestamp)
	}

	switch {
	case err != nil:
		return none, storage.Code(err)
	case found && (!byTime || at.Offset < last):
		return at, wire.None
	case byTime:
		return none, lagging
	}
	return none, wire.None
}

// old handles version 0: the base offsets of the segments last written by the given
// time, newest first (UnifiedLog.legacyFetchOffsetsBefore).
func (l *listing) old(p *replica.Partition, name []byte, index int32, timestamp int64, most int32) {
	w := &l.q.W
	offsets, code := l.findOld(p, name, index, timestamp, int(max(most, 0)))
	w.Int16(l.q.Stats.count(code))
	w.Int32(int32(len(offsets)))
	for _, o := range offsets {
		w.Int64(o)
	}
}

func (l *listing) findOld(p *replica.Partition, name []byte, index int32, timestamp int64, most int) ([]int64, wire.Code) {
	if l.denied {
		return nil, wire.TopicAuthorizationFailed
	}
	if !supported(timestamp, l.q.Version) {
		return nil, wire.UnsupportedVersion
	}
	if p == nil {
		return nil, l.b.Partitions.Missing(name, index)
	}
	log, code := p.Leading(-1)
	if code != wire.None {
		return nil, code
	}

	end := log.EndOffset()
	segments, err := log.SegmentTimes()
	if err != nil {
		return nil, storage.Code(err)
	}

	if tiered := l.b.Tier.Log(p); tiered != nil && timestamp != latestOffset { // the remote records count as one segment
		ctx, cancel := l.waitForStore()
		defer cancel()
		start, _, err := findTiered(ctx, tiered, earliestOffset)
		if err != nil {
			return nil, wire.LeaderNotAvailable
		}
		if start.Offset < log.StartOffset() {
			segments = slices.Insert(segments, 0, storage.SegmentTime{Start: start.Offset})
		}
	}

	offsets := offsetsBefore(segments, end, timestamp, l.q.Received.UnixMilli(), most)
	if l.replica == consumerReplica {
		offsets = belowWatermark(offsets, p.HighWatermark())
	}
	return offsets, wire.None
}

// offsetsBefore returns at most that many segment starts, the newest first,
// from the last segment that was written by the given time. The end of the log
// counts as the start of one that is written now.
func offsetsBefore(segments []storage.SegmentTime, end, timestamp, now int64, most int) []int64 {
	if n := len(segments); n == 0 || end > segments[n-1].Start {
		segments = append(segments, storage.SegmentTime{Start: end, Modified: now})
	}
	from := len(segments) - 1
	switch timestamp {
	case latestOffset:
	case earliestOffset:
		from = 0
	default:
		for from >= 0 && segments[from].Modified > timestamp {
			from--
		}
	}
	newest := make([]int64, 0, min(most, from+1))
	for i := from; i >= 0 && len(newest) < most; i-- {
		newest = append(newest, segments[i].Start)
	}
	return newest
}

// belowWatermark replaces the offsets above the high watermark with it.
func belowWatermark(offsets []int64, hw int64) []int64 {
	i := 0
	for i < len(offsets) && offsets[i] > hw {
		i++
	}
	if i == 0 {
		return offsets
	}
	return append([]int64{hw}, offsets[i:]...)
}

package api

import (
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/coldread"
	"barnabas/internal/storage"
	"barnabas/internal/sys/admission"
)

var _ = register(API{
	Key: 1, Name: "Fetch", Min: 0, Max: 18, Reuse: true, Expansion: 8,
	Versions: []string{
		"format v0",
		"throttle time",
		"format v1",
		"response size limit; the first batch is always complete",
		"format v2; isolation level, last stable offset, aborted transactions",
		"log start offset",
		"KAFKA_STORAGE_ERROR may be returned",
		"sessions (KIP-227)",
		"throttling starts after the response (KIP-219)",
		"leader epochs of the client (KIP-320)",
		"zstd (KIP-110)",
		"the client's rack, preferred read replica (KIP-392)",
		"flexible encoding; last fetched epoch, diverging epoch (KIP-595)",
		"topic ids (KIP-516)",
		"OFFSET_MOVED_TO_TIERED_STORAGE may be returned to followers",
		"the follower's state as a tagged field (KIP-903)",
		"current leader and its address (KIP-951)",
		"the follower's directory id (KIP-853)",
		"the high watermark of a KRaft follower, which is ignored (KIP-1166)",
	},
	Access: needs(acl.Read, acl.Topic).note("consumers").and(acl.ClusterAction, acl.Cluster).note("followers"),
	Handle: handleFetch,
})

const (
	fullFetch     = 0  // session epoch: all partitions are named
	endSession    = -1 // session epoch: as 0, and the session ends
	readCommitted = 1
)

// fetching is one Fetch request in progress.
type fetching struct {
	b *Broker
	q *Request

	replica     int32 // -1: a consumer
	repairer    int32 // see wire.RepairTag; -1 without it
	brokerEpoch int64 // of the replica; -1 if not sent
	maxWait     time.Duration
	minBytes    int
	maxBytes    int
	isolation   int8
	uncommitted bool   // see wire.UncommittedTag
	rack        string // a consumer's, where there is a replica selector
	sessionID   int32
	epoch       int32
	incremental bool
	mode        wire.FetchMode // see fetch_pipeline.go
	overQuota   bool           // the response must be empty

	set     *fetchSet     // the partitions to read: the session's, or own
	session *fetchSession // nil: none
	own     fetchSet      // for a request without a session
	results []fetched
	bytes   int       // of records found
	urgent  bool      // some result is: respond at once
	code    wire.Code // the top-level error

	downloading bool // some partition waits for remote records
	cold        coldread.Pass
	exhaustedBy *fetchPartition // whose read has used up the budget of cold; nil: none

	body wire.Reader // of a session's request, while it is queued
	wait fetchWait
}

// fetchPartition is a partition that a client fetches.
type fetchPartition struct {
	sub   replica.Subscription
	set   *fetchSet
	at    int // index in set.list
	topic string
	id    wire.UUID
	index int32

	offset      int64
	maxBytes    int
	leaderEpoch int32
	fetchEpoch  int32 // last fetched epoch; -1 if not sent
	logStart    int64 // a follower's
	next        int64 // where the last pipelined response ended, or noCursor

	part    *replica.Partition // nil: not found yet
	allowed bool               // authorized under set.access
	dirty   bool               // guarded by set.mu: in set.mu.dirty

	reported bool // part has learned the follower's position since a plain request listed it

	// The values last sent to the session's client; -1 before the first response.
	hw, lso, start int64
	told           bool
	toldAhead      bool // by a pipelined response
}

// fetched is the result for one partition.
type fetched struct {
	of             *fetchPartition
	code           wire.Code
	hw, lso, start int64
	from, next     int64 // of a follower's slice; next only if it is pipelined
	bound          int64 // the offset up to which this client may read
	slice          storage.Slice
	converted      *Conversion     // sent instead of slice, if set
	disk           *admission.Gate // bounds the reads of slice
	aborted        []storage.AbortedTxn
	withAborted    bool
	remote         bool // the offset is below the local start of a tiered log
	postponed      bool // the broker returns none of its records yet; see fetch_old.go
	diverging      storage.EpochEnd
	preferred      int32 // the replica that the consumer is sent to; -1: none
}

func newFetched(p *fetchPartition) fetched {
	return fetched{of: p, hw: -1, lso: -1, start: -1, diverging: storage.EpochEnd{Epoch: -1, EndOffset: -1}, preferred: -1}
}

func (d *fetched) size() int {
	if d.converted != nil {
		return d.converted.size
	}
	return d.slice.Len
}

// release drops the records.
func (d *fetched) release() {
	d.converted.release()
	d.slice.Release()
	d.converted, d.slice = nil, storage.Slice{Spared: d.slice.Spared}
}

var fetchings = sync.Pool{New: func() any { return new(fetching) }}

// handleFetch responds with the records after the client's offsets, once there are
// min_bytes of them (KafkaApis.handleFetchRequest and ReplicaManager.fetchMessages).
func handleFetch(b *Broker, q *Request) {
	f := fetchings.Get().(*fetching)
	f.b, f.q = b, q
	r := wire.NewReader(q.Body)
	if !f.readHead(&r) || !f.wellFormed(r) {
		f.recycle()
		q.malformed()
		return
	}
	f.begin(r)
}

// readHead reads what comes before the partitions.
func (f *fetching) readHead(r *wire.Reader) bool {
	v := f.q.Version
	f.replica, f.brokerEpoch, f.maxBytes, f.sessionID, f.epoch = -1, -1, 1<<31-1, 0, endSession
	f.repairer = -1
	if v <= 14 {
		f.replica = r.Int32()
	}
	f.maxWait = time.Duration(r.Int32()) * time.Millisecond
	f.minBytes = int(r.Int32())
	if v >= 3 {
		f.maxBytes = int(r.Int32())
	}
	if v >= 4 {
		f.isolation = r.Int8()
	}
	if v >= 7 {
		f.sessionID, f.epoch = r.Int32(), r.Int32()
	}
	return r.Err() == nil
}

// wellFormed validates the rest of the body before anything is done, and reads the
// rack and the tagged fields at its end.
func (f *fetching) wellFormed(r wire.Reader) bool {
	v, flexible := f.q.Version, f.q.Flexible
	each := 16 // bytes of a partition in the oldest version
	for topics := r.Array(flexible, 3); topics > 0 && r.Err() == nil; topics-- {
		f.readTopic(&r)
		for parts := r.Array(flexible, each); parts > 0 && r.Err() == nil; parts-- {
			var p fetchPartition
			f.readPartition(&r, &p)
		}
		r.Tags(flexible)
	}

	if v >= 7 {
		for topics := r.Array(flexible, 3); topics > 0 && r.Err() == nil; topics-- {
			f.readTopic(&r)
			r.Take(4 * r.Array(flexible, 4))
			r.Tags(flexible)
		}
	}

	if v >= 11 {
		if rack := r.String(flexible); f.b.RackAware {
			f.rack = string(rack)
		}
	}

	if flexible {
		r.EachTag(func(tag uint32, value []byte) {
			if tag == 0 && len(value) > wire.MaxString { // the cluster id, which only KRaft uses
				id := wire.NewReader(value)
				if id.NullableString(true); id.Err() != nil {
					r.Fail()
				}
			}
			if tag == 1 && v >= 15 {
				state := wire.NewReader(value)
				f.replica, f.brokerEpoch = state.Int32(), state.Int64()
			}
			if tag == wire.UncommittedTag && f.replica == replica.RepairReplicaID {
				f.uncommitted = f.b.allowsClusterQuietly(f.q, acl.ClusterAction)
			}
			if tag == wire.RepairTag && len(value) == 4 {
				id := wire.NewReader(value)
				f.repairer = id.Int32()
			}
			if tag == wire.PipelineTag && len(value) == 1 {
				f.mode = wire.FetchMode(value[0])
			}
		})
	}
	return r.Err() == nil
}

// readTopic reads a topic's name, or its id from version 13 on.
func (f *fetching) readTopic(r *wire.Reader) (name []byte, id wire.UUID) {
	if f.q.Version >= 13 {
		return nil, r.UUID()
	}
	return r.String(f.q.Flexible), id
}

func (f *fetching) readPartition(r *wire.Reader, p *fetchPartition) {
	v := f.q.Version
	p.index, p.leaderEpoch, p.fetchEpoch = r.Int32(), -1, -1
	if v >= 9 {
		p.leaderEpoch = r.Int32()
	}
	p.offset = r.Int64()
	if v >= 12 {
		p.fetchEpoch = r.Int32()
	}
	if v >= 5 {
		p.logStart = r.Int64()
	}
	p.maxBytes = int(r.Int32())
	r.Tags(f.q.Flexible)
}

// begin resolves the session, if any, and the partitions, then starts the fetch.
func (f *fetching) begin(r wire.Reader) {
	limit := f.b.Config.Load().Int("fetch.max.bytes")
	f.maxBytes = min(f.maxBytes, limit)
	f.applyQuota()
	f.minBytes = min(f.minBytes, f.maxBytes)
	f.incremental = f.epoch != fullFetch && f.epoch != endSession
	if f.mode != wire.FetchUntagged && (!f.fromFollower() || f.mode.Pipelined() && !f.incremental) {
		f.mode = wire.FetchUntagged
	}
	if f.incremental {
		f.enterSession(r)
		return
	}
	if f.sessionID != 0 {
		f.b.Fetches.End(f.sessionID)
		f.sessionID = 0
	}
	f.set = &f.own
	f.readAll(&r, &f.own)
	if f.epoch == fullFetch && !f.overQuota {
		f.createSession()
	}
	f.tryComplete()
}

// readAll reads the partitions into a new set.
func (f *fetching) readAll(r *wire.Reader, set *fetchSet) {
	flexible := f.q.Flexible
	for range r.Array(flexible, 3) {
		name, id := f.readTopic(r)
		t, topic := f.findTopic(name, id)
		for range r.Array(flexible, 16) {
			p := set.add()
			p.topic, p.id = topic, id
			f.readPartition(r, p)
			p.sub.Follower = f.replica >= 0
			if t != nil {
				p.part = t.Partition(p.index)
			}
		}
		r.Tags(flexible)
	}
}

// findTopic returns the topic here, if any, and its name: "" for an unknown id.
func (f *fetching) findTopic(name []byte, id wire.UUID) (*replica.Topic, string) {
	var t *replica.Topic
	if f.q.Version < 13 {
		if t = f.b.Replicas.Topic(name); t == nil {
			return nil, string(name)
		}
		return t, t.Name
	}
	if t = f.b.Replicas.TopicByID(id); t != nil {
		return t, t.Name
	}
	if m := f.b.Metadata.TopicByID(id); m != nil {
		return nil, m.Name
	}
	return nil, ""
}

// tryComplete reads and responds, or parks the request.
func (f *fetching) tryComplete() {
	if f.overQuota {
		f.respond()
		return
	}
	f.read()
	f.countRequest()
	if f.enough() {
		f.respond()
		return
	}
	f.park()
}

// enough reports whether the response can be sent now.
func (f *fetching) enough() bool {
	if f.awaitsDownload() {
		return false
	}

	satisfied := (f.bytes >= f.minBytes || f.maxWait <= 0) && (f.bytes > 0 || !f.downloading)
	return satisfied || f.urgent || f.code != wire.None || f.set.empty()
}

// respond writes the response and ends the request.
func (f *fetching) respond() {
	q := f.q
	f.countThrottled()
	f.chargeResponse()
	f.encode()
	f.own.unsubscribe()
	if f.session != nil {
		f.session.recordSent(f.results, f.mode.Pipelined())
		f.session.leave()
	}
	f.wait.stop()
	f.recycle()
	q.Done()
}

// reject responds with a top-level error.
func (f *fetching) reject(code wire.Code) {
	f.code, f.sessionID = code, 0
	q := f.q
	f.encode()
	f.wait.stop()
	f.recycle()
	q.Done()
}

// keptResults bounds the results that a request leaves for reuse.
const keptResults = 256

// recycle returns f to the pool; q owns its slices by now. A request that has waited
// is left to the garbage collector, since a late timer may still hold it; only the
// memory of its results is reused.
func (f *fetching) recycle() {
	clear(f.results)
	results := f.results[:0]
	if f.results = nil; cap(results) > keptResults {
		results = nil
	}
	if f.wait.parked || f.wait.queued {
		fetchings.Put(&fetching{results: results})
		return
	}
	own := f.own.memory()
	*f = fetching{results: results}
	f.own.list, f.own.free = own.list, own.free
	fetchings.Put(f)
}

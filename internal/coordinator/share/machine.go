package share

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
)

// Kind is an operation on a share partition's state, numbered as its API.
type Kind int16

// The operations.
const (
	Initialize Kind = 83 + iota // sets StateEpoch and Start, and forgets all ranges
	Read                        // by the leader of LeaderEpoch
	Write
	Delete    // unless StateEpoch is set and the stored one is later
	Summarize // Read without ranges and without fencing
)

// Op is a request for one share partition.
type Op struct {
	Kind Kind
	Key  delivery.Key
	delivery.Stored
	// Replaces is a stored leader epoch that does not fence this Read (invariant 7).
	Replaces int32
}

// Result is the response to an Op. Its ranges must not be modified.
type Result struct {
	Code         wire.Code
	Message      string
	Rewound      int64        // offsets that a Read has dropped from the state
	BehindFailed BehindFailed // of a Summarize
	delivery.Stored
}

// Missing reports whether a Summarize has found that the partition has no state.
func (r Result) Missing() bool { return r.Code == wire.None && r.StateEpoch == 0 && r.Start < 0 }

// Prune is the command to delete the partition's records below an offset.
type Prune struct{ Below int64 }

const (
	// maxRanges keeps a snapshot below the default max.message.bytes. A leader needs four
	// for each record of its lock limit, which is at most 10,000.
	maxRanges = 48_000
	// pruneAfter bounds the bytes of updates that a load replays.
	pruneAfter = 32 << 20
	// keptEpochs bounds the leader epochs that are stored with a state.
	keptEpochs = 16
)

var pruneTimer coordinator.Timer

// Machine is the share partitions of one partition of __share_group_state.
type Machine struct {
	interval   time.Duration
	partitions map[delivery.Key]*stored
	next       int64 // the position after the last record
	pruned     int64 // next, after the last snapshots
	updated    int   // bytes of updates since then
}

// New returns an empty Machine that prunes its log at this interval.
func New(interval time.Duration) *Machine {
	return &Machine{interval: interval, partitions: map[delivery.Key]*stored{}}
}

// Replay applies a record.
func (m *Machine) Replay(e coordinator.Entry) error {
	m.next = e.Position + 1
	kind, k, err := decodeKey(e.Key)
	if err != nil {
		return err
	}

	if e.Value == nil {
		delete(m.partitions, k)
		return nil
	}
	v, err := decodeValue(kind, e.Value)
	if err != nil {
		return err
	}

	s := m.partitions[k]
	switch {
	case kind == snapshotKey:
		s = &v
		m.partitions[k] = s
	case s == nil:
		return nil // its snapshot was pruned, so a later one follows
	default:
		m.updated += len(e.Key) + len(e.Value)
		if v.LeaderEpoch > s.LeaderEpoch {
			s.Epochs = v.Epochs // also if it has none: the earlier ones may not cover its records
		}
		s.LeaderEpoch, s.Start = max(s.LeaderEpoch, v.LeaderEpoch), max(s.Start, v.Start)
		s.Ranges = merge(s.Ranges, v.Ranges, s.Start)
	}
	s.Complete = countFinished(s.Ranges)
	return nil
}

// End does nothing: the topic has no transactional writes.
func (m *Machine) End(coordinator.Marker, int64) {}

// Loaded starts the periodic pruning.
func (m *Machine) Loaded(now time.Time, out *coordinator.Effects) {
	out.Set(pruneTimer, now.Add(m.interval))
}

// Expired replaces the log by snapshots, if it has grown (invariant 4).
func (m *Machine) Expired(_ coordinator.Timer, now time.Time, out *coordinator.Effects) {
	out.Set(pruneTimer, now.Add(m.interval))
	if m.next == m.pruned {
		return
	}
	for _, k := range slices.SortedFunc(maps.Keys(m.partitions), compareKeys) {
		s := *m.partitions[k]
		s.snapshots++
		out.Append(encodeKey(snapshotKey, k), encodeValue(snapshotKey, &s, now.UnixMilli()))
	}
	out.Perform(Prune{m.next})
	m.pruned, m.updated = m.next+int64(len(m.partitions)), 0
}

func compareKeys(a, b delivery.Key) int {
	return cmp.Or(cmp.Compare(a.Group, b.Group), slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

// Apply handles an operation. The response is a Result.
func (m *Machine) Apply(op *Op, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	out.Reply(from, m.apply(op, now, out))
	if m.updated > pruneAfter {
		out.Set(pruneTimer, now)
	}
}

func (m *Machine) apply(op *Op, now time.Time, out *coordinator.Effects) Result {
	s := m.partitions[op.Key]
	switch {
	case op.Key.Partition < 0:
		return Result{Code: wire.InvalidRequest, Message: "The partition id cannot be a negative number."}
	case op.Key.Group == "":
		return Result{Code: wire.InvalidRequest, Message: "The group id is empty."}
	case op.Kind == Initialize:
		return initialize(op, s, now, out)
	case op.Kind == Delete && s != nil && op.StateEpoch > 0 && op.StateEpoch < s.StateEpoch: // invariant 5
		return Result{Code: wire.FencedStateEpoch}
	case op.Kind == Delete:
		if s != nil {
			out.Append(encodeKey(snapshotKey, op.Key), nil)
		}
		return Result{}
	case op.Kind == Summarize && s == nil:
		return Result{Start: -1, Complete: -1}
	case op.Kind == Summarize:
		summary := delivery.Stored{StateEpoch: s.StateEpoch, LeaderEpoch: max(0, s.LeaderEpoch), Start: s.Start, Complete: s.Complete}
		return Result{Stored: summary, BehindFailed: s.behindFailed()}
	case s == nil:
		return Result{Code: wire.InvalidRequest, Message: "The share partition is not initialized."}
	case op.LeaderEpoch < 0:
		return Result{Code: wire.InvalidRequest, Message: "The leader epoch cannot be a negative number."}
	case op.LeaderEpoch < s.LeaderEpoch && op.Replaces != s.LeaderEpoch:
		return Result{Code: wire.FencedLeaderEpoch}
	case op.Kind == Write:
		return write(op, s, now, out)
	}
	return read(op, s, now, out)
}

func read(op *Op, s *stored, now time.Time, out *coordinator.Effects) Result {
	if op.LeaderEpoch == s.LeaderEpoch {
		return Result{Stored: s.Stored}
	}
	end := s.Start
	if n := len(s.Ranges); n > 0 {
		end = s.Ranges[n-1].Last + 1
	}
	at := min(s.divergence(op), end)
	if at == end && op.LeaderEpoch > s.LeaderEpoch { // only a snapshot can lower the epoch
		change := delivery.Stored{LeaderEpoch: op.LeaderEpoch, Start: s.Start, Complete: s.Complete, Epochs: op.Epochs}
		update(op.Key, s, change, now, out)
		return Result{Stored: s.Stored}
	}
	rewound := *s // invariant 6
	rewound.LeaderEpoch, rewound.Epochs = op.LeaderEpoch, newest(op.Epochs)
	rewound.Start, rewound.Ranges = min(s.Start, at), below(s.Ranges, at)
	rewound.Complete, rewound.snapshots = countFinished(rewound.Ranges), s.snapshots+1
	out.Append(encodeKey(snapshotKey, op.Key), encodeValue(snapshotKey, &rewound, now.UnixMilli()))
	return Result{Stored: rewound.Stored, Rewound: end - at}
}

// divergence returns the offset from which s does not describe the log of a new leader.
func (s *stored) divergence(leader *Op) int64 {
	switch {
	case len(leader.Epochs) == 0 || s.LeaderEpoch < 0: // no leader has used a start offset that an operator set
		return math.MaxInt64
	case len(s.Epochs) == 0: // only the records of the leader's own epoch are known to be new
		if own := leader.Epochs[len(leader.Epochs)-1]; own.Epoch >= leader.LeaderEpoch {
			return own.Start
		}
		return math.MaxInt64
	}
	return s.Epochs.Divergence(leader.Epochs)
}

func newest(e delivery.Epochs) delivery.Epochs { return e[max(0, len(e)-keptEpochs):] }

func initialize(op *Op, s *stored, now time.Time, out *coordinator.Effects) Result {
	switch {
	case op.StateEpoch < 0:
		return Result{Code: wire.InvalidRequest, Message: "The state epoch cannot be a negative number."}
	case s != nil && op.StateEpoch < s.StateEpoch:
		return Result{Code: wire.FencedStateEpoch}
	case s != nil && op.StateEpoch == s.StateEpoch: // invariant 3
		return Result{}
	}
	fresh := stored{StateEpoch: op.StateEpoch, LeaderEpoch: -1, Start: max(-1, op.Start), created: now.UnixMilli()}
	out.Append(encodeKey(snapshotKey, op.Key), encodeValue(snapshotKey, &fresh, now.UnixMilli()))
	return Result{}
}

func write(op *Op, s *stored, now time.Time, out *coordinator.Effects) Result {
	switch {
	case op.StateEpoch != s.StateEpoch || s.LeaderEpoch < 0: // invariant 2
		return Result{Code: wire.FencedStateEpoch}
	case !wellFormed(op.Ranges):
		return Result{Code: wire.InvalidRequest, Message: "The state batches must be in order, disjoint and of known states."}
	case len(op.Ranges) > maxRanges || len(s.Ranges)+2*len(op.Ranges) > maxRanges && len(merge(s.Ranges, op.Ranges, max(s.Start, op.Start))) > maxRanges:
		return Result{Code: wire.InvalidRequest, Message: "The share partition has too many state batches."}
	}
	// Even if it changes nothing: it may repeat a write that was applied but not committed.
	update(op.Key, s, op.Stored, now, out)
	return Result{}
}

func update(k delivery.Key, s *stored, change delivery.Stored, now time.Time, out *coordinator.Effects) {
	change.Epochs = newest(change.Epochs)
	out.Append(encodeKey(updateKey, k), encodeValue(updateKey, &stored{Stored: change, snapshots: s.snapshots}, now.UnixMilli()))
}

// Position is how far a group has come in a partition.
type Position struct {
	Key      delivery.Key
	Start    int64
	Complete int32
	// HasLetters means that some records wait for their dead letters.
	HasLetters bool
}

// Lag returns the unfinished records, given the partition's high watermark. As in Kafka, it
// is negative if the group is beyond the end of the log.
func (p Position) Lag(end int64) int64 { return end - p.Start - int64(max(0, p.Complete)) }

// Positions returns those of the share partitions that have a start offset, in no order.
func (m *Machine) Positions() []Position {
	all := make([]Position, 0, len(m.partitions))
	for k, s := range m.partitions {
		if s.Start >= 0 {
			all = append(all, Position{k, s.Start, s.Complete, s.hasLetters()})
		}
	}
	return all
}

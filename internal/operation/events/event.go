package events

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
)

// The kinds of a node's events that take the place of its records. Every other kind is one of
// package eventreq, or the code of a problem.
const (
	FirstStart  = "first-start" // the node has no earlier history
	Restarted   = "restarted"   // after a clean stop
	Crashed     = "crashed"     // and has started again
	Unreachable = "unreachable" // it has not recorded why, or not yet
	DiskFault   = "disk-fault"
)

// The codes of problems that have a sentence of their own, or a part in a node's fault.
const (
	brokerDown        = "broker-down"
	diskFull          = "disk-full"
	diskAboveLimit    = "disk-above-limit"
	dirOffline        = "log-dir-offline"
	noController      = "no-controller"
	partitionOffline  = "partition-offline"
	quorumUnavailable = "quorum-unavailable"
	underMinISR       = "partition-under-min-isr"
	underReplicated   = "partition-under-replicated"
)

// Event is one thing that happened. Its times are in Unix milliseconds.
// Its JSON is documented in docs/reference/events.md, and may only gain fields.
type Event struct {
	Time    int64 `json:"time"`
	Until   int64 `json:"until,omitempty"`   // 0 if it did not last
	Ongoing bool  `json:"ongoing,omitempty"` // it lasts now
	// Open means that its end was not recorded, so it lasted at least until Until.
	Open bool `json:"open,omitempty"`

	Kind     string           `json:"kind"`
	Resource problem.Resource `json:"resource"`
	Topics   []string         `json:"topics,omitempty"` // those that it concerns besides Resource
	// Text is the sentence, without the time and without a period.
	Text string `json:"text"`
	// Detail is in the broker's words, such as the cause of a problem.
	Detail string `json:"detail,omitempty"`
	Count  int64  `json:"count,omitempty"`

	User    string `json:"user,omitempty"`
	Client  string `json:"client_id,omitempty"`
	Address string `json:"address,omitempty"`

	Action  string           `json:"action,omitempty"`  // of a change, as in the audit log
	Outcome string           `json:"outcome,omitempty"` // of a change that did not simply succeed
	Values  []eventreq.Value `json:"values,omitempty"`
	Offsets []Offset         `json:"offsets,omitempty"`
	Routine bool             `json:"routine,omitempty"`

	// Effects are what is folded under it.
	Effects    []Event `json:"effects,omitempty"`
	RecordedBy []int32 `json:"recorded_by,omitempty"`

	// sources are the records behind it, without those of its Effects.
	sources []recordID
	// beganAfter marks a crash that no other broker saw. Time is then the last sign of life.
	beganAfter bool
	// peak is the highest rate of a jump.
	peak int64
	// isRepeated marks a line of Condense that stands for several events of its resource.
	isRepeated bool
}

// Offset is a group's committed offset that a change has replaced or deleted.
type Offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Old       *int64 `json:"old"` // nil if there was none, or if it is unknown
	New       *int64 `json:"new"` // nil if it was deleted
}

// record is one broker's version of an event.
type record struct {
	eventreq.Event
	id       recordID
	position int // in its response, which orders the changes of one millisecond
	// isFirstStart marks the start with which its broker's history begins.
	isFirstStart bool
	peak         int64 // of a jump
}

// recordID is the same in each response that has the record, also as a lasting one grows.
type recordID struct {
	node       int32
	time       int64
	kind       string
	resource   problem.Resource
	details    string
	occurrence int // tells apart equal changes within one millisecond
}

// recordsOf returns the records of one response.
func recordsOf(part eventreq.Response) []record {
	records := make([]record, len(part.Events))
	seen := map[recordID]int{}
	for i, e := range part.Events {
		details := append([]string{e.User, e.Address}, e.Topics...)
		switch e.Kind {
		case eventreq.Change:
			details = append(details, e.Text, e.Client, e.Outcome)
		case eventreq.Skipped:
			details = append(details, e.Client)
		}
		id := recordID{node: e.Node, time: e.Time, kind: e.Kind, resource: e.Resource, details: strings.Join(details, "\x00")}
		seen[id]++
		id.occurrence = seen[id]

		isFirstStart := e.Kind == eventreq.Started && e.LastSeen == 0 && e.Time <= part.Begins+checkSkew
		records[i] = record{Event: e, id: id, position: i, isFirstStart: isFirstStart}
	}
	return records
}

// event returns the record as an Event without a sentence.
func (r record) event() Event {
	e := Event{
		Time: r.Time, Until: r.Until, Ongoing: r.Ongoing, Open: r.Open && !r.Ongoing,
		Kind: r.Kind, Resource: r.Resource, Topics: r.Topics, Detail: r.Text, Count: r.Count,
		User: r.User, Client: r.Client, Address: r.Address, Outcome: r.Outcome, Values: r.Values, Routine: r.Routine,
		sources: []recordID{r.id}, peak: r.peak,
	}
	if r.Kind != eventreq.WriteJump {
		e.RecordedBy = []int32{r.Node}
	}
	if r.Kind == eventreq.Change {
		e.Action, e.Detail = r.Text, ""
	}
	if r.Resource.Kind == problem.KindGroup {
		e.Offsets = offsetsIn(r.Values)
	}
	return e
}

// offsetsIn returns the values that are named offset.TOPIC-PARTITION.
func offsetsIn(values []eventreq.Value) (offsets []Offset) {
	number := func(text string) *int64 {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
			return &n
		}
		return nil
	}
	for _, v := range values {
		name, isOffset := strings.CutPrefix(v.Name, "offset.")
		topic, index, _ := strings.CutLast(name, "-")
		if partition, err := strconv.ParseInt(index, 10, 32); isOffset && err == nil {
			offsets = append(offsets, Offset{Topic: topic, Partition: int32(partition), Old: number(v.Old), New: number(v.New)})
		}
	}

	// A request has its partitions in any order.
	slices.SortFunc(offsets, func(a, b Offset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return offsets
}

// end returns Until, or Time for an event that did not last.
func (e *Event) end() int64 { return max(e.Time, e.Until) }

func (e *Event) duration() time.Duration { return time.Duration(e.end()-e.Time) * time.Millisecond }

// IsLoss reports whether records were deleted before a group or a consumer had read them.
func (e *Event) IsLoss() bool { return e.Kind == eventreq.Deleted || e.Kind == eventreq.Skipped }

// isProblem reports whether the event is a problem of barnabas status that has no sentence of its own.
func (e *Event) isProblem() bool { return sentences[e.Kind] == nil }

// Clock returns a time of an event as a list shows it, in the local time zone.
func Clock(ms int64) string { return time.UnixMilli(ms).Format("Jan _2 15:04:05") }

// Line returns the time and the sentence.
func (e *Event) Line() string { return Clock(e.Time) + "  " + e.Text }

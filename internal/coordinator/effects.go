package coordinator

import (
	"time"

	"barnabas/internal/protocol/wire"
)

// A Caller receives the result of one request. Exactly one of its methods is called,
// once, from any goroutine. They must be quick and must not block.
type Caller interface {
	// Respond delivers the machine's response.
	Respond(response any)
	// Fail delivers an error instead: COORDINATOR_LOAD_IN_PROGRESS,
	// COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR, the error of the append (see Code), or
	// REQUEST_TIMED_OUT if the records were appended but not replicated in time.
	Fail(code wire.Code)
}

// Timer identifies a deadline. A machine has at most one timer with each value.
type Timer struct {
	Kind uint8
	A, B string
}

// Record is a record of an internal topic. A nil Value deletes the key.
type Record struct{ Key, Value []byte }

// Producer makes the records of an event part of a producer's transaction.
type Producer struct {
	ID    int64
	Epoch int16
}

// Marker is the end of a producer's transaction in this partition.
type Marker struct {
	Producer
	Commit           bool
	CoordinatorEpoch int32
	// Bumped means that the epoch is above that of the transaction's records (KIP-1228).
	// It is not stored in the log.
	Bumped bool
}

// Entry is a record as it is replayed.
type Entry struct {
	// Position grows from record to record of the partition. It is the offset
	// when the partition is loaded.
	Position int64
	Time     int64 // ms since 1970
	Record
	Transactional bool
	Producer      Producer // if Transactional
}

// Reply is a response or a command that has yet to be delivered.
type Reply struct {
	To       Caller // nil: Response is a command
	Response any
	Now      bool // does not wait for earlier records to be committed
}

// TimerChange sets a timer, or stops it when At is zero.
type TimerChange struct {
	Timer
	At time.Time
}

// Effects are the outputs of one event. Their owner reuses them for the next event.
// Transactional records, a marker and plain records never come from the same event.
type Effects struct {
	Records  []Record
	Producer *Producer // the records belong to a transaction
	Verified int64     // storage.AppendRequest's, of a transaction's records
	Marker   *Marker   // a control record
	Replies  []Reply
	Timers   []TimerChange
	Lines    []Line
}

// Line is a line for the broker's log.
type Line struct {
	Message string
	Args    []any // keys and values
}

// maxLoggedString bounds a logged string: clients choose ids of any length.
const maxLoggedString = 256

// Log adds a line for the broker's log. The message and the "reason" attribute are
// constants, and the first attribute names the subject (see package logburst).
func (e *Effects) Log(message string, args ...any) {
	for i, arg := range args {
		if s, ok := arg.(string); ok && len(s) > maxLoggedString {
			args[i] = s[:maxLoggedString] + "..."
		}
	}
	e.Lines = append(e.Lines, Line{message, args})
}

// Append adds a record.
func (e *Effects) Append(key, value []byte) {
	e.Records = append(e.Records, Record{key, value})
}

// Reply responds once all of the machine's records so far are committed.
func (e *Effects) Reply(to Caller, response any) {
	e.Replies = append(e.Replies, Reply{To: to, Response: response})
}

// ReplyNow responds at once. The response must not depend on uncommitted records.
func (e *Effects) ReplyNow(to Caller, response any) {
	e.Replies = append(e.Replies, Reply{To: to, Response: response, Now: true})
}

// Perform passes a command to Options.Perform once all of the machine's records so far
// are committed. If that fails, the command is dropped with the machine.
func (e *Effects) Perform(command any) {
	e.Replies = append(e.Replies, Reply{Response: command})
}

// Set sets a timer, in place of one of the same name.
func (e *Effects) Set(t Timer, at time.Time) {
	e.Timers = append(e.Timers, TimerChange{t, at})
}

// Stop stops a timer, if it is set.
func (e *Effects) Stop(t Timer) { e.Timers = append(e.Timers, TimerChange{Timer: t}) }

// Reset empties e and keeps its memory.
func (e *Effects) Reset() {
	clear(e.Records)
	clear(e.Replies)
	clear(e.Timers)
	*e = Effects{Records: e.Records[:0], Replies: e.Replies[:0], Timers: e.Timers[:0]}
}

// Machine is a coordinator's state machine for one partition. It has no I/O, clock,
// lock or goroutine. Only one method runs at a time.
type Machine interface {
	// Replay applies a record, when it is generated or when the partition is loaded. An
	// error means that the record is unknown or malformed; it is skipped.
	Replay(e Entry) error
	// End applies a marker.
	End(m Marker, position int64)
	// Loaded is called when all records of the partition have been replayed.
	Loaded(now time.Time, out *Effects)
	// Expired is called when a timer expires.
	Expired(t Timer, now time.Time, out *Effects)
}

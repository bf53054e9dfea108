package core

import (
	"fmt"
	"log/slog"
	"strings"
	"time"

	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Effect is an action for the caller of Step to perform, in the order given.
type Effect interface {
	fmt.Stringer
	effect()
}

// Tag matches a set of reads or writes with its results.
type Tag uint64

// ReadKind is what a Read asks for.
type ReadKind int8

// The kinds of reads.
const (
	ReadData ReadKind = iota
	ReadChildren
	ReadExists
)

// Read is one ZooKeeper read. Watch sets the one-shot watch of that operation.
type Read struct {
	Kind  ReadKind
	Path  string
	Watch bool
	Small bool // of ReadData without a watch: many such znodes fit into one response
}

// Reads are independent reads, to be pipelined. They complete with one ReadsDone.
type Reads struct {
	Tag Tag
	Ops []Read
}

// OpKind is what an Op does.
type OpKind int8

// The kinds of writes.
const (
	OpCreate OpKind = iota // a persistent node
	OpSet
	OpDelete
)

// Op is one write. Version is the expected data version, -1 for any; for
// OpCreate it has no meaning.
type Op struct {
	Kind    OpKind
	Path    string
	Data    []byte
	Version int32
}

// Unit is an atomic group of writes.
type Unit []Op

// Writes are applied in order, in transactions of as many units as fit, each with the
// check of /controller_epoch. A failed unit must not block the others. They complete
// with one WritesDone.
type Writes struct {
	Tag   Tag
	Units []Unit
}

// Connect opens a request channel to a broker, until Disconnect.
type Connect struct {
	Broker    int32
	Epoch     int64
	Endpoints []znode.Endpoint
}

// Disconnect closes the request channel to a broker and drops its queued requests.
type Disconnect struct{ Broker int32 }

// Send queues a LeaderAndISRRequest, UpdateMetadataRequest or StopReplicaRequest for a
// broker. Except for UpdateMetadata, it completes with one BrokerResponse if the broker responds.
type Send struct {
	Broker  int32
	Request kmsg.Request
}

// Reply is the result of a Call.
type Reply struct {
	Call   uint64
	Result any
}

// Log is a line for the operator.
type Log struct {
	Level slog.Level
	Text  string
	Attrs []any // alternating keys and values
	// Cause is set for a routine change of one partition. The operator gets one line for all that
	// have the same Text and Cause.
	Cause string
}

// Alarm requests a Tick at the given time, replacing any earlier alarm.
type Alarm struct{ At time.Time }

// Timer asks for an event after a delay, unless the term ends first.
type Timer struct {
	After time.Duration
	Event Event
}

// Resign ends the term. The machine is empty afterwards; pending Calls have received
// nil results.
type Resign struct{ Reason string }

func (Reads) effect()      {}
func (Writes) effect()     {}
func (Connect) effect()    {}
func (Disconnect) effect() {}
func (Send) effect()       {}
func (Reply) effect()      {}
func (Log) effect()        {}
func (Timer) effect()      {}
func (Alarm) effect()      {}
func (Resign) effect()     {}

// String returns a short form of r, as in traces.
func (r Read) String() string {
	s := [...]string{"data ", "children ", "exists "}[r.Kind] + r.Path
	if r.Watch {
		s += " watch"
	}
	return s
}

func (r Reads) String() string {
	var b strings.Builder
	b.WriteString("read")
	for _, op := range r.Ops {
		b.WriteString("\n  " + op.String())
	}
	return b.String()
}

// String returns a short form of o, as in traces.
func (o Op) String() string {
	switch o.Kind {
	case OpCreate:
		return strings.TrimSpace(fmt.Sprintf("create %s %s", o.Path, o.Data))
	case OpSet:
		return fmt.Sprintf("set %s v%d %s", o.Path, o.Version, o.Data)
	}
	return fmt.Sprintf("delete %s", o.Path)
}

func (w Writes) String() string {
	var b strings.Builder
	b.WriteString("write")
	for _, u := range w.Units {
		for i, op := range u {
			mark := "\n  - "
			if i > 0 {
				mark = "\n    "
			}
			b.WriteString(mark + op.String())
		}
	}
	return b.String()
}

func (c Connect) String() string {
	return fmt.Sprintf("connect %d epoch %d %v", c.Broker, c.Epoch, c.Endpoints)
}
func (d Disconnect) String() string { return fmt.Sprintf("disconnect %d", d.Broker) }
func (s Send) String() string {
	return fmt.Sprintf("send %d %s", s.Broker, requestString(s.Request))
}
func (r Reply) String() string  { return fmt.Sprintf("reply %d %+v", r.Call, r.Result) }
func (a Alarm) String() string  { return fmt.Sprintf("alarm %s", a.At.UTC().Format("15:04:05")) }
func (t Timer) String() string  { return "timer " + t.After.String() }
func (r Resign) String() string { return "resign: " + r.Reason }

func (l Log) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "log %s %s", l.Level, l.Text)
	for i := 0; i+1 < len(l.Attrs); i += 2 {
		fmt.Fprintf(&s, " %v=%v", l.Attrs[i], l.Attrs[i+1])
	}
	if l.Cause != "" {
		s.WriteString(" reason=" + l.Cause)
	}
	return s.String()
}

// requestString formats a request for traces, one line per partition.
// The core fills TopicStates in every version that it sends, so older versions' flat lists are ignored.
func requestString(r kmsg.Request) string {
	var b strings.Builder
	switch r := r.(type) {
	case *kmsg.LeaderAndISRRequest:
		fmt.Fprintf(&b, "LeaderAndIsr v%d epoch %d", r.Version, r.BrokerEpoch)
		for _, t := range r.TopicStates {
			for _, p := range t.PartitionStates {
				fmt.Fprintf(&b, "\n  %s-%d leader %d epoch %d isr %v version %d replicas %v", t.Topic, p.Partition, p.Leader, p.LeaderEpoch, p.ISR, p.ZKVersion, p.Replicas)
				if len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 {
					fmt.Fprintf(&b, " adding %v removing %v", p.AddingReplicas, p.RemovingReplicas)
				}
				// Any tag prints as "report": the request for the replica's log end, but also
				// the eligible leader replicas and TransactionsEnd.
				if p.UnknownTags.Len() > 0 {
					b.WriteString(" report")
				}
				if p.IsNew {
					b.WriteString(" new")
				}
				if p.LeaderRecoveryState != 0 {
					b.WriteString(" recovering")
				}
			}
		}

	case *kmsg.UpdateMetadataRequest:
		fmt.Fprintf(&b, "UpdateMetadata v%d epoch %d brokers", r.Version, r.BrokerEpoch)
		for _, l := range r.LiveBrokers {
			fmt.Fprintf(&b, " %d", l.ID)
		}
		for _, t := range r.TopicStates {
			for _, p := range t.PartitionStates {
				fmt.Fprintf(&b, "\n  %s-%d leader %d epoch %d isr %v version %d replicas %v offline %v", t.Topic, p.Partition, p.Leader, p.LeaderEpoch, p.ISR, p.ZKVersion, p.Replicas, p.OfflineReplicas)
			}
		}

	case *kmsg.StopReplicaRequest:
		fmt.Fprintf(&b, "StopReplica v%d epoch %d", r.Version, r.BrokerEpoch)
		for _, t := range r.Topics {
			for _, p := range t.PartitionStates {
				fmt.Fprintf(&b, "\n  %s-%d epoch %d delete %t", t.Topic, p.Partition, p.LeaderEpoch, p.Delete)
			}
			// Below v3, the request has one delete flag for all its partitions.
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, "\n  %s-%d delete %t", t.Topic, p, r.DeletePartitions)
			}
		}
	}
	return b.String()
}

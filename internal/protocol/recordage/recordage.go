// Package recordage asks the leaders of partitions how long records have waited. It is the client
// of package service/lag, and has the command between the two.
//
// [Ask] starts a goroutine for each leader, which ends with its request. An age that cannot be
// determined is missing, and never zero.
package recordage

import (
	"context"
	"time"

	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Command takes a []Position, and returns the age of each in milliseconds.
	Command = "lag.ages"
	// Unknown stands for a missing age in a response.
	Unknown = -1
)

var _ = command.Define[[]Position](command.Spec{
	Name: Command, Access: command.Anyone,
	Summary: "Estimates how long the records at some offsets have waited. It needs Describe on their topics.",
})

// Position is the next offset that a group reads in a partition.
type Position struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"` // negative for the start of the log
	// UnlessIdleFor, if set, makes the age 0 if the partition has received no record for so long.
	UnlessIdleFor time.Duration `json:"unless_idle_for,omitempty"`
	// Rough spares an idle log from being loaded, unless it ends with a marker. The offset may then be that of no record.
	Rough bool `json:"rough,omitempty"`
	// ShareGroup, if set, leaves out the records that this group's members hold, and counts from the
	// end of its delay. A leader ignores it for a caller without Describe on the group.
	ShareGroup string `json:"share_group,omitempty"`
	// InFlight counts the records that the members of ShareGroup hold after all.
	InFlight bool `json:"in_flight,omitempty"`
}

// split divides positions into the requests of commands, each below command.MaxRequest.
func split(positions []Position) (requests [][]Position) {
	const (
		fixedBytes  = 160 // of a position in JSON, without its names
		escapeBytes = 6   // of one byte of a group's id
	)

	var first, size int
	for i, at := range positions {
		n := fixedBytes + len(at.Topic) + escapeBytes*len(at.ShareGroup)
		if size+n >= command.MaxRequest && i > first {
			requests = append(requests, positions[first:i])
			first = i
			size = 0
		}
		size += n
	}
	if first < len(positions) {
		requests = append(requests, positions[first:])
	}
	return requests
}

// Sender sends a request to a broker.
type Sender func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)

// Ages has, for some positions, how long the first record from there on has waited.
type Ages map[Position]time.Duration

// Ask queries the leaders in parallel, until ctx ends. The result lacks the positions of a leader
// that does not respond, or is Apache Kafka.
func Ask(ctx context.Context, send Sender, byLeader map[int32][]Position) Ages {
	// The channel has room for every response, since a late one has no receiver.
	commands := 0
	for _, positions := range byLeader {
		commands += len(split(positions))
	}
	responses := make(chan response, commands)
	for leader, positions := range byLeader {
		go func() {
			for _, some := range split(positions) {
				responses <- askLeader(ctx, send, leader, some)
			}
		}()
	}

	ages := Ages{}
	for range commands {
		select {
		case r := <-responses:
			r.addTo(ages)
		case <-ctx.Done():
			return ages
		}
	}
	return ages
}

type response struct {
	positions []Position
	millis    []int64
}

func askLeader(ctx context.Context, send Sender, leader int32, positions []Position) response {
	toLeader := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) { return send(ctx, leader, r) }
	r := response{positions: positions}
	if err := command.Call(ctx, toLeader, Command, positions, &r.millis); err != nil || len(r.millis) != len(positions) {
		return response{}
	}
	return r
}

func (r response) addTo(ages Ages) {
	for i, at := range r.positions {
		if r.millis[i] != Unknown {
			ages[at] = time.Duration(r.millis[i]) * time.Millisecond
		}
	}
}

// Worst returns the highest age of some positions. While one is missing that is a lower bound, and
// a lower bound of zero counts as unknown.
func (a Ages) Worst(positions []Position) (worst time.Duration, known bool) {
	complete := true
	for _, at := range positions {
		age, found := a[at]
		worst = max(worst, age)
		complete = complete && found
	}
	return worst, complete || worst > 0
}

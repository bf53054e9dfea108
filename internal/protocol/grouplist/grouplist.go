// Package grouplist lists the groups of a cluster, for brokers and clients alike.
//
// ListGroups returns only the groups that one broker coordinates, and a broker that is down just
// leaves a shorter list. So a list is only complete if every leader of the offsets topic has responded.
//
// It has no state. Its goroutines end before the call that started them returns.
//
// Invariants:
//  1. A list that may lack a group comes with an error, and has the groups that were found.
//  2. A broker that is known to coordinate nothing is not asked, so its failure is no error.
package grouplist

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// NoLeader stands among the coordinators for the partitions of the offsets topic that have none.
const NoLeader int32 = -1

// ErrNoCoordinator is the failure of NoLeader.
var ErrNoCoordinator = errors.New("some groups have no coordinator")

// Sender sends a request to a broker.
type Sender func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)

// IncompleteError says why a list may lack groups.
type IncompleteError struct {
	// Failed has the brokers that did not list their groups, and NoLeader if some groups have no coordinator.
	Failed map[int32]error
	// Partial is set if another broker did list its groups.
	Partial bool
}

// Error names the first few causes.
func (e *IncompleteError) Error() string {
	const most = 3
	var causes []string
	for _, err := range e.Unwrap() {
		causes = append(causes, err.Error())
	}
	return "not all groups could be listed: " + prose.Join(causes, most, "; ")
}

// Unwrap returns the causes, in the order of the brokers.
func (e *IncompleteError) Unwrap() (causes []error) {
	for _, broker := range slices.Sorted(maps.Keys(e.Failed)) {
		err := e.Failed[broker]
		if broker != NoLeader {
			err = fmt.Errorf("broker %d: %w", broker, err)
		}
		causes = append(causes, err)
	}
	return causes
}

// Failures returns the Failed of an IncompleteError, or else an empty map.
func Failures(err error) map[int32]error {
	if incomplete, ok := errors.AsType[*IncompleteError](err); ok {
		return incomplete.Failed
	}
	return map[int32]error{}
}

// IsPartial reports whether err comes with the groups of at least one broker.
func IsPartial(err error) bool {
	incomplete, ok := errors.AsType[*IncompleteError](err)
	return ok && incomplete.Partial
}

// OfBroker returns the groups that one broker coordinates: those in some states, or else all.
func OfBroker(ctx context.Context, send command.Sender, states ...string) ([]kmsg.ListGroupsResponseGroup, error) {
	// Every broker that can be a peer serves version 4. A franz-go client chooses the version itself.
	response, err := send(ctx, &kmsg.ListGroupsRequest{Version: 4, StatesFilter: states})
	if err != nil {
		return nil, err
	}
	listed := response.(*kmsg.ListGroupsResponse)
	return listed.Groups, wire.Code(listed.ErrorCode).Err()
}

// OfBrokers asks some coordinators at once. They may be repeated, and may include NoLeader.
// The error is an *IncompleteError.
func OfBrokers(ctx context.Context, send Sender, coordinators []int32, states ...string) (kadm.ListedGroups, error) {
	coordinators = slices.Compact(slices.Sorted(slices.Values(coordinators)))

	// Each goroutine writes only its own elements, which are read after Wait.
	lists := make([][]kmsg.ListGroupsResponseGroup, len(coordinators))
	errs := make([]error, len(coordinators))
	var calls sync.WaitGroup
	for i, broker := range coordinators {
		if broker == NoLeader {
			errs[i] = ErrNoCoordinator
			continue
		}
		toBroker := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) { return send(ctx, broker, r) }
		calls.Go(func() { lists[i], errs[i] = OfBroker(ctx, toBroker, states...) })
	}
	calls.Wait()

	listed, failed := kadm.ListedGroups{}, map[int32]error{}
	for i, broker := range coordinators {
		if errs[i] != nil {
			failed[broker] = errs[i]
		}
		for _, g := range lists[i] {
			listed[g.Group] = kadm.ListedGroup{Coordinator: broker, Group: g.Group, GroupType: g.GroupType, ProtocolType: g.ProtocolType, State: g.GroupState}
		}
	}

	if len(failed) > 0 {
		return listed, &IncompleteError{Failed: failed, Partial: len(failed) < len(coordinators)}
	}
	return listed, nil
}

// Settle repeats a listing that is incomplete for up to settleTime. That outlasts an ordinary
// move of a coordinator, and the creation of the offsets topic, so that neither raises a false alarm.
func Settle(ctx context.Context, list func() (kadm.ListedGroups, error)) (kadm.ListedGroups, error) {
	const settleTime, pause = 2 * time.Second, 250 * time.Millisecond
	began := time.Now()

	listed, err := list()
	if errors.Is(err, errMoving) { // a broker that was paused has used up the time, but responds again
		began = time.Now()
	}
	for len(Failures(err)) > 0 && time.Since(began) < settleTime && pacing.Sleep(ctx, pause) {
		again, againErr := list()
		if againErr != nil && ctx.Err() != nil { // the earlier attempt has more groups, and the real cause
			break
		}
		listed, err = again, againErr
	}
	return listed, err
}

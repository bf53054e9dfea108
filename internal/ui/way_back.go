package ui

import (
	"net/http"
	"slices"
	"time"

	"barnabas/internal/operation/events"
	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/eventreq"

	"github.com/twmb/franz-go/pkg/kadm"
)

// hasWayBack reports whether an event is a reset whose old offsets the history has. It has none of a share group.
func hasWayBack(e events.Event) bool {
	isReset := e.Action == "OffsetCommit" && e.Outcome == "" && !e.Routine
	// To restore only the offsets that fit into the event would leave the group half moved.
	isCutShort := slices.ContainsFunc(e.Values, func(v eventreq.Value) bool { return v.Name == "omitted" })
	return isReset && !isCutShort && slices.ContainsFunc(e.Offsets, func(o events.Offset) bool { return o.Old != nil })
}

// getWayBackPlan is getResetPlan for the offsets that a group had before the reset at some time.
// It reads them from the history, since those of a large group do not fit into a URL.
func getWayBackPlan(r *request) (any, error) {
	name := r.query.Get("name")
	old, err := r.offsetsBeforeReset(name)
	if err != nil {
		return nil, err
	}
	current, err := r.resettable(kafkaGroup, name)
	if err != nil {
		return nil, err
	}

	var set kadm.TopicsSet
	for _, o := range old {
		set.Add(o.Topic, o.Partition)
	}
	if err := r.checkResetRights(kafkaGroup, set); err != nil {
		return nil, err
	}
	bounds, err := groups.FetchBounds(r.ctx, r.kafka, set)
	if err != nil {
		return nil, err
	}
	planned := make([]groups.Change, len(old))
	for i, o := range old {
		if planned[i], err = bounds.Clamp(o.Topic, o.Partition, *o.Old); err != nil {
			return nil, err
		}
	}

	plan := r.viewReset(kafkaGroup, name, current, planned)
	if slices.ContainsFunc(planned, func(c groups.Change) bool { return c.Offset != c.Wanted }) {
		plan.Warning = "Some of the offsets from before the reset are no longer in the log. The group gets the nearest that are."
	}
	return plan, nil
}

// offsetsBeforeReset leaves out the partitions in which the group had no offset.
func (r *request) offsetsBeforeReset(group string) ([]events.Offset, error) {
	ms, err := r.integer("time")
	if err != nil {
		return nil, err
	}
	at := time.UnixMilli(ms)
	h, err := r.history(events.Query{Group: group, Since: at, Until: at, Timeout: eventsTimeout})
	if err != nil {
		return nil, err
	}

	for _, e := range h.Events {
		if e.Resource.Name == group && hasWayBack(e) {
			return slices.DeleteFunc(e.Offsets, func(o events.Offset) bool { return o.Old == nil }), nil
		}
	}
	return nil, &problem{http.StatusNotFound, "The history has no such reset.", "The broker that recorded it may be down."}
}

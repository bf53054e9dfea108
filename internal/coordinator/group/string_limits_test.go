package group

import (
	"math"
	"strings"
	"testing"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// staticJoin returns the first JoinGroup request of a static member.
func staticJoin() *kmsg.JoinGroupRequest {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.InstanceID, r.ProtocolType = 9, "g", new("i"), "consumer"
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = 10000, 60000
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	return r
}

// sendJoin returns the response to a JoinGroup request, once the initial delay has passed.
func (w *world) sendJoin(r *kmsg.JoinGroupRequest, clientID string) *kmsg.JoinGroupResponse {
	w.Step(func() { w.M.Join(r, clientID, "/h", client("c"), w.Now, &w.Out) })
	if len(w.Out.Replies) == 0 {
		w.Pass(w.c.InitialDelay)
	}
	return w.Out.Replies[0].Response.(*kmsg.JoinGroupResponse)
}

// Package wire bounds the strings of requests. These are derived from one, or come in another way.
func TestStringsThatNoRecordCanHoldAreRejected(t *testing.T) {
	type join = kmsg.JoinGroupRequest
	joinWith := func(set func(*join, string)) func(*world, string) wire.Code {
		return func(w *world, s string) wire.Code {
			r := staticJoin()
			set(r, s)
			return wire.Code(w.sendJoin(r, "c").ErrorCode)
		}
	}
	joinAsClient := func(w *world, s string) wire.Code {
		r := staticJoin()
		r.Version, r.InstanceID = 3, nil
		return wire.Code(w.sendJoin(r, s).ErrorCode)
	}
	edit := func(w *world, group, metadata string) wire.Code {
		w.M.c.MaxMetadata = 1 << 20
		editor := func(map[wire.TopicPartition]StoredOffset, bool) []StoredOffset {
			return []StoredOffset{{Topic: "t", Metadata: metadata, Origin: Copied}}
		}
		w.Step(func() { w.M.EditOffsets(group, editor, client("c"), w.Now, &w.Out) })
		return w.Out.Replies[0].Response.(wire.Code)
	}

	const longest = math.MaxInt16
	const longestPrefix = longest - len("-00000000-0000-0000-0000-000000000000") // of a generated member id
	for _, c := range []struct {
		name    string
		longest int
		want    wire.Code
		send    func(*world, string) wire.Code
	}{
		{"join instance", longestPrefix, wire.InvalidRequest, joinWith(func(r *join, s string) { r.InstanceID = &s })},
		{"join client", longestPrefix, wire.InvalidRequest, joinAsClient},
		{"edit group", longest, wire.InvalidGroupID, func(w *world, s string) wire.Code { return edit(w, s, "") }},
		{"edit metadata", longest, wire.OffsetMetadataTooLarge, func(w *world, s string) wire.Code { return edit(w, "g", s) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld()
			if got := c.send(w, strings.Repeat("x", c.longest)); got != wire.None {
				t.Errorf("code at the limit = %v, want none", got)
			}
			for _, r := range w.Out.Records {
				if err := New(w.c).Replay(coordinator.Entry{Record: r}); err != nil {
					t.Errorf("replay at the limit = %v, want no error", err)
				}
			}

			w = newWorld()
			if got := c.send(w, strings.Repeat("x", c.longest+1)); got != c.want {
				t.Errorf("code above the limit = %v, want %v", got, c.want)
			}
			if len(w.Out.Records) != 0 || len(w.M.groups) != 0 {
				t.Errorf("got %d records and %d groups, want none", len(w.Out.Records), len(w.M.groups))
			}
		})
	}
}

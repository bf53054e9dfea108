package group

import (
	"bytes"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const smallMaxRecord = 1000

// stableStaticGroup returns a world whose group has one static member, which has sent an assignment
// of this size. It also returns the code of that request.
func stableStaticGroup(assignmentSize int) (*world, wire.Code) {
	w := newWorld()
	w.M.c.MaxRecord = func() int { return smallMaxRecord }
	joined := w.sendJoin(staticJoin(), "c")

	r := kmsg.NewPtrSyncGroupRequest()
	r.Group, r.MemberID, r.Generation = "g", joined.MemberID, joined.Generation
	r.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: r.MemberID, MemberAssignment: make([]byte, assignmentSize)}}
	w.Step(func() { w.M.Sync(r, client("c"), w.Now, &w.Out) })
	return w, wire.Code(w.Out.Replies[0].Response.(*kmsg.SyncGroupResponse).ErrorCode)
}

func TestAStaticMemberWhoseRestartExceedsTheRecordSizeIsRejected(t *testing.T) {
	for name, c := range map[string]struct{ metadata, clientID int }{"metadata": {smallMaxRecord, 1}, "client id": {1, smallMaxRecord}} {
		t.Run(name, func(t *testing.T) {
			w, _ := stableStaticGroup(1)
			g := w.M.groups["g"]
			before, oldID := groupValue(g, 0, nil), g.leader

			r := staticJoin()
			r.Protocols[0].Metadata = make([]byte, c.metadata)
			got := wire.Code(w.sendJoin(r, string(make([]byte, c.clientID))).ErrorCode)
			if got != wire.UnknownServerError || len(w.Out.Records) != 0 {
				t.Fatalf("got %v and %d records, want %v and none", got, len(w.Out.Records), wire.UnknownServerError)
			}
			if after := groupValue(g, 0, nil); !bytes.Equal(after, before) {
				t.Errorf("group = %q, want %q", after, before)
			}
			if got := g.checkMember(oldID, r.InstanceID); got != wire.None {
				t.Errorf("code for the old member id = %v, want none", got)
			}

			again := w.sendJoin(staticJoin(), "c")
			if again.ErrorCode != 0 || again.Generation != 1 {
				t.Errorf("a restart that fits got code %d in generation %d, want 0 in 1", again.ErrorCode, again.Generation)
			}
		})
	}
}

// The log limits the size of a batch, which is more than its key and value.
func TestTheLargestAcceptedRecordFitsIntoABatch(t *testing.T) {
	for size := smallMaxRecord; size > 0; size-- {
		w, code := stableStaticGroup(size)
		if code != wire.None {
			continue
		}

		b := record.NewBuilder(record.BatchOptions{})
		b.Append(0, w.Out.Records[0].Key, w.Out.Records[0].Value)
		if b.Size() > smallMaxRecord {
			t.Errorf("batch size = %d, want at most %d", b.Size(), smallMaxRecord)
		}
		return
	}
	t.Error("got no accepted assignment, want one")
}

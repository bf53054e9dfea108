package txn

import (
	"math"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

func TestATransactionalIDThatNoKeyCanHoldIsRejected(t *testing.T) {
	for length, want := range map[int]wire.Code{math.MaxInt16: wire.None, math.MaxInt16 + 1: wire.InvalidRequest} {
		w := newWorld()
		w.Start()
		w.Out.Reset()
		r := Init{TransactionalID: strings.Repeat("x", length), Timeout: 1000, Known: coordinator.Producer{ID: -1, Epoch: -1}, Fresh: 7}
		w.M.Init(r, client(1), w.Now, &w.Out)

		i := slices.IndexFunc(w.Out.Replies, func(r coordinator.Reply) bool { return r.To != nil })
		if got := w.Out.Replies[i].Response.(Initialized).Code; got != want {
			t.Errorf("code for an id of %d bytes = %v, want %v", length, got, want)
		}
		if want != wire.None && len(w.Out.Records) > 0 {
			t.Errorf("records of a rejected id = %d, want 0", len(w.Out.Records))
		}
	}
}

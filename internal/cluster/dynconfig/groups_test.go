package dynconfig

import (
	"testing"

	"barnabas/internal/zk/znode"
)

func TestAGroupConfigInDoubtIsReported(t *testing.T) {
	run(t, func(h *harness) {
		e := znode.GroupConfig("g")
		h.store(e, "{malformed")
		h.open()
		g, err := h.w.Groups(h.Context())
		h.must(err)
		want := func(when string, known, current bool) {
			h.Helper()
			if check, confirm := g.Check("g"), g.Confirm(h.Context(), "g"); (check == nil) != known || (confirm == nil) != current {
				h.Errorf("%s: Check: %v; Confirm: %v", when, check, confirm)
			}
		}
		want("malformed at startup", false, false)
		h.must(g.Check("other"))
		h.store(e, "share.auto.offset.reset=earliest")
		h.notify(e)
		want("repaired", true, true)
		h.store(e, "{malformed")
		h.notify(e)
		if want("malformed later", true, false); !g.Of("g").Reset.Earliest {
			h.Error("the last known config was dropped")
		}
		h.store(e, "")
		h.notify(e)
		want("emptied", true, true)
		h.partition(true)
		want("cut off", true, false)
		h.partition(false)
	})
}

package admission

import (
	"log/slog"
	"testing"
)

func TestAMeterReplacesItsPredecessor(t *testing.T) {
	c := New(slog.New(slog.DiscardHandler))
	c.Meter("memory", "", 10, func() (int64, int64) { return 1, 0 }).Reached("waits")
	c.Meter("memory", "", 10, func() (int64, int64) { return 2, 0 })
	if got := c.Usage(); len(got) != 1 || got[0].Used != 2 || got[0].Limited != 1 {
		t.Errorf("usage %+v, want one meter with the new reading and the old count", got)
	}
}

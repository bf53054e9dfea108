package restproxy

import (
	"log/slog"
	"strconv"
	"testing"

	"barnabas/internal/sys/admission"
)

func newTestBudget() *budget { return newBudget(admission.New(slog.New(slog.DiscardHandler))) }

// exhaust takes all that a sender can get.
func exhaust(b *budget, sender string) *claim {
	c := &claim{budget: b, sender: sender}
	for c.take(32<<10, 0) == nil {
	}
	return c
}

func TestTheLargestRequestFitsAnIdleProxy(t *testing.T) {
	c := &claim{budget: newTestBudget()}
	if err := c.take(maxBodyBytes*bodyCost+maxRecords*recordCost+maxHeaders*headerCost, 0); err != nil {
		t.Errorf("the largest request got %q, want its memory", err)
	}
}

func TestOneSenderLeavesRoomForAnothersLargestRequest(t *testing.T) {
	b := newTestBudget()
	exhaust(b, "slow")
	if err := (&claim{budget: b, sender: "other"}).take(maxBodyBytes*bodyCost+maxRecords*recordCost+maxHeaders*headerCost, 0); err != nil {
		t.Errorf("the other sender got %q, want its memory", err)
	}
}

func TestManySendersStayWithinTheBudgetAndLeaveTheAllowance(t *testing.T) {
	b := newTestBudget()
	var claims []*claim
	for i := range 128 {
		claims = append(claims, exhaust(b, strconv.Itoa(i)))
	}
	if b.mu.used > memoryBudget {
		t.Errorf("used = %d, want at most %d", b.mu.used, memoryBudget)
	}
	if err := (&claim{budget: b, sender: "0"}).take(requestAllowance, 0); err != nil {
		t.Errorf("a small request got %q, want its allowance", err)
	}

	for _, c := range claims {
		c.release()
		c.release()
	}
	if b.mu.used != 0 || len(b.mu.bySender) != 0 {
		t.Errorf("after the release, used = %d by %v, want nothing", b.mu.used, b.mu.bySender)
	}
}

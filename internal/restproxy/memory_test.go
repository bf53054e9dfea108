package restproxy

import (
	"context"
	"log/slog"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"barnabas/internal/sys/admission"
)

func testLimits() *admission.Controller { return admission.New(slog.New(slog.DiscardHandler)) }
func newTestBudget() *budget            { return newBudget(testLimits()) }

// newClaim returns a claim that never waits for its allowance.
func newClaim(b *budget, sender string) *claim {
	return &claim{budget: b, allowances: newAllowances(testLimits()), wanted: context.Background(), sender: sender}
}

// exhaust takes all that a sender can get.
func exhaust(b *budget, sender string) *claim {
	c := newClaim(b, sender)
	for c.take(32<<10, 0) == nil {
	}
	return c
}

func TestTheLargestRequestFitsAnIdleProxy(t *testing.T) {
	c := newClaim(newTestBudget(), "")
	if err := c.take(maxBodyBytes*bodyCost+maxRecords*recordCost+maxHeaders*headerCost, 0); err != nil {
		t.Errorf("the largest request got %q, want its memory", err)
	}
}

func TestOneSenderLeavesRoomForAnothersLargestRequest(t *testing.T) {
	b := newTestBudget()
	exhaust(b, "slow")
	if err := newClaim(b, "other").take(maxBodyBytes*bodyCost+maxRecords*recordCost+maxHeaders*headerCost, 0); err != nil {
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
	if err := newClaim(b, "0").take(requestAllowance, 0); err != nil {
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

func TestSmallRequestsTakeTurnsAndAreNeverDenied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, turns, finish := newTestBudget(), newAllowances(testLimits()), make(chan struct{})
		var granted atomic.Int64
		begin := func(sender string, requests int, cost int64) (nowGranted int64) {
			before := granted.Load()
			for range requests {
				go func() {
					c := &claim{budget: b, allowances: turns, wanted: t.Context(), sender: sender}
					defer c.release()
					if err := c.admit(cost); err != nil {
						t.Errorf("a request of %s got %q, want its allowance", sender, err)
					}
					granted.Add(1)
					<-finish
				}()
			}
			synctest.Wait()
			return granted.Load() - before
		}

		if n := begin("throttled", 300, requestAllowance); n != sharedAllowances+1 {
			t.Errorf("one sender has %d allowances, want %d", n, sharedAllowances+1)
		}
		for i := range reservedAllowances + 4 {
			if n, want := begin(strconv.Itoa(i), 10, requestAllowance), min(max(reservedAllowances-1-int64(i), 0), 1); n != want {
				t.Errorf("further sender %d has %d allowances, want %d", i, n, want)
			}
		}
		if n := begin("throttled", 100, freeAllowance); n != 100 {
			t.Errorf("%d tiny requests have their memory, want all 100", n)
		}

		close(finish)
		synctest.Wait()
		if held := len(turns.shared) + len(turns.reserved); granted.Load() != 760 || held != 0 || len(turns.mu.byStream) != 0 {
			t.Errorf("%d requests have run, and left %d allowances to %v, want 760 and none", granted.Load(), held, turns.mu.byStream)
		}
	})
}

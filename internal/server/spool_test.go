package server

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// startSpooling starts a server whose budget is smaller than the returned frame, of which no two
// blocks are alike. Calls of the kind failing succeed only the given number of times.
func startSpooling(t *testing.T, limit int64, failing vfs.Op, successes int64) (*harness, []byte) {
	var calls atomic.Int64
	fsys, dir := vfs.NewFaulty(vfs.OS, func(op vfs.Op, _ string, _ int) error {
		if op == failing && calls.Add(1) > successes {
			return syscall.EIO
		}
		return nil
	}), t.TempDir()
	h := start(t, func(o *Options) {
		o.QueuedBytes, o.Stall = 200<<10, time.Hour
		o.OpenSpool = func() (vfs.File, int64, error) {
			file, err := fsys.OpenFile(dir+"/spool", os.O_RDWR|os.O_CREATE, 0o600)
			return file, limit, err
		}
	})
	h.topic("t", 1)
	var value strings.Builder
	for i := 0; value.Len() < 300<<10; i++ {
		fmt.Fprint(&value, i)
	}
	return h, encode(produceRequest("t", 0, 1, set(record.None, value.String())), 8, 7)
}

// checkAppended reads the response to that frame. Success means that its CRC matched.
func checkAppended(t *testing.T, c *client) {
	t.Helper()
	_, body := c.next()
	r := kmsg.ProduceResponse{Version: 8}
	if err := r.ReadFrom(body); err != nil {
		t.Fatal(err)
	}
	equal(t, "error code", r.Topics[0].Partitions[0].ErrorCode, 0)
}

func checkAllReleased(t *testing.T, s *Server) {
	t.Helper()
	eventually(t, "memory and the spool are released", func() bool {
		s.spool.mu.Lock()
		defer s.spool.mu.Unlock()
		return s.spool.mu.file == nil && s.memory.requests.Used() == 0 && s.incomplete.Load() == 0
	})
}

func TestPausedFramesDelayNobodyAndArriveIntact(t *testing.T) {
	h, frame := startSpooling(t, maxSpool, "", 0)
	paused := map[int]*client{}
	for _, at := range []int{8, 3 + spoolBlock, 4 + spoolBlock, 5 + spoolBlock, 4 + firstGrowth, 200_000, len(frame) - 1} {
		paused[at] = h.dial()
		paused[at].write(frame[:at])
	}
	gone := h.dial()
	gone.write(frame[:200_000])
	eventually(t, "frames are spooled", func() bool { return h.server.spool.used.Load() > 300_000 })
	c := h.dial()
	c.write(frame)
	checkAppended(t, c)
	gone.nc.Close()
	for at, c := range paused {
		c.write(append(frame[at:len(frame):len(frame)], frame...)) // with the next request right behind
		checkAppended(t, c)
		checkAppended(t, c)
	}
	checkAllReleased(t, h.server)
}

func TestFramesThatTheSpoolRejectsContinueInMemory(t *testing.T) {
	for name, test := range map[string]struct {
		limit     int64
		failing   vfs.Op
		successes int64
	}{
		"cannot be created": {maxSpool, vfs.OpOpen, 0},
		"full at once":      {2 * spoolBlock, "", 0},
		"full later":        {12 * spoolBlock, "", 0},
		"fails at once":     {maxSpool, vfs.OpWrite, 0},
		"fails later":       {maxSpool, vfs.OpWrite, 12},
	} {
		t.Run(name, func(t *testing.T) {
			h, frame := startSpooling(t, test.limit, test.failing, test.successes)
			c := displace(t, h, frame[:150<<10])
			c.write(frame[150<<10:])
			checkAppended(t, c)
			eventually(t, "a log line", h.spoolRejected)
			checkAllReleased(t, h.server)
		})
	}
}

func TestAnUnreadableSpoolClosesTheConnection(t *testing.T) {
	h, frame := startSpooling(t, maxSpool, vfs.OpRead, 0)
	c := displace(t, h, frame[:150<<10])
	c.write(frame[150<<10:])
	if !c.closed() {
		t.Fatal("the connection with an unreadable spool is open, want it closed")
	}
	eventually(t, "a log line", func() bool { return strings.Contains(h.log.String(), "reading a spooled request") })
	checkAllReleased(t, h.server)
}

// displace sends part of a frame, and waits for its memory until it has moved to the spool or failed to.
func displace(t *testing.T, h *harness, part []byte) *client {
	c, budget := h.dial(), h.server.memory.requests
	c.write(part)
	eventually(t, "it overdraws the budget", func() bool { return budget.Used() > budget.Limit() })
	var claim admission.Claim
	budget.TakeUnless(&claim, 1, nil, h.spoolRejected, time.Millisecond)
	claim.Release()
	return c
}

func (h *harness) spoolRejected() bool {
	return strings.Contains(h.log.String(), "resource=request_spool")
}

func TestFramesThatWaitForCompleteRequestsAreNotSpooled(t *testing.T) {
	h, frame := startSpooling(t, maxSpool, vfs.OpOpen, 0)
	release, c := exhaust(t, h.server.memory.requests), h.dial()
	go c.nc.Write(frame)
	eventually(t, "it waits", func() bool { return h.server.memory.requests.Waiting() == 1 })
	<-time.After(2 * spoolAfter)
	release()
	checkAppended(t, c)
	equal(t, "tried the spool", h.spoolRejected(), false)
}

//go:build interop

package keeper

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper/keepertest"
	"barnabas/test/support/real"
)

// A million nodes of 100 bytes, and then a kill: all are
// there again, within the memory that they may take.
//
//tier:release writes a million znodes
func TestAMillionNodes(t *testing.T) {
	const parents, each, batch, window = 1000, 1000, 500, 8
	dir := t.TempDir()
	addr, p := startOurs(t, dir)
	c := super(t, addr)
	data := make([]byte, 100)
	create := func(path string) jute.MultiOp {
		return jute.MultiOp{Op: jute.OpCreate, Request: &jute.CreateRequest{Path: path, Data: data, ACL: jute.WorldACL()}}
	}
	unanswered := 0
	receive := func() {
		f, err := c.Recv()
		if err != nil || f.Err != jute.OK {
			t.Fatalf("code of the multi request = %v, %v; want OK", f.Err, err)
		}
		unanswered--
	}
	var ops []jute.MultiOp
	add := func(path string, least int) {
		if ops = append(ops, create(path)); len(ops) < least {
			return
		}
		if unanswered == window {
			receive()
		}
		if _, err := c.Send(jute.OpMulti, &jute.MultiRequest{Ops: ops}); err != nil {
			t.Fatal(err)
		}
		ops = ops[:0]
		unanswered++
	}
	add("/p", 1)
	for i := range parents {
		add(fmt.Sprintf("/p/%03d", i), batch)
		for j := range each {
			last := i == parents-1 && j == each-1
			add(fmt.Sprintf("/p/%03d/n%06d", i, j), map[bool]int{true: 1, false: batch}[last])
		}
	}
	for unanswered > 0 {
		receive()
	}
	whole := func(c *keepertest.Client, p *real.Process) {
		t.Helper()
		f, _, err := c.Call(jute.OpGetAllChildrenNumber, &jute.PathRequest{Path: "/p"})
		if err != nil || f.Err != jute.OK || f.Body.(*jute.CountResponse).Count != parents*(each+1) {
			t.Fatalf("count of the znodes below /p = %+v (%v), %v; want %d", f.Body, f.Err, err, parents*(each+1))
		}
		f, _, err = c.Call(jute.OpGetChildren2, &jute.PathWatchRequest{Path: "/p/999"})
		if err != nil || len(f.Body.(*jute.GetChildren2Response).Children) != each {
			t.Fatalf("children of /p/999 = %v (%v), %v; want %d of them", f.Body, f.Err, err, each)
		}
		// The garbage of loading is released in the background.
		real.Until(t, time.Minute, "resident memory of at most 800 MB", func() bool { return residentMB(t, p.PID()) <= 800 })
	}
	whole(c, p)
	p.Kill()
	addr, p = startOurs(t, dir)
	whole(super(t, addr), p)
}

// residentMB reads a process's memory, or 0 where that can't be told.
func residentMB(t *testing.T, pid int) int {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if os.IsNotExist(err) {
		return 0
	}
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), "VmRSS:")
	kb, err := strconv.Atoi(strings.Fields(rest)[0])
	if err != nil {
		t.Fatal(err)
	}
	return kb >> 10
}

package controller

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/cluster/controller/core"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/testseed"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if err := goleak.Find(); code == 0 && err != nil {
		os.Stderr.WriteString(err.Error() + "\n")
		code = 1
	}
	os.Exit(code)
}

func client(t *testing.T) *zookeeper.Client {
	t.Helper()
	return clientOver(t, plain)
}

func plain(nc net.Conn) net.Conn { return nc }

// clientOver is a client of an embedded server, over connections that wrap makes.
func clientOver(t *testing.T, wrap func(net.Conn) net.Conn) *zookeeper.Client {
	t.Helper()
	c := clientOf(t, embedded(t, wrap))
	if _, _, err := c.Create(t.Context(), znode.ControllerEpochPath, []byte("1"), zookeeper.Persistent); err != nil {
		t.Fatal(err)
	}
	return c
}

// embedded starts a server and tells how to reach it.
func embedded(t *testing.T, wrap func(net.Conn) net.Conn) zookeeper.Options {
	t.Helper()
	s, err := keeper.Open(keeper.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return zookeeper.Options{Connect: "embedded",
		Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			nc, err := s.Dial(ctx)
			if err != nil {
				return nil, err
			}
			return wrap(nc), nil
		}}
}

func clientOf(t *testing.T, o zookeeper.Options) *zookeeper.Client {
	t.Helper()
	c, err := zookeeper.New(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func create(path string) core.Op { return core.Op{Kind: core.OpCreate, Path: path} }

// The outcome of each unit must be as if they had been done one by one. As those
// of the core, no two units want to make the same node.
func TestUnitsThatFailDoNotKeepTheOthersFromBeingDone(t *testing.T) {
	c := client(t)
	seed := testseed.New(t)
	random := rand.New(rand.NewPCG(seed, 0))
	for round := range 30 {
		top := fmt.Sprintf("/r%d", round)
		w := writer{zk: c, maxOps: 1 + random.IntN(20), maxBytes: 1 << 20}
		if random.IntN(4) == 0 {
			w.maxBytes = 300
		}
		units := []core.Unit{{create(top)}}
		want := []core.UnitResult{{}}
		made := []string{top}
		for i := range random.IntN(80) {
			path := fmt.Sprintf("%s/n%d", top, i)
			switch random.IntN(5) {
			case 0: // a node and one below it
				units, want = append(units, core.Unit{create(path), create(path + "/below")}), append(want, core.UnitResult{})
				made = append(made, path, path+"/below")
			case 1: // below a node of an earlier unit
				parent := made[random.IntN(len(made))]
				units, want = append(units, core.Unit{create(parent + fmt.Sprintf("/c%d", i))}), append(want, core.UnitResult{})
			case 2: // a node that is there, in the second place
				units = append(units, core.Unit{create(path), create(znode.ControllerEpochPath)})
				want = append(want, core.UnitResult{Err: jute.ErrNodeExists, Op: 1})
			case 3: // the data version comes back
				units = append(units, core.Unit{create(path), {Kind: core.OpSet, Path: path, Data: []byte("x")}})
				want = append(want, core.UnitResult{Version: 1})
			case 4: // the wrong version, or no node at all
				u, r := core.Unit{{Kind: core.OpSet, Path: top, Version: 7}}, core.UnitResult{Err: jute.ErrBadVersion}
				if random.IntN(2) == 0 {
					u, r = core.Unit{create(path + "/none")}, core.UnitResult{Err: jute.ErrNoNode}
				}
				units, want = append(units, u), append(want, r)
			}
		}
		got, moved, err := w.write(t.Context(), units)
		if err != nil || moved {
			t.Fatalf("write: epoch moved = %t, error = %v; want neither", moved, err)
		}
		for i := range got {
			if got[i] != want[i] {
				t.Fatalf("round %d, at most %d ops: unit %d %v: %+v, want %+v", round, w.maxOps, i, units[i], got[i], want[i])
			}
		}
	}
}

func TestNothingIsWrittenOnceTheEpochHasMoved(t *testing.T) {
	c := client(t)
	if _, err := c.Set(t.Context(), znode.ControllerEpochPath, []byte("2"), 0); err != nil {
		t.Fatal(err)
	}
	w := writer{zk: c, maxOps: 2, maxBytes: 1 << 20}
	_, moved, err := w.write(t.Context(), []core.Unit{{create("/a")}, {create("/b")}, {create("/c")}})
	if err != nil || !moved {
		t.Fatalf("write: epoch moved = %t, %v; want true", moved, err)
	}
	if names, _, err := c.Children(t.Context(), "/"); err != nil || len(names) != 2 { // controller_epoch, zookeeper
		t.Errorf("children of the root = %v, %v; want only controller_epoch and zookeeper", names, err)
	}
}

func TestALargeWriteIsEncodedOneWindowAtATime(t *testing.T) {
	const count, size = 100_000, 150
	encoded := 0
	o := embedded(t, plain)
	o.ACL = func(string) []jute.ACL { // the client asks as it encodes a create
		encoded += size
		return nil
	}
	op := core.Op{Kind: core.OpCreate, Path: "/n", Data: make([]byte, size)}
	w := writer{zk: clientOf(t, o), maxOps: 400, maxBytes: 512 << 10}
	// Without /controller_epoch, the first response ends the write.
	_, moved, err := w.write(t.Context(), slices.Repeat([]core.Unit{{op}}, count))
	if err != nil || !moved {
		t.Fatalf("write: epoch moved = %t, %v; want true", moved, err)
	}
	t.Logf("%d of %d bytes were encoded before the first response", encoded, count*size)
	if encoded < 1<<20 || encoded > 2<<20 {
		t.Error("want between 1 and 2 MiB")
	}
}

func TestWindowsStayInOrderWhenConnectionsBreak(t *testing.T) {
	c := clientOver(t, func(nc net.Conn) net.Conn { return &brief{nc, 600} })
	var units []core.Unit
	for depth := 1; depth <= 24; depth++ { // each needs the one before it
		units = append(units, core.Unit{create(strings.Repeat("/n", depth))})
	}
	w := writer{zk: c, maxOps: 1, maxBytes: 100}
	results, moved, err := w.write(t.Context(), units)
	if err != nil || moved {
		t.Fatalf("write: epoch moved = %t, error = %v; want neither", moved, err)
	}
	for i, r := range results {
		if r.Err != jute.OK && r.Err != jute.ErrNodeExists {
			t.Errorf("result of unit %d = %v, want OK or ErrNodeExists", i, r.Err)
		}
	}
	last, err := readAll(t.Context(), c, []core.Read{{Kind: core.ReadData, Path: units[len(units)-1][0].Path}})
	if err != nil || last[0].Err != jute.OK {
		t.Errorf("the last znode: %+v, %v", last, err)
	}
}

func TestAUnitThatIsTooLargeFailsAlone(t *testing.T) {
	c := client(t)
	huge := core.Op{Kind: core.OpCreate, Path: "/huge", Data: make([]byte, 8<<20)}
	w := writer{zk: c, maxOps: 100, maxBytes: 64 << 20}
	got, _, err := w.write(t.Context(), []core.Unit{{create("/a")}, {huge}, {create("/b")}})
	if err != nil || got[0].Err != jute.OK || got[1].Err == jute.OK || got[2].Err != jute.OK {
		t.Fatalf("unit results = %+v, %v; want only the second to fail", got, err)
	}
}

// brief is a connection that breaks after so many bytes of the server's.
type brief struct {
	net.Conn
	left int
}

func (b *brief) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := b.Conn.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

// No unit is given up for the losses of others.
func TestConnectionsThatBreakSoonCarryEverythingOut(t *testing.T) {
	c := clientOver(t, func(nc net.Conn) net.Conn { return &brief{nc, 240} }) // a few responses
	var units []core.Unit
	for i := range 4 * maxLosses {
		units = append(units, core.Unit{create(fmt.Sprintf("/n%d", i))})
	}
	w := writer{zk: c, maxOps: 1, maxBytes: 1 << 20}
	results, moved, err := w.write(t.Context(), units)
	if err != nil || moved {
		t.Fatalf("write: epoch moved = %t, error = %v; want neither", moved, err)
	}
	for i, r := range results {
		if r.Err != jute.OK && r.Err != jute.ErrNodeExists { // the response to the first try was lost
			t.Errorf("result of unit %d = %v, want OK or ErrNodeExists", i, r.Err)
		}
	}
}

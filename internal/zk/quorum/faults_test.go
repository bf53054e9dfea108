package quorum

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/race"
)

// register is the model of one znode.
type register struct {
	value   string
	version int32
}

type access struct {
	path     string
	write    bool
	value    string
	expected int32 // version of a conditional write, or -1
}

type outcome struct {
	register
	badVersion, unknown bool
}

var registerModel = porcupine.NondeterministicModel{
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		for _, path := range registers {
			parts = append(parts, slices.DeleteFunc(slices.Clone(history), func(op porcupine.Operation) bool { return op.Input.(access).path != path }))
		}
		return parts
	},
	Init: func() []any { return []any{register{}} },
	Step: func(state, input, output any) (next []any) {
		r, in, out := state.(register), input.(access), output.(outcome)
		applies := in.write && (in.expected == -1 || in.expected == r.version)
		if out.unknown || !in.write && out.register == r || out.badVersion && !applies {
			next = append(next, r)
		}
		if applies && (out.unknown || !out.badVersion && out.version == r.version+1) {
			next = append(next, register{in.value, r.version + 1})
		}
		return next
	},
}

var registers = paths("/r", 3)

// workload is what the clients of a fault test have seen.
type workload struct {
	c     *cluster
	clock atomic.Int64 // orders calls and returns
	mu    sync.Mutex
	ops   []porcupine.Operation
	// undecided indexes each session's writes without a response. They cannot take effect
	// after its next response, which also keeps the checker's search from exploding.
	undecided map[*zookeeper.Client][]int
}

// access reads or writes a register. A read follows a barrier, a sync or a failed write.
func (w *workload) access(ctx context.Context, zk *zookeeper.Client, in access, rng *rand.Rand) (out outcome, zxid int64, err error) {
	op := porcupine.Operation{Input: in, Call: w.clock.Add(1)}
	var stat jute.Stat
	if in.write {
		stat, err = zk.Set(ctx, in.path, []byte(in.value), in.expected)
		out.badVersion = errors.Is(err, jute.ErrBadVersion)
		out.unknown = err != nil && !out.badVersion
	} else {
		switch rng.IntN(3) {
		case 0:
			err = zk.GoBarrier()(ctx)
		case 1:
			err = zk.Sync(ctx, "/")
		default:
			if err = zk.Delete(ctx, "/absent", -1); errors.Is(err, jute.ErrNoNode) {
				err = nil
			}
		}
		var data []byte
		if err == nil {
			data, stat, err = zk.Get(ctx, in.path)
		}
		if out.value = string(data); err != nil {
			return out, 0, err
		}
	}
	out.version = stat.Version
	op.Output, op.Return = out, w.clock.Add(1)
	w.mu.Lock()
	defer w.mu.Unlock()
	if out.unknown {
		op.Return, w.undecided[zk] = math.MaxInt64, append(w.undecided[zk], len(w.ops))
	} else {
		for _, i := range w.undecided[zk] {
			w.ops[i].Return = op.Return
		}
		delete(w.undecided, zk)
	}
	w.ops = append(w.ops, op)
	return out, stat.Mzxid, err
}

// run is one client. Its session must survive, and the zxids of its writes must grow.
func (w *workload) run(ctx context.Context, zk *zookeeper.Client, rng *rand.Rand) {
	seen, last := map[string]int32{}, int64(0)
	for i := 0; pacing.Sleep(ctx, time.Duration(rng.Int64N(int64(200*time.Millisecond)))) && zk.WaitConnected(ctx) == nil; i++ {
		in := access{path: registers[rng.IntN(len(registers))], write: rng.IntN(2) == 0, value: fmt.Sprint(zk.SessionID(), "-", i), expected: -1}
		if rng.IntN(2) == 0 {
			in.expected = seen[in.path]
		}
		out, zxid, err := w.access(ctx, zk, in, rng)
		if err != nil {
			continue
		}
		if seen[in.path] = out.version; in.write {
			if zxid <= last {
				w.c.Errorf("zxid %#x follows %#x", zxid, last)
			}
			last = zxid
		}
	}
	if err := zk.Barrier(w.c.Context()); err != nil {
		w.c.Errorf("a session was lost: %v", err)
	}
}

// roam creates sessions on one machine and resumes them at once on another.
func (w *workload) roam(ctx context.Context, hosts int32, rng *rand.Rand) {
	for pacing.Sleep(ctx, 200*time.Millisecond) {
		first, err := w.c.connect(1+rng.Int32N(hosts), jute.ConnectRequest{Timeout: 4000}, 300*time.Millisecond)
		if err != nil {
			continue
		}
		first.Close()
		second, err := w.c.connect(1+rng.Int32N(hosts), jute.ConnectRequest{Timeout: 4000, SessionID: first.Resp.SessionID, Password: first.Resp.Password}, 300*time.Millisecond)
		if errors.Is(err, jute.ErrSessionExpired) {
			w.c.Errorf("a live session was reported as expired")
		}
		if err == nil {
			second.Close()
		}
	}
}

// readFromDeposed isolates the leader, writes through its successor, and reads through
// the old leader before that has noticed.
func (w *workload) readFromDeposed() {
	c := w.c
	old := c.startAll()
	reader := c.client(old)
	defer reader.Detach()
	old.isolate(2 * time.Second)
	writer := c.client(c.awaitLeader(c.others(old)...))
	defer writer.Detach()
	ctx, cancel := context.WithTimeout(c.Context(), time.Second)
	defer cancel()
	_, _, _ = w.access(ctx, writer, access{path: registers[0], write: true, value: fmt.Sprint(writer.SessionID()), expected: -1}, c.rng)
	_, _, _ = w.access(ctx, reader, access{path: registers[0]}, c.rng)
}

// A fault strikes a machine that is up. Those that lose its state need the other
// machines to be voters with intact directories.
var faults = []struct {
	name       string
	losesState bool
	inject     func(m *machine, d time.Duration)
}{
	{"kill", false, func(m *machine, _ time.Duration) { m.kill(vfs.KillProcess) }},
	{"power loss", false, func(m *machine, _ time.Duration) { m.kill(vfs.LoseSome) }},
	{"shutdown", false, func(m *machine, _ time.Duration) { m.stop() }},
	{"cluster power loss", false, func(m *machine, _ time.Duration) {
		for _, o := range m.c.all() {
			o.kill(vfs.LoseSome)
		}
	}},
	{"isolation", false, (*machine).isolate},
	{"one-way partition", false, func(m *machine, d time.Duration) {
		for _, o := range m.c.others(m) {
			switch m.c.rng.IntN(3) {
			case 0:
				m.c.net.block(m.host, o.host, d)
			case 1:
				m.c.net.block(o.host, m.host, d)
			}
		}
	}},
	{"slow fsync", false, func(m *machine, d time.Duration) {
		m.failFor(d, vfs.OpSync, func(int) error { elapse(d / 2); return nil })
	}},
	{"failed fsync", false, func(m *machine, d time.Duration) {
		m.failFor(d, vfs.OpSync, func(int) error { return syscall.EIO })
	}},
	{"full disk", false, func(m *machine, d time.Duration) {
		m.failFor(d, vfs.OpWrite, func(n int) error { return &vfs.ShortWrite{Written: n / 2, Err: syscall.ENOSPC} })
	}},
	{"wipe", true, func(m *machine, _ time.Duration) { m.wipe() }},
	{"flipped bit", true, func(m *machine, _ time.Duration) {
		m.kill(vfs.KillProcess)
		m.edit([]string{logFile, snapshotFile}[m.c.rng.IntN(2)], func(b []byte) []byte {
			end := len(b)
			for b[end-1] == 0 {
				end--
			}
			b[m.c.rng.IntN(end)] ^= 1 << m.c.rng.IntN(8)
			return b
		})
	}},
}

func (m *machine) failFor(d time.Duration, kind vfs.Op, f func(n int) error) {
	until := time.Now().Add(d)
	m.setHook(func(op vfs.Op, _ string, n int) error {
		if op == kind && time.Now().Before(until) {
			return f(n)
		}
		return nil
	})
}

func (c *cluster) injectFaults(count int) {
	startDown := func(chance int) {
		for _, m := range c.all() {
			if m.Node == nil && c.rng.IntN(100) < chance {
				m.start()
			}
		}
	}
	for range count {
		f, d := faults[c.rng.IntN(len(faults))], time.Duration(c.rng.Int64N(int64(4*time.Second)))
		if f.losesState {
			c.startAll()
		}
		m := leader(c.all()...)
		if m == nil || c.rng.IntN(3) == 0 {
			m = c.all()[c.rng.IntN(len(c.machines))]
		}
		if m.Node != nil {
			fmt.Fprintf(c, "time=%s FAULT %s on machine %d for %v\n", time.Now().Format("15:04:05.000"), f.name, m.host, d)
			f.inject(m, d)
		}
		elapse(time.Duration(c.rng.Int64N(int64(d) + 1)))
		startDown(70)
		elapse(time.Duration(c.rng.Int64N(int64(time.Second))))
	}
	c.startAll()
}

// BARNABAS_QUORUM_SEEDS and BARNABAS_QUORUM_FIRST_SEED select the seeds. A seed fixes the
// faults, but not Raft's timeouts or the order of goroutines.
func TestWritesAndBarrierReadsAreLinearizableUnderFaults(t *testing.T) {
	first := envInt("BARNABAS_QUORUM_FIRST_SEED", 1)
	for seed := first; seed < first+envInt("BARNABAS_QUORUM_SEEDS", soakOr(300, 2)) && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w, hosts := &workload{undecided: map[*zookeeper.Client][]int{}}, []int32{5, 3, 3}[seed%3]
			simulate(t, hosts, func(c *cluster) {
				w.c, c.rng = c, rand.New(rand.NewPCG(uint64(seed), 0))
				fork := func() *rand.Rand { return rand.New(rand.NewPCG(c.rng.Uint64(), 0)) }
				for _, m := range c.all() {
					m.options.SnapshotBytes = 2 << 10 << (seed % 2 * 4)
				}
				setup := c.client(c.startAll())
				for _, path := range registers {
					_, _, err := setup.Create(c.context(), path, nil, jute.Persistent)
					c.must(err)
				}
				setup.Close()
				ctx, cancel := context.WithCancel(c.Context())
				var clients sync.WaitGroup
				defer clients.Wait()
				defer cancel()
				for range 4 {
					zk, rng := c.client(c.all()...), fork()
					clients.Go(func() { w.run(ctx, zk, rng) })
				}
				rng := fork()
				clients.Go(func() { w.roam(ctx, hosts, rng) })
				elapse(time.Second)
				w.readFromDeposed()
				c.injectFaults(12)
				zk := c.client(c.all()...)
				for _, path := range registers {
					for _, _, err := w.access(ctx, zk, access{path: path}, c.rng); err != nil; _, _, err = w.access(ctx, zk, access{path: path}, c.rng) {
						c.must(zk.WaitConnected(c.context()))
					}
				}
				for _, m := range c.all() {
					if len(m.Failed()) > 0 {
						c.Errorf("a node failed: %v", <-m.Failed())
					}
				}
			})
			t.Log(len(w.ops), "operations")
			if !porcupine.CheckOperations(registerModel.ToModel(), w.ops) {
				t.Errorf("the history of %d operations is not linearizable\n%s", len(w.ops), w.c.logText())
			}
		})
	}
}

// crashAt makes the nth change to the machine's disk and all later ones fail. It reports
// whether that has happened.
func (m *machine) crashAt(n int) (crashed func() bool) {
	var count atomic.Int64
	m.setHook(func(op vfs.Op, _ string, _ int) error {
		if op == vfs.OpRead || op == vfs.OpStat || op == vfs.OpReadDir || count.Add(1) < int64(n) {
			return nil
		}
		return syscall.EIO
	})
	return func() bool { return count.Load() >= int64(n) }
}

// Each step leaves the machine that crashes down, and all others up. A soak run tries
// each kind of crash at each operation, and any other run a sample.
func TestCrashAtEveryDiskOperation(t *testing.T) {
	startOthers := func(m *machine) *machine {
		for _, o := range m.c.others(m) {
			o.start()
		}
		return m
	}
	stopFollower := func(c *cluster) (lead, m *machine) {
		lead = c.startAll()
		c.put(lead, "/a")
		m = c.others(lead)[0]
		m.stop()
		return lead, m
	}
	steps := map[string]func(c *cluster) (m *machine, want []string){
		"bootstrap seed":   func(c *cluster) (*machine, []string) { return startOthers(c.machines[1]), nil },
		"bootstrap joiner": func(c *cluster) (*machine, []string) { return startOthers(c.machines[2]), nil },
		"growth": func(c *cluster) (*machine, []string) {
			c.machines[2].standalone("/a")
			return startOthers(c.machines[2]), []string{"/a", "/ephemeral"}
		},
		"snapshot install": func(c *cluster) (*machine, []string) {
			for _, m := range c.all() {
				m.options.SnapshotBytes = 1 << 10
			}
			lead, m := stopFollower(c)
			c.put(lead, paths("/n", 20)...)
			return m, []string{"/a", "/n19"}
		},
		"replacement": func(c *cluster) (*machine, []string) {
			_, m := stopFollower(c)
			m.edit(logFile, func(b []byte) []byte { return b[1:] })
			return m, []string{"/a"}
		},
	}
	stride := soakOr(1, 13) * race.Sample(1, 4)
	for name, step := range steps {
		t.Run(name, func(t *testing.T) {
			for i, finished := 0, false; !finished && !t.Failed(); i += stride {
				how := []vfs.Crash{vfs.KillProcess, vfs.LoseUnsynced, vfs.LoseSome}[i%3]
				simulate(t, 3, func(c *cluster) {
					fmt.Fprintf(c, "crash of kind %d at operation %d\n", how, 1+i/3)
					m, want := step(c)
					crashed := m.crashAt(1 + i/3)
					if err := m.open(); err != nil && !crashed() {
						c.Fatal(err)
					}
					for start := time.Now(); !crashed() && time.Since(start) < time.Second; {
						elapse(5 * time.Millisecond)
					}
					finished = !crashed()
					m.kill(how)
					m.setHook(nil)
					c.startAll()
					c.others(m)[0].wipe() // the machine's own copy must now count
					c.put(m, "/after")
					c.has(m, want...)
				})
			}
		})
	}
}

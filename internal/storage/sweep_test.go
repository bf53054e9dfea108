package storage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/faultsweep"
)

// The sweep fails each file-system call of each operation in turn. This file runs it. The operations are
// in sweep_operations_test.go, and what must hold afterwards is in sweep_model_test.go.

// sweepStride is the share of the calls that CI fails, as one in so many.
const sweepStride = 2

//race:off tries a fault at each step
func TestASampleOfTheCallsOfEachOperationFails(t *testing.T) { sweepCalls(t, sweepStride) }

//tier:release CI runs a sample
//race:off tries a fault at each step
func TestEachCallOfEachOperationFails(t *testing.T) { sweepCalls(t, 1) }

func sweepCalls(t *testing.T, stride int) {
	sweepOperations(t, func(t *testing.T, s *sweep) {
		rng := seed(t)
		for _, fault := range faultsweep.Faults {
			for call := 1 + rng.IntN(stride); ; call += stride {
				injector := fault.At(call)
				if reached := s.failAndCheck(t, injector, rng); !reached {
					break
				}
			}
		}
	})
}

// A power loss keeps any subset of the changes to a directory since its last fsync. The most are
// pending just before the next one.
//
//race:off tries a fault at each step
func TestRenamesOfEachOperationPersistInAnyOrder(t *testing.T) {
	const ordersPerSync = 24
	sweepOperations(t, func(t *testing.T, s *sweep) {
		rng := seed(t)
		run := s.newRun()
		var crashes []*vfs.Mem
		armed := false
		run.execute(t, func(on bool) { armed = on }, func(op vfs.Op, _ string, _ int) error {
			for i := 0; armed && op == vfs.OpSyncDir && i < ordersPerSync; i++ {
				crashes = append(crashes, run.disk.CrashClone(vfs.ReorderRenames, rng))
			}
			return nil
		})
		must(t, run.err)
		must(t, run.m.Close())

		for i, disk := range crashes {
			when := fmt.Sprintf("power loss before directory fsync %d", 1+i/ordersPerSync)
			s.checkRestart(t, when, disk, sweepOutcome{powerLoss: true})
		}
	})
}

// sweep is one operation with the disk that each of its runs begins with.
type sweep struct {
	sweptOperation
	topic *config.Topic
	disk  *vfs.Mem
	peer  *testReplica // has the intact log
}

func sweepOperations(t *testing.T, test func(*testing.T, *sweep)) {
	for _, op := range sweptOperations() {
		t.Run(op.name, func(t *testing.T) {
			settings := slices.Concat(sweptConfig, op.config)
			s := &sweep{sweptOperation: op, topic: topicConfig(t, settings...), peer: newSweptReplica(t)}

			r := newSweptReplica(t)
			if !op.crashed {
				must(t, r.m.Close())
			}
			s.disk = r.fs.CrashClone(vfs.KillProcess, nil)
			if op.changeFiles != nil {
				op.changeFiles(t, s.disk)
			}
			test(t, s)
		})
	}
}

func (s *sweep) options(t *testing.T, fsys vfs.FS, c *clock) Options {
	o := options(t, fsys, c)
	o.Topic = func(string) *config.Topic { return s.topic }
	return o
}

// sweepRun is one execution of an operation, on a disk of its own.
type sweepRun struct {
	*sweep
	disk *vfs.Mem
	c    *clock
	m    *Manager // nil if the startup has failed
	l    *Log
	err  error // of the operation
}

func (s *sweep) newRun() *sweepRun {
	return &sweepRun{sweep: s, disk: s.disk.Backup(), c: newClock()}
}

// execute starts a broker and runs the operation. hook sees all calls, and arm tells it when the
// operation begins and ends.
func (r *sweepRun) execute(t *testing.T, arm func(bool), hook vfs.Hook) {
	defer arm(false)

	isStartup := r.run == nil
	arm(isStartup)
	r.m, r.err = Open(r.options(t, vfs.NewFaulty(r.disk, hook), r.c))
	if r.err == nil {
		if l, ok := r.m.Log(tp0); ok {
			r.l, r.err = l, l.ready()
		}
	}
	if isStartup {
		return
	}

	must(t, r.err)
	if r.l != nil {
		r.l.SetHighWatermark(r.l.EndOffset())
	}
	if r.prepare != nil {
		must(t, r.prepare(r))
	}
	arm(true)
	r.err = r.run(r)
}

// failAndCheck runs the operation with one fault. It checks the log as it runs on, after a shutdown,
// after a kill, and after a power loss. It reports whether the operation has reached the failing call.
func (s *sweep) failAndCheck(t *testing.T, injector *faultsweep.Injector, rng *rand.Rand) (reached bool) {
	run := s.newRun()
	run.execute(t, injector.Arm, injector.Hook)
	if reached = injector.Reached(); !reached {
		must(t, run.err)
	}

	outcome := sweepOutcome{succeeded: run.err == nil, diskWasFull: reached && injector.FillsDisk()}
	killed := run.disk.CrashClone(vfs.KillProcess, nil)
	unsyncedLost := run.disk.CrashClone(vfs.LoseUnsynced, nil)
	someLost := run.disk.CrashClone(vfs.ReorderRenames, rng)

	if run.m != nil {
		if l, ok := run.m.Log(tp0); ok && l.ready() == nil {
			t.Run(injector.String()+", running", func(t *testing.T) {
				running := outcome
				running.running = true
				s.check(t, run.m, running)
			})
		}
		injector.Arm(reached) // a lasting fault lasts through the shutdown
		_ = run.m.Close()     // which then fails
		s.checkRestart(t, injector.String()+", shutdown", run.disk, outcome)
	}
	s.checkRestart(t, injector.String()+", kill", killed, outcome)

	outcome.powerLoss = true
	s.checkRestart(t, injector.String()+", power loss", unsyncedLost, outcome)
	s.checkRestart(t, injector.String()+", partial power loss", someLost, outcome)
	return reached
}

// checkRestart starts a broker on a disk that works again, and checks its log.
func (s *sweep) checkRestart(t *testing.T, when string, disk *vfs.Mem, outcome sweepOutcome) {
	t.Run(when, func(t *testing.T) {
		o := s.options(t, disk, newClock())
		if outcome.powerLoss {
			o.BootID = "another"
		}
		m := open(t, o)
		defer func() { must(t, m.Close()) }()
		s.check(t, m, outcome)
	})
}

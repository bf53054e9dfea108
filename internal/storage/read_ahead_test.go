package storage

import (
	"errors"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/vfs"
)

const (
	replayBatches    = 100
	replayValueBytes = 10_000
)

// replayedLog is a cold log of one span, in a running manager whose disk calls take slots. It is the file
// system below those too, on which it counts the passes over the span and can hold them up.
type replayedLog struct {
	vfs.FS
	t     *testing.T
	disks *admission.Disks
	m     *Manager
	l     *Log

	passes   atomic.Int32
	windows  atomic.Int32 // reads of all passes
	holdNext atomic.Bool  // the next pass waits after its first read, until resume
	failNext atomic.Bool  // the next pass gets EIO
	resumed  chan struct{}
	resume   func()
}

type replayedFile struct {
	vfs.File
	of *replayedLog
}

func (r *replayedLog) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := r.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, layout.LogSuffix) {
		return file, err
	}
	return replayedFile{file, r}, nil
}

func (f replayedFile) ReadAt(p []byte, off int64) (int, error) {
	r := f.of
	n, err := f.File.ReadAt(p, off)
	if len(p) != segment.ScanWindow {
		return n, err
	}

	r.windows.Add(1)
	if off == 0 {
		r.passes.Add(1)
		if r.holdNext.Swap(false) {
			<-r.resumed
		}
		if r.failNext.Swap(false) {
			return 0, &fs.PathError{Op: "read", Path: f.Name(), Err: syscall.EIO}
		}
	}
	return n, err
}

// replay runs a test in a synctest bubble.
func replay(t *testing.T, test func(t *testing.T, r *replayedLog)) {
	synctest.Test(t, func(t *testing.T) {
		r := &replayedLog{FS: vfs.NewMem(), t: t, resumed: make(chan struct{})}
		r.resume = sync.OnceFunc(func() { close(r.resumed) })
		r.disks = admission.New(quiet()).Disks(r, []string{"/d", "/e"})

		writer := openRunning(t, r.disks, "/d", "/e")
		must(t, writer.Prefer(tp0, "/d"))
		r.l = create(t, writer, topicConfig(t))
		r.append(replayBatches, "v")
		must(t, writer.Close())

		r.m = openRunning(t, r.disks, "/d", "/e")
		setClusterDefaults(t, r.m, map[string]string{"log.scrub.bytes.per.second": "0"}) // only passes verify
		r.l = r.m.Logs()[0]
		must(t, r.l.ready())
		<-time.After(2 * time.Second) // the first tick
		r.passes.Store(0)

		defer r.resume()
		test(t, r)
	})
}

func (r *replayedLog) append(batches int, letter string) {
	for range batches {
		appendPlain(r.t, r.l, 1, time.Now().UnixMilli(), strings.Repeat(letter, replayValueBytes))
	}
}

// checkAhead returns once the check has ended, or is held up.
func (r *replayedLog) checkAhead() {
	r.l.CheckAhead(0)
	synctest.Wait()
}

// consume reads the first batch in the background, and returns once that has ended or waits.
func (r *replayedLog) consume() <-chan error {
	result := make(chan error, 1)
	go func() {
		s, err := r.l.ReadForConsumer(0, 1, r.l.EndOffset(), true, ConsumerRead{Spans: new(SpanBudget)})
		s.Release()
		result <- err
	}()
	synctest.Wait()
	return result
}

// corrupt changes a record of the first batch.
func (r *replayedLog) corrupt() {
	file, err := r.FS.OpenFile(segmentFile(0), syscall.O_RDWR, 0)
	must(r.t, err)
	_, err = file.WriteAt([]byte("x"), 1000)
	must(r.t, errors.Join(err, file.Close()))
}

func (r *replayedLog) wantPasses(want int32) {
	r.t.Helper()
	if got := r.passes.Load(); got != want {
		r.t.Errorf("passes over the span = %d, want %d", got, want)
	}
}

func (r *replayedLog) wantDamaged(read <-chan error) {
	r.t.Helper()
	if err := <-read; !errors.Is(err, ErrDamaged) {
		r.t.Errorf("error of the read = %v, want %v", err, ErrDamaged)
	}
}

func TestConsumersShareOneCheckOfASpan(t *testing.T) {
	for _, ahead := range []bool{false, true} {
		replay(t, func(t *testing.T, r *replayedLog) {
			r.holdNext.Store(true)
			if ahead {
				r.checkAhead()
				r.checkAhead()
			}
			reads := []<-chan error{r.consume(), r.consume(), r.consume(), r.consume()}
			for i, read := range reads {
				if len(read) > 0 {
					t.Errorf("read %d has returned before the check ended", i)
				}
			}

			r.resume()
			for _, read := range reads {
				must(t, <-read)
			}
			r.wantPasses(1)
		})
	}
}

func TestAFollowerWaitsForNoOtherCheck(t *testing.T) {
	replay(t, func(t *testing.T, r *replayedLog) {
		r.holdNext.Store(true)
		r.checkAhead()

		s, err := r.l.ReadForFollower(0, 1, r.l.EndOffset(), true, ReservedSlots) // a wait would never end
		must(t, err)
		s.Release()
		must(t, <-r.consume())
		r.wantPasses(2)
	})
}

func TestAFollowerDoesNotRelyOnACheckAhead(t *testing.T) {
	replay(t, func(t *testing.T, r *replayedLog) {
		r.checkAhead()
		r.corrupt()

		s, err := r.l.ReadForFollower(0, 1, r.l.EndOffset(), true, OrdinarySlots)
		s.Release()
		if !errors.Is(err, ErrDamaged) {
			t.Errorf("error of the read = %v, want %v", err, ErrDamaged)
		}
	})
}

func TestAConsumersReadAfterACheckAheadIsVerifiedWithinTheAllowance(t *testing.T) {
	replay(t, func(t *testing.T, r *replayedLog) {
		r.checkAhead()
		r.corrupt()

		r.l.dir().recheck.Refill(time.Now().Add(time.Second), 8<<20)
		r.wantDamaged(r.consume())
	})
}

func TestEachConsumerThatSharesAFailedCheckGetsAnError(t *testing.T) {
	replay(t, func(t *testing.T, r *replayedLog) {
		r.corrupt()
		r.holdNext.Store(true)
		reads := []<-chan error{r.consume(), r.consume(), r.consume(), r.consume()}

		// The damage is known by the time they wake.
		must(t, r.l.inspect(0))
		r.resume()
		for _, read := range reads {
			r.wantDamaged(read)
		}
	})
}

func TestACheckAheadLeavesItsErrorsToTheRead(t *testing.T) {
	replay(t, func(t *testing.T, r *replayedLog) {
		r.failNext.Store(true)
		r.checkAhead()
		r.corrupt()
		r.checkAhead()
		r.wantPasses(2)
		if r.l.Damaged() || r.l.Err() != nil {
			t.Errorf("damage = %v, error of the log = %v, want none", r.l.Damage(), r.l.Err())
		}

		r.wantDamaged(r.consume())
	})
}

func TestAReadRepeatsACheckAheadThatIsOutdated(t *testing.T) {
	for name, outdate := range map[string]func(*replayedLog){
		"too old":            func(*replayedLog) { <-time.After(2 * freshFor) },
		"the span is longer": func(r *replayedLog) { r.append(1, "v") },
	} {
		t.Run(name, func(t *testing.T) {
			replay(t, func(t *testing.T, r *replayedLog) {
				r.checkAhead()
				r.wantPasses(1)
				outdate(r)
				r.corrupt()
				r.wantDamaged(r.consume())
			})
		})
	}
}

func TestACheckAheadOfRecordsThatWereReplacedCountsForNothing(t *testing.T) {
	replay(t, func(t *testing.T, r *replayedLog) {
		r.holdNext.Store(true)
		r.checkAhead()
		must(t, r.l.TruncateTo(replayBatches/2))
		r.append(replayBatches/2, "w")

		r.resume()
		synctest.Wait()
		if r.l.Damaged() {
			t.Fatalf("damage = %v, want none", r.l.Damage())
		}
		r.corrupt()
		r.wantDamaged(r.consume())
	})
}

func TestNothingWaitsForACheckAheadThatHangs(t *testing.T) {
	for name, change := range map[string]func(*replayedLog) error{
		"truncation": func(r *replayedLog) error { return r.l.TruncateTo(1) },
		"emptying":   func(r *replayedLog) error { return r.l.TruncateFullyAndStartAt(1000) },
		"deletion":   func(r *replayedLog) error { return r.m.Delete(tp0) },
		"shutdown":   func(r *replayedLog) error { return r.m.Close() },
		"move": func(r *replayedLog) error {
			err := r.m.Move(tp0, "/e")
			if synctest.Wait(); r.l.Dir() != "/e" {
				r.t.Errorf("directory = %s, want /e", r.l.Dir())
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			replay(t, func(t *testing.T, r *replayedLog) {
				r.holdNext.Store(true)
				r.checkAhead()
				began := time.Now()
				must(t, change(r))
				if took := time.Since(began); took > aheadGrace {
					t.Errorf("it took %v, want at most %v", took, aheadGrace)
				}

				before := r.windows.Load()
				r.resume()
				synctest.Wait()
				if reads, damage := r.windows.Load()-before, r.m.DamageStats().Detected; reads > 0 || damage > 0 {
					t.Errorf("later reads = %d, damaged segments = %d, want none", reads, damage)
				}
			})
		})
	}
}

func TestACheckAheadGivesWayToOtherReads(t *testing.T) {
	const busy = 20 // more than half of the slots
	replay(t, func(t *testing.T, r *replayedLog) {
		r.holdNext.Store(true)
		r.checkAhead()
		gate := r.disks.Reads("/d")
		for range busy {
			gate.Enter()
			defer gate.Leave()
		}

		before := r.windows.Load()
		r.resume()
		synctest.Wait()
		r.checkAhead()
		if reads := r.windows.Load() - before; reads > 0 {
			t.Errorf("reads of a busy disk = %d, want none", reads)
		}

		must(t, <-r.consume())
		r.wantPasses(2)
	})
}

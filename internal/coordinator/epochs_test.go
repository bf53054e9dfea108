package coordinator_test

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/memlog"
)

// inEpoch is a Log whose leader has been given another epoch.
type inEpoch struct {
	coordinator.Log
	epoch int32
}

func (l inEpoch) Epoch() int32 { return l.epoch }

func TestOnlyASkippedEpochReloadsAMachineThatCanBeFenced(t *testing.T) {
	for _, c := range []struct {
		fenced       bool
		epochs, want []int32
	}{
		{true, []int32{4, 5, 6, 7}, []int32{4}},
		{true, []int32{4, 5, 7, 8}, []int32{4, 7}},
		{false, []int32{4, 5, 7, 8}, []int32{4}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var loads []int32
			r := coordinator.New(coordinator.Options[*register]{
				Topic: "t", Logger: slog.New(slog.DiscardHandler), FencedByEpoch: c.fenced,
				New: func(_, epoch int32) *register {
					loads = append(loads, epoch)
					return new(register)
				},
			})
			defer r.Close()

			log := new(memlog.Partition).Lead()
			for _, epoch := range c.epochs {
				r.Elected(0, inEpoch{log, epoch})
				synctest.Wait()
			}

			if !slices.Equal(loads, c.want) {
				t.Errorf("loads with FencedByEpoch %t in epochs %v = %v, want %v", c.fenced, c.epochs, loads, c.want)
			}
		})
	}
}

// restarted is a Log whose followers may have more records, until it is confirmed.
type restarted struct {
	coordinator.Log
	confirmed *atomic.Bool
}

func (l restarted) Confirmed() bool { return l.confirmed.Load() }

func TestOnlyAMachineThatResumesCommandsWaitsForItsLogToBeConfirmed(t *testing.T) {
	for _, resumes := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := coordinator.New(coordinator.Options[*register]{
				Topic: "t", Logger: slog.New(slog.DiscardHandler),
				New:     func(_, _ int32) *register { return new(register) },
				Resumes: func(*register) bool { return resumes },
			})
			defer r.Close()

			log := restarted{new(memlog.Partition).Lead(), new(atomic.Bool)}
			r.Elected(0, log)
			<-time.After(time.Minute)
			if _, loaded := r.Leads(0); loaded == resumes {
				t.Errorf("with Resumes %t and an unconfirmed log: loaded = %t, want %t", resumes, loaded, !resumes)
			}

			log.confirmed.Store(true)
			<-time.After(time.Second)
			if _, loaded := r.Leads(0); !loaded {
				t.Errorf("with Resumes %t, the machine is not loaded from a confirmed log", resumes)
			}
		})
	}
}

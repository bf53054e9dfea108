package space

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"
)

const mib = 1 << 20

// statfs is a disk of 1 GiB, whose reserve is 16 MiB.
type statfs struct {
	free int64
	err  error
}

func (s statfs) Free(string) (free, total int64, err error) { return s.free, 1 << 30, s.err }

func newMonitor(onLow func()) *Monitor { return NewMonitor("/d", slog.New(slog.DiscardHandler), onLow) }

func TestTheStatesFollowTheFreeSpace(t *testing.T) {
	becameLow := 0
	m := newMonitor(func() { becameLow++ })
	for _, step := range []struct {
		free   int64
		states int // how many apply, from Low to Exhausted
	}{
		{256 * mib, 0},
		{255 * mib, 1},
		{16 * mib, 2},
		{15 * mib, 3},
		{7 * mib, 4},
		{mib - 1, 5},
		{31 * mib, 3}, // still full
		{32 * mib, 2},
		{36 * mib, 1},
	} {
		m.Measure(statfs{free: step.free})
		for i, got := range []bool{m.Low(), m.Tight(), m.Full(), m.Scarce(), m.Exhausted()} {
			if got != (i < step.states) {
				t.Errorf("with %d bytes free, state %d is %v", step.free, i, got)
			}
		}
	}
	if becameLow != 1 {
		t.Errorf("became low %d times", becameLow)
	}
}

func TestWritesCountDownOnlyFromAMeasurement(t *testing.T) {
	for _, err := range []error{nil, syscall.EIO} {
		m := newMonitor(func() {})
		m.Measure(statfs{16*mib + EstimateStep, err})
		if m.Wrote(EstimateStep) || !m.Wrote(1) {
			t.Error("an estimate is not due just after one step")
		}
		m.Estimate()
		if m.Full() != (err == nil) {
			t.Errorf("full is %v after statfs returned %v", m.Full(), err)
		}
	}
}

func TestAnUnwritableDirectoryIsFullUntilAProbeSucceeds(t *testing.T) {
	for _, fsys := range []statfs{{free: 1 << 30}, {err: errors.ErrUnsupported}} {
		m := newMonitor(func() {})
		m.NoteDenied()
		m.ProbeFailed(syscall.EDQUOT)
		m.Measure(fsys)
		if !m.Full() || !m.Exhausted() {
			t.Errorf("%v: full = %t, exhausted = %t; want both", fsys, m.Full(), m.Exhausted())
		}
		m.ProbeSucceeded()
		m.Measure(fsys)
		if m.Full() || m.Denied() {
			t.Errorf("%v: it stays full", fsys)
		}
	}
}

package gather

import (
	"math/rand/v2"
	"testing"
	"time"

	"barnabas/test/support/testseed"
)

// behavior is what a directory's commits do in one mode.
type behavior struct {
	mbPerSecond float64
	busy        float64 // the share of the time
	copied      float64 // the share of the bytes
}

func (b behavior) window(noise float64) window {
	bytes := b.mbPerSecond * 1e6 * windowLength.Seconds() * noise
	return window{
		length: windowLength, busy: time.Duration(b.busy * float64(windowLength)),
		commits: 100, took: 100 * 8 * time.Millisecond,
		bytes: int64(bytes), copied: int64(bytes * b.copied),
	}
}

// run returns the state after some time, the mean rate, and the share of the time in which logs gathered.
func run(s state, rng *rand.Rand, length time.Duration, sharing, gathering behavior) (_ state, mbPerSecond, gathered float64) {
	windows := float64(length / windowLength)
	for range length / windowLength {
		b := sharing
		if s.plan.Wait > 0 {
			b = gathering
			gathered += 1 / windows
		}
		mbPerSecond += b.mbPerSecond / windows
		s = s.next(b.window(0.85 + 0.3*rng.Float64()))
	}
	return s, mbPerSecond, gathered
}

func TestADirectoryGathersWhereThatPays(t *testing.T) {
	for name, c := range map[string]struct {
		sharing, gathering behavior
		least, most        float64 // of the time is spent gathering
	}{
		"a disk that limits bytes":       {behavior{20, 0.96, 1}, behavior{36, 0.70, 0}, 0.95, 1},
		"another replica holds it back":  {behavior{20, 0.96, 1}, behavior{20, 0.40, 0}, 0.6, 1},
		"a disk that limits writes":      {behavior{33, 0.94, 1}, behavior{11, 0.78, 0}, 0, 0.01},
		"producers that fill no window":  {behavior{30, 0.95, 1}, behavior{6, 0.10, 0}, 0, 0.01},
		"a steady load that gains none":  {behavior{30, 0.95, 1}, behavior{30, 1, 0}, 0, 0.1},
		"a disk with time to spare":      {behavior{30, 0.80, 1}, behavior{30, 0.30, 0}, 0, 0},
		"small batches":                  {behavior{30, 1, 0.1}, behavior{60, 0.30, 0}, 0, 0},
		"logs that fsync themselves":     {behavior{90, 1, 0.3}, behavior{99, 0.50, 0}, 0, 0},
		"commits that hang and end none": {behavior{0, 1, 0}, behavior{0, 1, 0}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			_, rate, gathered := run(state{}, rand.New(rand.NewPCG(testseed.New(t), 0)), time.Hour, c.sharing, c.gathering)
			if gathered < c.least || gathered > c.most {
				t.Errorf("share of the time spent gathering = %.3f, want %v to %v", gathered, c.least, c.most)
			}
			if least := 0.99 * c.sharing.mbPerSecond; rate < least {
				t.Errorf("rate = %.2f MB/s, want at least %.2f", rate, least)
			}
		})
	}
}

func TestGatheringEndsSoonAfterTheLoadHasFallen(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	s, _, _ := run(state{}, rng, 20*time.Second, behavior{20, 0.96, 1}, behavior{36, 0.70, 0})
	if want := (Plan{Batch: wholeBatch, Enough: enough, Wait: 17 * time.Millisecond}); s.plan != want {
		t.Fatalf("plan under load = %+v, want %+v", s.plan, want)
	}

	light := behavior{8, 0.4, 1}
	if s, _, _ = run(s, rng, 3*time.Second, light, light); s != (state{}) {
		t.Errorf("state 3 s after the load has fallen = %+v, want none", s)
	}
}

func TestTheWaitIsBoundedOnASlowDisk(t *testing.T) {
	slow := window{length: time.Minute, busy: time.Minute, commits: 10, took: time.Minute, bytes: baselineBytes, copied: baselineBytes}
	if got := (state{}).next(slow).plan.Wait; got != maxWait {
		t.Errorf("wait = %v, want %v", got, maxWait)
	}
}

package simulation

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"
)

// random is a generator that is safe for concurrent use. Each actor has its own,
// so that its choices depend on the seed and not on what the others draw.
type random struct{ *rand.Rand }

type lockedSource struct {
	mu  sync.Mutex
	pcg *rand.PCG
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pcg.Uint64()
}

func newRandom(seed uint64) *random {
	return &random{rand.New(&lockedSource{pcg: rand.NewPCG(seed, seed)})}
}

func (r *random) fork() *random         { return newRandom(r.Uint64()) }
func (r *random) chance(p float64) bool { return r.Float64() < p }

func (r *random) between(least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)+1))
}

// spread is between with every order of magnitude equally likely.
func (r *random) spread(least, most time.Duration) time.Duration {
	return time.Duration(float64(least) * math.Pow(float64(most)/float64(least), r.Float64()))
}

func pick[T any](r *random, from ...T) T { return from[r.IntN(len(from))] }

// wait lets virtual time pass, and reports whether ctx is still live.
func wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
